import { Client } from 'pg';
import { expect, it } from 'vitest';
import { combinedCluster } from '../../activities/cutover-clients.js';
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
import { expectNoClientErrors } from './routers.js';
import { runLog } from './upgrade.js';
import { machineAddress, onMachine } from '../../lab/machines/machine.js';
import { pooler, routerMachine } from '../../lab/patroni/routers.js';

it('R-MIG-1, R-MIG-2, R-ROUTE-2: cuts over, fails back and cuts over again between Patroni clusters without client errors', async () => {
  const { fired } = await migrateUnderPatroni({
    migration: { cutover: { approval: false, maxWritePause: '10s' } },
    // The worker dies while clients are paused and both clusters are fenced.
    faults: [{ activity: 'fenceSide', nth: 1, at: 'after' }],
    async before(source) {
      const admin = await source.connect('n1');
      await admin.query('CREATE DATABASE wiki OWNER app');
      await admin.end();
      await onMachine(
        routerMachine,
        `echo 'wiki = host=${machineAddress(1)}' >> /etc/pgbouncer/databases.ini
         psql -h ${machineAddress(1)} -U app wiki -c 'CREATE TABLE page (id serial PRIMARY KEY)'`,
      );
      return ['wiki'];
    },
    during: async (context) => {
      const { handle } = context;
      const asksFor = async (step: string): Promise<{ by: string; planHash: string | undefined }> => {
        const { plan } = await context.until(`it asks for ${step}`, (s) => awaitedApproval(s)?.step === step);
        expect(plan?.databases).toEqual(['wiki']);
        await addPage();
        return { by: 'the test', planHash: plan?.hash };
      };
      await asksFor('accept');
      await pauseAndAbandon(context);
      await handle.rollback({ by: 'the test', reason: 'to go back once' });
      await handle.approve(await asksFor('cutover/2'));
      await handle.approve(await asksFor('accept'));
    },
    after: async (context, { state }) => {
      expect(outcomeOf(state), runLog(state)).toBe('completed');
      const moves = migrationIn(state)?.switches.map((s) => s.direction);
      expect(moves).toEqual(['forward', 'back', 'forward']);
      expect(await addPage()).toBe(4);
      // A worker that froze during the failback would route clients to the source, which no longer appears
      // fenced.
      const { both, release } = routerOf(context);
      await expect(release?.(both, nodeSpec(both, 'n1'), ctx)).rejects.toThrow('still accepts writes');
      await expectNoClientErrors(context.clients, runLog(state));
    },
  });
  expect(fired).toHaveLength(1);
});

/** Writes to an additional database through PgBouncer, and returns its number of rows. */
async function addPage(): Promise<number | null> {
  const client = new Client({ ...pooler, database: 'wiki' });
  await client.connect();
  await client.query('INSERT INTO page DEFAULT VALUES');
  return (await client.query('SELECT FROM page').finally(() => client.end())).rowCount;
}

const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'vanished' };

function routerOf({ cluster: source, destination }: PairContext): Router & { readonly both: ClusterSpec } {
  const router = createRouters();
  const both = combinedCluster({ router }, { source, destination });
  if (!both) throw new Error('nobody can be held');
  return { ...router(both), both };
}

/**
 * Pauses clients and never resumes them. Both primaries accept rollgate's login, so the watchdog on the
 * PgBouncer host must find the one that accepts clients.
 */
async function pauseAndAbandon(context: PairContext): Promise<void> {
  const { both, hold } = routerOf(context);
  const { clients } = context;
  // The watchdog of the killed worker may still be running.
  await until('they wait', async () =>
    Promise.resolve(hold?.(both, nodeSpec(both, 'm1'), ctx)).then(
      () => true,
      () => false,
    ),
  );
  const before = clients.confirmed();
  await until('they are let go', () => Promise.resolve(clients.confirmed() > before + 100));
}
