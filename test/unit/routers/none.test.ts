import { ClusterSpec } from '../../../core/index.js';
import { createRouters } from '../../../adapters/registry/routers.js';
import { routerContract } from '../../support/hosts/router-contract.js';

routerContract('none', () => {
  const node = (id: string) => ({ id, address: `${id}:1`, host: { kind: 'local', directory: `/${id}` } });
  const cluster = ClusterSpec.parse({
    name: 'c',
    system: 's',
    nodes: [node('n-1'), node('n-2')],
    routing: { kind: 'none' },
  });
  return Promise.resolve({ cluster, create: () => createRouters()(cluster) });
});
