import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { ClientConfig } from 'pg';
import { preparePostgres } from '../../postgres/binaries.js';

interface PgbenchOptions {
  readonly script: string;
  /** Transactions per second. By default, the rate is unlimited. */
  readonly rate?: number | undefined;
}

/**
 * Runs `body` while four `pgbench` clients execute a script.
 * @returns The result of `body`, and the rate that `pgbench` achieved.
 * @throws Error if `pgbench` exits first
 */
export async function withPgbench<T>(
  { host, port, user, password, database }: ClientConfig,
  { script, rate }: PgbenchOptions,
  body: () => Promise<T>,
): Promise<{ readonly result: T; readonly tps: number }> {
  const binary = join((await preparePostgres('18.4')).directory, 'bin', 'pgbench');
  const args = [
    '--no-vacuum',
    '--client=4',
    '--protocol=prepared',
    '--progress=1',
    '--time=86400',
    '--file=-',
  ];
  const child = spawn(binary, [...args, ...(rate === undefined ? [] : [`--rate=${rate}`])], {
    stdio: ['pipe', 'ignore', 'pipe'],
    env: {
      PGHOST: host,
      PGPORT: String(port),
      PGUSER: user,
      PGPASSWORD: String(password),
      PGDATABASE: database,
    },
  });
  const closed = once(child, 'close');
  child.stdin.end(script);
  const errors: string[] = [];
  let [seconds, transactions] = [0, 0];
  createInterface(child.stderr).on('line', (line) => {
    const [, at, tps] = /^progress: ([\d.]+) s, ([\d.]+) tps/.exec(line) ?? [];
    if (at === undefined) return void errors.push(line);
    transactions += Number(tps) * (Number(at) - seconds);
    seconds = Number(at);
  });
  try {
    const result = await body();
    if (child.exitCode !== null || errors.length > 0) throw new Error(`pgbench failed: ${errors.join('\n')}`);
    return { result, tps: transactions / seconds };
  } finally {
    child.kill();
    await closed;
  }
}
