import { expect, it } from 'vitest';
import { gatewayFault } from '../../../../adapters/systems/etcd/gateway.js';
import { parseEtcdError } from '../../../../adapters/systems/etcd/errors.js';

it('reports a client certificate that the gateway rejects, with a remedy', () => {
  // The response of etcd 3.5 and 3.6: https://github.com/etcd-io/etcd/blob/main/server/embed/serve.go
  const said =
    'CommonName of client sending a request against gateway will be ignored and not used as expected\n';
  const fault = gatewayFault('etcd-1', parseEtcdError(said, 400));
  expect(fault?.message).toMatch(/^etcd-1 .* Common Name/);
  expect(fault?.remedy).toContain('settings.tls');
  expect(gatewayFault('etcd-1', parseEtcdError('something else', 400))).toBeUndefined();
});
