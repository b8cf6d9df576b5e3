import type { RunState } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { enableSlotSync } from '../../../lab/postgres/slot-sync.js';
import { type SampleCluster, until } from '../../../lab/postgres/sample-cluster.js';
import type { MigrationScenario } from '../../../lab/scenario/migration.js';
import { sql } from './lag.js';

/** A major upgrade with asynchronous reverse replication from a target that synchronizes its slots. */
export const withSlotSync = (
  observe: object = {},
): Pick<MigrationScenario, 'rows' | 'before' | 'migration'> => ({
  rows: 200,
  async before({ cluster, pair }) {
    await enableSlotSync(pair.destination);
    return cluster;
  },
  migration: {
    accept: ['reverse-asynchronous'],
    observe: { for: '0ms', acceptance: true, synchronousReverse: false, ...observe },
  },
});

export const reverseOf = (state: RunState) => migrationIn(state)?.fenceAudit?.reverse;

export const isReadyFor = (replicas: string) => (state: RunState) =>
  reverseOf(state)?.message.endsWith(`after a failover from new-1 to ${replicas}`) === true;

/** Promotes the replica with the most WAL and attaches the other one, as a cluster manager would. */
export async function promoteLatest(
  sample: SampleCluster,
  replicas: [string, string],
): Promise<[string, string]> {
  const received = async (node: string) => {
    await until(`${node} is disconnected`, async () => {
      return (
        (await sql(sample, node, "SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'")).length === 0
      );
    });
    const query = "SELECT (pg_last_wal_receive_lsn() - '0/0')::float8 AS lsn";
    return (await sql<{ lsn: number }>(sample, node, query))[0]?.lsn ?? 0;
  };
  const [a, b] = replicas;
  const [primary, replica] = (await received(a)) >= (await received(b)) ? [a, b] : [b, a];
  await sql(
    sample,
    primary,
    `SELECT pg_create_physical_replication_slot('${replica.replace('-', '_')}', true)`,
  );
  await sql(sample, primary, 'SELECT pg_promote()');
  const [row] = await sql<{ primary_conninfo: string }>(sample, replica, 'SHOW primary_conninfo');
  const conninfo = row?.primary_conninfo.replace(/port=\d+/, `port=${sample.connection(primary).port}`);
  await sql(sample, replica, `ALTER SYSTEM SET primary_conninfo = '${conninfo}'`);
  await sql(sample, replica, 'SELECT pg_reload_conf()');
  return [primary, replica];
}
