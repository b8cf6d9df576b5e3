import { Client } from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { combinedCluster } from '../../activities/kinds/major-upgrade/cutover-clients.js';
import { type ClusterSpec, nodeSpec, outcomeOf, type Router, awaitedApproval } from '../../core/index.js';
import { migrationIn } from '../../core/kinds/major-upgrade/types.js';
import { until } from '../../lab/postgres/sample-cluster.js';
import { createRouters } from '../../adapters/registry/routers.js';
import { migrateUnderPatroni, type PairContext } from './patroni-pair.js';
import { expectNoClientErrors } from './routers.js';
import { runLog } from './upgrade.js';
import { machineAddress, onMachine } from '../../lab/machines/machine.js';
import { callPatroniApi } from '../../lab/patroni/cluster.js';
import { startRecvlogical } from '../support/postgres/recvlogical.js';
import { pooler, routerMachine } from '../../lab/patroni/routers.js';

it('R-MIG-1, R-MIG-2, R-ROUTE-2: cuts over, fails back and cuts over again between Patroni clusters without client errors', async () => {
  let consumers: Awaited<ReturnType<typeof startConsumers>> = [];
  const { fired } = await migrateUnderPatroni({
    movedSlots: ['permanent', 'theirs'],
    migration: { cutover: { approval: false, maxWritePause: '10s' } },
    // The worker dies while clients are paused and both clusters are fenced.
    faults: [{ activity: 'fenceSide', nth: 1, at: 'during', step: 'receiver-permitted' }],
    async before(source) {
      const admin = await source.connect('n1');
      await admin.query('CREATE DATABASE wiki OWNER app');
      await admin.end();
      await onMachine(
        routerMachine,
        `echo 'wiki = host=${machineAddress(1)}' >> /etc/pgbouncer/databases.ini
         psql -h ${machineAddress(1)} -U app wiki -c 'CREATE TABLE page (id serial PRIMARY KEY, token text); CREATE PUBLICATION pages FOR TABLE page'`,
      );
      consumers = await startConsumers();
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
      for (const { tokens, received } of consumers)
        await expect.poll(tokens, { message: received.errors.slice(-500) }).toEqual([1, 2, 3, 4]);
      // A worker that froze during the failback would route clients to the source, which no longer appears
      // fenced.
      const { both, release } = routerOf(context);
      await expect(release?.(both, nodeSpec(both, 'n1'), ctx)).rejects.toThrow('still accepts writes');
      await expectNoClientErrors(context.clients, runLog(state));
    },
  });
  expect(fired).toHaveLength(1);
});

/** Reads a permanent `pgoutput` slot, and a `test_decoding` slot that Patroni ignores. */
async function startConsumers() {
  const servers = [
    { host: machineAddress(1), port: 5432 },
    { host: machineAddress(2), port: 5433 },
  ];
  const admin = new Client({ ...servers[0], user: 'postgres', database: 'wiki' });
  await admin.connect();
  const slots = async (condition: string) =>
    (await admin.query(`SELECT FROM pg_replication_slots WHERE database = 'wiki' AND ${condition}`)).rowCount;
  await admin.query('CREATE ROLE cdc LOGIN REPLICATION');
  await callPatroniApi('n1', 'config', {
    slots: { permanent: { type: 'logical', database: 'wiki', plugin: 'pgoutput' } },
  });
  await expect.poll(() => slots("slot_name = 'permanent'")).toBe(1);
  await admin.query("SELECT pg_create_logical_replication_slot('theirs', 'test_decoding')");
  const login = { servers, database: 'wiki', user: 'cdc' };
  const consumers = [
    await startRecvlogical({ ...login, slot: 'permanent', publication: 'pages' }, 1),
    await startRecvlogical({ ...login, slot: 'theirs' }),
  ];
  for (const consumer of consumers) onTestFinished(() => consumer.stop());
  await expect.poll(() => slots('active')).toBe(2);
  await admin.end();
  // Patroni restarts each replica to give it a copy of the permanent slot.
  for (const machine of [2, 3]) {
    const copies = 'SELECT count(*) FROM pg_replication_slots, pg_stat_wal_receiver WHERE plugin IS NOT NULL';
    await expect
      .poll(() => onMachine(machine, `psql -XAt -h 127.0.0.1 -U postgres -c '${copies}'`))
      .toContain('1');
  }
  return consumers;
}

/** Writes to an additional database through PgBouncer, and returns its number of rows. */
async function addPage(): Promise<number | null> {
  const client = new Client({ ...pooler, database: 'wiki' });
  await client.connect();
  await client.query("INSERT INTO page (token) SELECT format('<token %s>', count(*) + 1) FROM page");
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
