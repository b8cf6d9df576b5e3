import { escapeLiteral } from 'pg';
import { expect, test } from 'vitest';
import { currentFailure, outcomeOf, type RunState } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { InPlaceUpgradeSpec } from '../../../core/kinds/in-place-upgrade/spec.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { newDisk } from '../../../lab/postgres/storage.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';
import { runOn, runScenario, type ScenarioResult } from '../../../lab/scenario/run.js';
import { reachApproval } from '../../support/postgres/approval.js';
import { startDebezium } from '../../support/postgres/debezium.js';
import { sql } from '../../support/postgres/sql.js';

/* Each test changes the connector only as the run's own messages instruct. */

let debezium: Awaited<ReturnType<typeof startDebezium>>;
const probe = { writers: 1, interval: '200ms' };
const approvals = { before: ['start'] };

async function prepareConnector(context: Parameters<typeof reachApproval>[0]): Promise<void> {
  const { state, approve } = await reachApproval(context, 'prepare');
  await debezium.follow(state.plan?.notes);
  await approve();
}

async function after(_: unknown, { state }: ScenarioResult): Promise<void> {
  expect([outcomeOf(state), state.leftUndone]).toEqual(['completed', []]);
  await debezium.expectEveryChange();
}

test('Debezium misses no change in a switchover', async () => {
  await runScenario({
    sample: { logical: true, settings: { hot_standby_feedback: 'on', sync_replication_slots: 'on' } },
    upgrade: { probe, onFailure: 'wait', timeouts: { rejoin: '30s' } },
    async before(sample) {
      const replicas = [sample.connection('pg-2'), sample.connection('pg-3')];
      debezium = await startDebezium([sample.connection('pg-1'), ...replicas], { 'slot.failover': true });
      for (const replica of replicas) {
        const conninfo = `${(await sql(replica, 'SHOW primary_conninfo')).join()} dbname=postgres`;
        await sql(replica, `ALTER SYSTEM SET primary_conninfo = ${escapeLiteral(conninfo)}`);
        await sql(replica, 'SELECT pg_reload_conf()');
      }
      const synchronized = 'SELECT slot_name FROM pg_replication_slots WHERE synced AND NOT temporary';
      for (const replica of replicas)
        await expect.poll(() => sql(replica, synchronized), { interval: 1000 }).toEqual(['debezium']);
      return sample.cluster;
    },
    async during(context) {
      const failure = currentFailure(
        await context.until('the run is blocked', (s) => s.status.kind === 'blocked'),
      );
      expect(failure?.code, failure?.message).toBe('CONSUMER_STALLED');
      await debezium.follow([failure?.message ?? '']);
      await context.handle.retry();
    },
    after,
  });
});

test.each(['16.14', '17.10'] as const)(
  'Debezium misses no change in an in-place upgrade from %s',
  async (version) => {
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
            approvals,
            probe,
          });
          await until('a worker is polling', async () => (await client.workers()).length > 0);
          return client.startInPlaceUpgrade({ cluster, inPlace });
        },
      },
      {
        async before(sample) {
          debezium = await startDebezium([sample.connection('pg-1')]);
          return sample.cluster;
        },
        async during(context) {
          await prepareConnector(context);
          await (await reachApproval(context, 'accept')).approve();
        },
        after,
      },
    );
  },
);

function isDrained(state: RunState): boolean {
  const { fenceAudit, authority } = migrationIn(state) ?? {};
  return fenceAudit?.side !== authority && fenceAudit?.drainedSlots?.includes('debezium') === true;
}

test.each(['standby', 'rows'] as const)(
  'Debezium misses no change in a blue/green upgrade (%s) with a failback',
  async (from) => {
    await runMigrationScenario({
      sample: { from },
      rows: 100,
      migration: { observe: { for: '1s', acceptance: true }, approvals, probe },
      async before({ pair, cluster }) {
        debezium = await startDebezium([
          pair.source.connection('pg-1'),
          pair.destination.connection('new-1'),
        ]);
        return cluster;
      },
      async during(context) {
        const moveConnector = async (step: string) => {
          const waiting = await reachApproval(context, step, isDrained);
          await debezium.follow(waiting.state.timeline.map(({ text }) => text));
          return waiting;
        };
        await prepareConnector(context);
        await moveConnector('accept');
        await context.handle.rollback({ by: 'the test' });
        await (await moveConnector('cutover/2')).approve();
        await (await moveConnector('accept')).approve();
      },
      after,
    });
  },
);
