import { runSql } from './run-sql.js';
import type { SampleCluster } from './sample-cluster.js';

/** Configures the slot synchronization of PostgreSQL 17 on every node, as an operator would. */
export async function enableSlotSync(sample: SampleCluster): Promise<void> {
  for (const { id } of sample.cluster.nodes) {
    const rows = await runSql(
      sample,
      id,
      'postgres',
      `SELECT format('ALTER SYSTEM SET primary_conninfo = %L', current_setting('primary_conninfo') || ' dbname=postgres') AS statement
        WHERE pg_is_in_recovery()`,
    );
    await runSql(
      sample,
      id,
      'postgres',
      ...(rows as { statement: string }[]).map(({ statement }) => statement),
      'ALTER SYSTEM SET hot_standby_feedback = on',
      'ALTER SYSTEM SET sync_replication_slots = on',
      'SELECT pg_reload_conf()',
    );
  }
}
