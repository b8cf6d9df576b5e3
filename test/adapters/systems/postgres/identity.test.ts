import { afterAll, beforeAll, expect, it } from 'vitest';
import { identityKey } from '../../../../core/identity.js';
import { nodeSpec } from '../../../../core/index.js';
import { createSessions } from '../../../../adapters/systems/postgres/server/sessions.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { type RealCluster, realCluster } from './fixture.js';

let real: RealCluster;
beforeAll(async () => {
  real = await realCluster();
});
afterAll(() => real.dispose());

/**
 * Pins the identity of pg-2. The returned function opens both kinds of session on pg-2 while its address
 * points to the given node.
 */
async function pin(otherwise: { readonly systemIdentifier?: string } = {}) {
  const found = await real.system.identify?.(real.cluster, 'pg-2', real.ctx);
  return async (reached: string) => {
    const node = { ...nodeSpec(real.cluster, 'pg-2'), address: nodeSpec(real.cluster, reached).address };
    const cluster = { ...real.cluster, nodes: [node] };
    const identities = { [identityKey(node)]: { server: found && { ...found, ...otherwise } } };
    const sessions = createSessions(createSecretResolver(), {
      host: real.host,
      effect: () => ({ ...real.ctx, identities }),
    });
    const results = await Promise.allSettled([
      sessions.withClient(cluster, node.id, (client) => client.query('SELECT')),
      sessions.open(cluster, node.id).then((session) => session.end()),
    ]);
    return results.map((r) => (r.status === 'rejected' ? (r.reason as { code: string }).code : 'opened'));
  };
}

it('R-SAFE-4: opens sessions on the pinned node, even after a restart, but on no other node', async () => {
  const open = await pin();
  expect(await open('pg-2')).toEqual(['opened', 'opened']);
  expect(await open('pg-1')).toEqual(['IDENTITY_CHANGED', 'IDENTITY_CHANGED']);
  await real.stop('pg-2');
  await real.start('pg-2');
  await real.ready('pg-2');
  expect(await open('pg-2')).toEqual(['opened', 'opened']);
});

it('R-SAFE-4: rejects a server whose system identifier differs from the pinned one', async () => {
  const open = await pin({ systemIdentifier: '1' });
  expect(await open('pg-2')).toEqual(['IDENTITY_CHANGED', 'IDENTITY_CHANGED']);
});
