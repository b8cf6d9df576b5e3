import { expect, onTestFinished, test } from 'vitest';
import { awaitedApproval, currentFailure, outcomeOf, type RunState } from '../../../core/index.js';
import { InPlaceUpgradeSpec } from '../../../core/kinds/in-place-upgrade/spec.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { newDisk } from '../../../lab/postgres/storage.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';
import { runOn, type ScenarioContext } from '../../../lab/scenario/run.js';
import { sleepUnlessAborted } from '../../../adapters/util/poll.js';
import { startPeriodicConsumer } from '../../support/postgres/periodic-consumer.js';
import { startRecvlogical } from '../../support/postgres/recvlogical.js';
import { type Address, sql } from '../../support/postgres/sql.js';

const table = 'CREATE TABLE public.feed (n int PRIMARY KEY, token text)';
const rows = 'SELECT n FROM public.feed ORDER BY 1';
const conninfo = ({ host, port }: Address) =>
  `'host=${host} port=${port} dbname=postgres user=cdc password=cdc'`;
const eventsOf = (state: RunState, slot: string) =>
  state.timeline.filter(({ text }) => text.includes(`slot ${slot} `));
const slotOptions = `SELECT slot_name, plugin, to_jsonb(s) @> '{"two_phase": true}' FROM pg_replication_slots s WHERE plugin IS NOT NULL ORDER BY 1`;
const publications =
  "SELECT to_jsonb(p) - '{oid,pubowner,pubgencols}'::text[] FROM pg_publication p ORDER BY pubname";

/** Starts a writer and four consumers: `pg_recvlogical` with two plugins, a periodic one, and a subscription. */
async function startCapture(first: Address, ...others: Address[]) {
  const servers = [first, ...others];
  await sql(
    first,
    `${table}; CREATE ROLE cdc LOGIN REPLICATION PASSWORD 'cdc'; CREATE ROLE feeder LOGIN PASSWORD 'cdc';
     CREATE SCHEMA AUTHORIZATION feeder CREATE TABLE parts (n int PRIMARY KEY) PARTITION BY LIST (n);
     GRANT INSERT ON public.feed TO feeder; CREATE PUBLICATION everything FOR ALL TABLES;
     CREATE PUBLICATION inserts FOR TABLE public.feed WITH (publish = 'insert')`,
  );
  const [hasTwoPhase] = await sql(first, "SELECT current_setting('server_version_num')::int >= 140000");
  for (const slot of [
    `'decoded', 'test_decoding'${hasTwoPhase ? ', false, true' : ''}`,
    "'published', 'pgoutput'",
    "'periodic', 'pgoutput'",
  ])
    await sql(first, `SELECT pg_create_logical_replication_slot(${slot})`);
  const login = { servers, database: 'postgres', user: 'cdc', password: 'cdc' };
  const periodic = startPeriodicConsumer({ ...login, slot: 'periodic', publication: 'inserts' }, 12_000);
  const consumers = [
    await startRecvlogical({ ...login, slot: 'decoded' }),
    await startRecvlogical({ ...login, slot: 'published', publication: 'everything' }),
    periodic,
  ];
  for (const consumer of consumers) onTestFinished(() => consumer.stop());
  const sink = await createSampleCluster({ nodes: 1, synchronous: null, version: '18.4', artifacts: [] });
  onTestFinished(() => sink.destroy());
  const subscriber = sink.connection('pg-1');
  await sql(subscriber, table);
  await sql(
    subscriber,
    `CREATE SUBSCRIPTION native CONNECTION ${conninfo(first)} PUBLICATION inserts WITH (copy_data = false)`,
  );
  await sql(subscriber, 'ALTER SUBSCRIPTION native SET PUBLICATION everything WITH (refresh = false)');
  await expect
    .poll(() => sql(first, 'SELECT slot_name FROM pg_replication_slots WHERE NOT active'))
    .toEqual([]);
  const definitions = await sql(first, `${slotOptions}; ${publications}`);

  const stopped = new AbortController();
  onTestFinished(() => stopped.abort());
  const write = async () => {
    for (let n = 1, failures = 0; await sleepUnlessAborted(50, stopped.signal); n++) {
      const config = { ...servers[failures % servers.length], user: 'feeder', password: 'cdc', options: '' };
      const partition = `CREATE TABLE feeder.part_${n} PARTITION OF feeder.parts FOR VALUES IN (${n})`;
      await sql(
        config,
        n % 40 === 0 ? partition : `INSERT INTO public.feed VALUES (${n}, '<token ${n}>')`,
      ).catch(() => failures++);
    }
  };
  const writing = write();
  return {
    periodic,
    /** Follows the manual. */
    async moveSubscription(to: Address) {
      await sql(subscriber, 'ALTER SUBSCRIPTION native DISABLE');
      const reset = "SELECT pg_replication_origin_advance('pg_' || oid, '0/1') FROM pg_subscription";
      await expect.poll(() => sql(subscriber, reset)).toHaveLength(1);
      await sql(
        subscriber,
        `ALTER SUBSCRIPTION native CONNECTION ${conninfo(to)}; ALTER SUBSCRIPTION native ENABLE`,
      );
    },
    async expectEachRowOnce(active: Address) {
      stopped.abort();
      await writing;
      const written = await sql(active, rows);
      expect(written.length).toBeGreaterThan(50);
      for (const { tokens, received } of consumers)
        await expect.poll(tokens, { message: received.errors.slice(-500), timeout: 30_000 }).toEqual(written);
      await expect.poll(() => sql(subscriber, rows)).toEqual(written);
      expect(await sql(active, `${slotOptions}; ${publications}`)).toEqual(definitions);
    },
  };
}
type Capture = Awaited<ReturnType<typeof startCapture>>;

async function awaitApproval(
  context: Pick<ScenarioContext, 'until'>,
  isReached: (state: RunState) => boolean,
) {
  const state = await context.until(
    'an approval is needed',
    (s) => currentFailure(s) !== undefined || (awaitedApproval(s) !== undefined && isReached(s)),
  );
  expect(currentFailure(state)).toBeUndefined();
  return state;
}

test.each([
  { version: '14.23', from: 'rows', moves: 3, outcome: 'completed' },
  { version: '13.23', from: 'rows', moves: 2, outcome: 'rolled-back' },
  { version: '17.10', from: 'standby', moves: 1, outcome: 'completed' },
] as const)(
  'blue/green from $version ($from): consumers get each change once in $moves moves',
  async ({ moves, outcome, ...options }) => {
    let capture: Capture;
    let active: Address, inactive: Address;
    await runMigrationScenario({
      sample: options,
      rows: 100,
      migration: { observe: { for: '1s', acceptance: true }, accept: ['apply-as-superuser'] },
      async before({ pair, cluster }) {
        [active, inactive] = [pair.source.connection('pg-1'), pair.destination.connection('new-1')];
        capture = await startCapture(active, inactive);
        capture.periodic.confirmations.arePaused = true;
        return cluster;
      },
      async during(context) {
        for (let move = 1; move <= moves; move++) {
          // Each move reports the slot twice: when it is moved, and when it is drained.
          const state = await awaitApproval(context, (s) => eventsOf(s, 'native').length === 2 * move);
          // The first cutover has finished although this consumer has confirmed nothing.
          if (move === 1) expect(eventsOf(state, 'periodic')).toHaveLength(1);
          capture.periodic.confirmations.arePaused = false;
          await capture.moveSubscription(inactive);
          [active, inactive] = [inactive, active];
          if (move === moves ? outcome === 'completed' : move === 2)
            await context.handle.approve({ by: 'the test', planHash: state.plan?.hash });
          else await context.handle.rollback({ by: 'the test' });
        }
      },
      async after(_, { state }) {
        expect([outcomeOf(state), state.leftUndone]).toEqual([outcome, []]);
        if (outcome === 'completed') {
          expect(await sql(inactive, publications)).toEqual(await sql(active, publications));
        } else expect(await sql(inactive, `${slotOptions}; ${publications}`)).toEqual([]);
        await capture.expectEachRowOnce(active);
      },
    });
  },
);

test.each(['14.23', '17.10'] as const)(
  'in place from %s: consumers get each change once',
  async (version) => {
    let capture: Capture;
    await runOn(
      {
        async make(where) {
          const sample = await createSampleCluster({ ...where, version, logical: true, artifacts: ['18.4'] });
          await newDisk(sample);
          return sample;
        },
        async start(client, cluster) {
          const inPlace = InPlaceUpgradeSpec.parse({
            name: 'u',
            method: 'pg-upgrade',
            cluster: cluster.name,
            to: '18',
            cutover: { approval: false, maxWritePause: '10m' },
            probe: { writers: 2, interval: '100ms' },
          });
          await until('a worker is polling', async () => (await client.workers()).length > 0);
          return client.startInPlaceUpgrade({ cluster, inPlace });
        },
      },
      {
        async before(sample) {
          capture = await startCapture(sample.connection('pg-1'));
          return sample.cluster;
        },
        async during(context) {
          const { plan } = await awaitApproval(context, () => true);
          await context.handle.approve({ by: 'the test', planHash: plan?.hash });
        },
        async after({ sample }, { state }) {
          expect(outcomeOf(state)).toBe('completed');
          expect(eventsOf(state, 'decoded')[0]?.text.match(/\w+\/\w+/g)).toHaveLength(2);
          await capture.expectEachRowOnce(sample.connection('pg-1'));
        },
      },
    );
  },
);
