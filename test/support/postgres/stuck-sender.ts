import { Client, type ClientConfig } from 'pg';
import { expect } from 'vitest';

/** Runs `body` while a suspended WAL sender holds a new `test_decoding` slot, which is drained but behind the WAL. */
export async function withStuckSender(server: ClientConfig, body: () => Promise<void>): Promise<void> {
  const config = { ...server, replication: 'database' };
  const [admin, consumer] = [new Client(server), new Client(config).on('error', () => undefined)];
  await Promise.all([admin.connect(), consumer.connect()]);
  await admin.query("SELECT pg_create_logical_replication_slot('stuck', 'test_decoding')");
  const streaming = consumer.query('START_REPLICATION SLOT stuck LOGICAL 0/0').catch(() => undefined);
  const query =
    "SELECT pid FROM pg_stat_replication JOIN pg_replication_slots ON pid = active_pid WHERE slot_name = 'stuck' AND state = 'streaming'";
  const senders = async () => (await admin.query<{ pid: number }>(query)).rows;
  await expect.poll(senders, { timeout: 30_000 }).toHaveLength(1);
  const stuck = await senders();
  await admin.query('CHECKPOINT');
  await admin.end();
  for (const { pid } of stuck) process.kill(pid, 'SIGSTOP');
  try {
    await body();
  } finally {
    for (const { pid } of stuck) process.kill(pid, 'SIGCONT');
    await Promise.all([consumer.end(), streaming]);
  }
}
