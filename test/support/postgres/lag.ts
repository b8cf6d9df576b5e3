import { setTimeout as delay } from 'node:timers/promises';
import { Client } from 'pg';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';

/** Runs a statement on a node in a new connection and returns its rows. */
export async function sql<T extends object>(
  sample: SampleCluster,
  node: string,
  statement: string,
): Promise<T[]> {
  const client = new Client(sample.connection(node));
  await client.connect();
  try {
    return (await client.query<T>(statement)).rows;
  } finally {
    await client.end();
  }
}

/**
 * Makes one replica lag by freezing its WAL sender, while the other replicas keep acknowledging commits.
 * Waits until the lag reaches `bytes`, and returns a function that resumes replication.
 */
export async function stall(
  sample: SampleCluster,
  primary: string,
  replica: string,
  bytes: number,
): Promise<() => void> {
  const [sender] = await sql<{ pid: number }>(
    sample,
    primary,
    `SELECT pid FROM pg_stat_replication WHERE application_name = '${replica}'`,
  );
  if (!sender) throw new Error(`${primary} does not replicate to ${replica}`);
  process.kill(sender.pid, 'SIGSTOP');
  const resume = (): void => {
    try {
      process.kill(sender.pid, 'SIGCONT');
    } catch (error) {
      // The WAL sender may have exited with its server.
      if (!(error instanceof Error && 'code' in error && error.code === 'ESRCH')) throw error;
    }
  };
  try {
    // A sender that is frozen while it holds a lock would block all commits.
    const idle = `SELECT FROM pg_stat_activity WHERE pid = ${sender.pid} AND wait_event LIKE 'WalSender%'`;
    while ((await sql(sample, primary, idle)).length === 0) {
      resume();
      await delay(20);
      process.kill(sender.pid, 'SIGSTOP');
    }
    for (;;) {
      const [row] = await sql<{ lag: number }>(
        sample,
        primary,
        `SELECT pg_wal_lsn_diff(pg_current_wal_lsn(), replay_lsn)::float8 AS lag
           FROM pg_stat_replication WHERE application_name = '${replica}'`,
      );
      if (!row) throw new Error(`${replica} was disconnected`);
      if (row.lag >= bytes) return resume;
      await delay(20);
    }
  } catch (error) {
    resume();
    throw error;
  }
}
