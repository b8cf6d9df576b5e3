import { expect, it } from 'vitest';
import { combinedCluster } from '../../activities/take-clients.js';
import {
  type ClusterSpec,
  migrationIn,
  nodeSpec,
  outcomeOf,
  type Router,
  awaitedApproval,
} from '../../core/index.js';
import { until } from '../../lab/postgres/sample-cluster.js';
import { createRouters } from '../../registry/routers.js';
import { migrateUnderPatroni, type PairContext } from './patroni-pair.js';
import { expectUntroubled } from './routers.js';
import { toldOf } from './upgrade.js';

it('R-MIG-1, R-MIG-2, R-ROUTE-2: between clusters under Patroni the writes move, come back and move again, and clients see no error', async () => {
  const { fired } = await migrateUnderPatroni({
    migration: { cutover: { approval: false, maxWritePause: '10s' } },
    // Clients wait, one side is closed, and the other one is not open yet.
    faults: [{ activity: 'fenceSide', nth: 1, at: 'after' }],
    during: async (context) => {
      const { handle } = context;
      const asksFor = async (step: string): Promise<{ by: string; planHash: string | undefined }> => {
        const { plan } = await context.until(`it asks for ${step}`, (s) => awaitedApproval(s)?.step === step);
        return { by: 'the test', planHash: plan?.hash };
      };
      await asksFor('accept');
      await holdAndVanish(context);
      await handle.rollback({ by: 'the test', reason: 'to go back once' });
      await handle.approve(await asksFor('cutover/2'));
      await handle.approve(await asksFor('accept'));
    },
    after: async (context, { state }) => {
      expect(outcomeOf(state), toldOf(state)).toBe('completed');
      const moves = migrationIn(state)?.switches.map((s) => s.direction);
      expect(moves).toEqual(['forward', 'back', 'forward']);
      // A worker that was frozen on the way back names the side that was left, which looks open by now.
      const { both, release } = routerOf(context);
      await expect(release?.(both, nodeSpec(both, 'n1'), ctx)).rejects.toThrow('still accepts writes');
      await expectUntroubled(context.clients, toldOf(state));
    },
  });
  expect(fired).toHaveLength(1);
});

const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'vanished' };

function routerOf({ cluster: source, destination }: PairContext): Router & { readonly both: ClusterSpec } {
  const router = createRouters();
  const both = combinedCluster({ router }, { source, destination });
  if (!both) throw new Error('nobody can be held');
  return { ...router(both), both };
}

/** Both sides have a primary that lets rollgate in: the machine of PgBouncer finds the one that lets in clients. */
async function holdAndVanish(context: PairContext): Promise<void> {
  const { both, hold } = routerOf(context);
  const { clients } = context;
  // The machine may still be at it since the worker died.
  await until('they wait', async () =>
    Promise.resolve(hold?.(both, nodeSpec(both, 'm1'), ctx)).then(
      () => true,
      () => false,
    ),
  );
  const before = clients.confirmed();
  await until('they are let go', () => Promise.resolve(clients.confirmed() > before + 100));
}
