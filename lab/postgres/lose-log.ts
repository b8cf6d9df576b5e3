import { until } from './sample-cluster.js';

/**
 * Let a primary remove the log that a replica which is down still needs, as max_slot_wal_keep_size does on a busy day.
 * @param ask runs a statement on the primary
 */
export async function loseLog(
  ask: (statement: string) => Promise<readonly unknown[]>,
  slot: string,
): Promise<void> {
  const limits = Object.entries({ max_slot_wal_keep_size: '32MB', wal_keep_size: '0' });
  for (const [name, value] of limits) await ask(`ALTER SYSTEM SET ${name} = '${value}'`);
  await ask('SELECT pg_reload_conf()');
  const behind = 'SELECT FROM pg_stat_replication WHERE pg_current_wal_lsn() - flush_lsn > 1e6';
  await until(`the slot ${slot} is lost`, async () => {
    // The others are to keep theirs.
    if ((await ask(behind)).length > 0) return false;
    await ask('SELECT pg_switch_wal()');
    await ask('CHECKPOINT');
    return (
      (await ask(`SELECT FROM pg_replication_slots WHERE slot_name = '${slot}' AND wal_status = 'lost'`))
        .length > 0
    );
  });
  for (const [name] of limits) await ask(`ALTER SYSTEM RESET ${name}`);
  await ask('SELECT pg_reload_conf()');
}
