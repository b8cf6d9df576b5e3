import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { call } from '../../../../adapters/systems/vault/client.js';
import { singleServer } from '../../../../adapters/systems/vault/single-server.js';
import { selfSigned } from '../../../support/certificate.js';

test.each([
  ['vault.example', 'other.example'],
  ['192.0.2.1', '192.0.2.2'],
  ['2001:db8::1', '2001:db8::2'],
])('tls.serverName accepts %s, and does not reuse that connection for %s', async (valid, invalid) => {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-vault-tls-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const { ca, cert, key } = selfSigned(directory, 'DNS:vault.example,IP:192.0.2.1,IP:2001:db8::1');
  const options = { cert: readFileSync(cert), key: readFileSync(key) };
  const server = createServer(options, (_, response) => response.end('{}')).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const request = (serverName: string) => {
    const vault = singleServer(address, { ca, serverName }, createSecretResolver({}));
    return call(vault, address, 'sys/health', z.object({}), { withoutToken: true });
  };

  expect(await request(valid)).toEqual({});
  await expect(request(invalid)).rejects.toMatchObject({
    code: 'SYSTEM_UNREACHABLE',
    message: expect.stringContaining("does not match certificate's altnames") as string,
  });
});
