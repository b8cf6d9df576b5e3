import { until } from './sample-cluster.js';

/**
 * Makes the primary remove WAL that a stopped replica still needs, by exceeding `max_slot_wal_keep_size`.
 * @param query runs a statement on the primary
 */
export async function invalidateSlot(
  query: (statement: string) => Promise<readonly unknown[]>,
  slot: string,
): Promise<void> {
  const limits = Object.entries({ max_slot_wal_keep_size: '32MB', wal_keep_size: '0' });
  for (const [name, value] of limits) await query(`ALTER SYSTEM SET ${name} = '${value}'`);
  await query('SELECT pg_reload_conf()');
  const behind = 'SELECT FROM pg_stat_replication WHERE pg_current_wal_lsn() - flush_lsn > 1e6';
  await until(`the slot ${slot} is lost`, async () => {
    // Let the running replicas catch up first, so that their slots stay valid.
    if ((await query(behind)).length > 0) return false;
    await query('SELECT pg_switch_wal()');
    await query('CHECKPOINT');
    return (
      (await query(`SELECT FROM pg_replication_slots WHERE slot_name = '${slot}' AND wal_status = 'lost'`))
        .length > 0
    );
  });
  for (const [name] of limits) await query(`ALTER SYSTEM RESET ${name}`);
  await query('SELECT pg_reload_conf()');
}
