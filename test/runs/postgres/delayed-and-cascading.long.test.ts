import { expect, it } from 'vitest';
import { type ClusterSpec, currentFailure, outcomeOf } from '../../../core/index.js';
import { type SampleCluster, until } from '../../../lab/postgres/sample-cluster.js';
import { inspectNodes } from '../../../lab/scenario/leftovers.js';
import { runScenario } from '../../../lab/scenario/run.js';
import { sql } from '../../support/postgres/lag.js';
import { dropSlotWhenIdle } from '../../support/postgres/slots.js';

const delay = '20s';

async function set(sample: SampleCluster, node: string, change: string): Promise<void> {
  await sql(sample, node, `ALTER SYSTEM SET ${change}`);
  await sql(sample, node, 'SELECT pg_reload_conf()');
}

/** Makes pg-3 a cascading replica of pg-2, and pg-4 a delayed replica. */
async function configureReplicas(sample: SampleCluster): Promise<ClusterSpec> {
  const [seen] = await sql<{ conninfo: string }>(
    sample,
    'pg-3',
    "SELECT current_setting('primary_conninfo') AS conninfo",
  );
  const { port } = sample.connection('pg-2');
  const conninfo = seen?.conninfo.replace(/port='?\d+'?/, `port=${port}`).replaceAll("'", "''") ?? '';
  await sql(sample, 'pg-2', "SELECT pg_create_physical_replication_slot('pg_3', true)");
  await set(sample, 'pg-3', `primary_conninfo = '${conninfo}'`);
  await set(sample, 'pg-4', `recovery_min_apply_delay = '${delay}'`);
  await until('pg-3 follows pg-2', async () => (await followersOf(sample, 'pg-2')).includes('pg-3'));
  await dropSlotWhenIdle(sample, 'pg-1', 'pg_3');
  return sample.cluster;
}

const followersOf = async (sample: SampleCluster, node: string): Promise<string[]> =>
  (
    await sql<{ name: string }>(
      sample,
      node,
      "SELECT application_name AS name FROM pg_stat_replication WHERE state = 'streaming'",
    )
  ).map((r) => r.name);

it('R-ROLL-1: upgrades delayed and cascading replicas without promoting or reconfiguring them', async () => {
  const { state } = await runScenario({
    sample: { nodes: 4 },
    before: configureReplicas,
    after: async ({ sample }, { state: ended }) => {
      expect(currentFailure(ended)).toBeUndefined();
      expect((await inspectNodes(sample)).map((n) => [n.version, n.primary])).toEqual([
        ['17.10', false],
        ['17.10', true],
        ['17.10', false],
        ['17.10', false],
      ]);
      expect(await followersOf(sample, 'pg-2')).toContain('pg-3');
      const [kept] = await sql<{ delay: string }>(
        sample,
        'pg-4',
        "SELECT current_setting('recovery_min_apply_delay') AS delay",
      );
      expect(kept?.delay).toBe(delay);
      // A write on the new primary must reach the delayed replica, which proves that it missed no WAL.
      await sql(sample, 'pg-2', 'CREATE TABLE arrived ()');
      await until('pg-4 has what pg-2 wrote', async () => {
        const [seen] = await sql<{ there: boolean }>(
          sample,
          'pg-4',
          "SELECT to_regclass('arrived') IS NOT NULL AS there",
        );
        return seen?.there === true;
      });
    },
  });
  expect(outcomeOf(state)).toBe('completed');
  expect(state.writes?.lost).toBe(0);
  expect(state.switchovers).toMatchObject([{ from: 'pg-1', to: 'pg-2', result: 'done' }]);
  expect(state.plan?.notes.join('\n')).toMatch(/pg-3 .*replica of pg-2.*\n.*pg-4 .*delay of 20s/);
});
