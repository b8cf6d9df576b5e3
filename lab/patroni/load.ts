import { setTimeout as delay } from 'node:timers/promises';
import { Client, type ClientConfig, type QueryResult } from 'pg';
import { messageOf } from '../../core/index.js';
import { until } from '../postgres/sample-cluster.js';
import type { ClientReport, LoadOptions } from './clients.js';
import { pooler } from './routers.js';

/** A wait longer than this counts as an error. */
const timeoutMs = 120_000;

/*
 * The child process of `startClients` in `clients.ts`. It starts the load, reports that it is ready, and
 * waits for a message from its parent. It then stops the load and sends the report.
 */
const finish = await startLoad(JSON.parse(process.argv[2] ?? '') as LoadOptions);
process.on('disconnect', () => process.exit());
process.send?.('served');
await new Promise((resolve) => process.once('message', resolve));
const report = await finish();
process.send?.(report, () => process.exit());

interface Entry {
  readonly client: number;
  readonly no: number;
  readonly standby: boolean;
}

/**
 * Starts the clients and returns a function that stops them and verifies their writes. Like an application,
 * each client keeps its connection, and reconnects and retries after an error.
 */
async function startLoad(options: LoadOptions): Promise<() => Promise<ClientReport>> {
  const { writers, readers, pauseMs, bypassesPooler } = options;
  const endpoints = bypassesPooler
    ? [5000, 5001].map((port) => ({ port, database: 'app' }))
    : [{ database: 'app' }, { database: 'app_ro' }];
  const [primary, replicas]: ClientConfig[] = endpoints.map((endpoint) => ({
    ...pooler,
    ...endpoint,
    connectionTimeoutMillis: timeoutMs,
    query_timeout: timeoutMs,
  }));
  const table = 'CREATE TABLE IF NOT EXISTS entry (client int, no int, PRIMARY KEY (client, no))';
  // Shortly after a switchover, the proxies may still route to the previous primary.
  await until('the primary accepts writes', () => queryOnce(primary, table).then(() => true));
  await queryOnce(primary, 'TRUNCATE entry');
  if (readers > 0)
    await until('the replicas can be read', () => queryOnce(replicas, 'SELECT FROM entry').then(() => true));

  const written: number[] = Array.from({ length: writers }, () => 0);
  const acknowledged: (readonly [client: number, no: number])[] = [];
  const errors = new Map<string, string[]>();
  let [reads, longestWriteMs, longestReadMs] = [0, 0, 0];
  let [lastWrite, writeGapMs, writeGapAt] = [performance.now(), 0, new Date()];
  let stopped = false;
  const isRunning = (): boolean => !stopped;

  const updateGap = (): void => {
    const now = performance.now();
    if (now - lastWrite > writeGapMs) {
      writeGapMs = now - lastWrite;
      writeGapAt = new Date(Date.now() - writeGapMs);
    }
    lastWrite = now;
  };
  const write = async (client: Client, writer: number): Promise<void> => {
    // Every attempt uses a new number, because a failed attempt may have committed.
    const no = (written[writer] = (written[writer] ?? 0) + 1);
    await client.query('BEGIN');
    await client.query('INSERT INTO entry VALUES ($1, $2)', [writer, no]);
    await client.query('COMMIT');
    acknowledged.push([writer, no]);
    updateGap();
  };
  const read = async (client: Client): Promise<void> => {
    await client.query('SELECT max(no) FROM entry WHERE client = 1');
    reads++;
  };
  const runClient = async (
    config: ClientConfig | undefined,
    transact: (client: Client) => Promise<void>,
    onWait: (ms: number) => void,
  ): Promise<void> => {
    let client: Client | undefined;
    let requestedAt = performance.now();
    const recordWait = (): void => onWait(performance.now() - requestedAt);
    while (isRunning()) {
      try {
        client ??= await connect(config);
        await transact(client);
        recordWait();
        await delay(pauseMs);
        requestedAt = performance.now();
      } catch (error) {
        const message = `${config === replicas ? 'reading: ' : ''}${messageOf(error)}`;
        errors.set(message, [...(errors.get(message) ?? []), new Date().toISOString()]);
        await client?.end().catch(() => undefined);
        client = undefined;
        await delay(pauseMs);
      }
    }
    // Count the wait of a client that was still retrying when the load stopped.
    recordWait();
    await client?.end();
  };
  const clients = [
    ...written.map((_, writer) =>
      runClient(
        primary,
        (client) => write(client, writer),
        (ms) => (longestWriteMs = Math.max(longestWriteMs, ms)),
      ),
    ),
    ...Array.from({ length: readers }, () =>
      runClient(replicas, read, (ms) => (longestReadMs = Math.max(longestReadMs, ms))),
    ),
  ];

  const progressTimer = setInterval(() => process.send?.(acknowledged.length), 20);
  return async () => {
    clearInterval(progressTimer);
    updateGap();
    stopped = true;
    await Promise.all(clients);
    const stored = new Set<string>();
    await until('the primary returns the stored rows', async () => {
      const { rows } = await queryOnce(
        primary,
        'SELECT client, no, pg_is_in_recovery() AS standby FROM entry',
      );
      if (rows.some((row) => row.standby)) return false;
      for (const { client, no } of rows) stored.add(`${client}/${no}`);
      return true;
    });
    return {
      writes: acknowledged.length,
      reads,
      errors: Object.fromEntries(errors),
      longestWriteMs,
      longestReadMs,
      writeGapMs,
      writeGapAt: writeGapAt.toISOString(),
      lost: acknowledged.filter(([client, no]) => !stored.has(`${client}/${no}`)).length,
    };
  };
}

async function connect(config: ClientConfig | undefined): Promise<Client> {
  const client = new Client(config);
  client.on('error', () => undefined);
  await client.connect();
  return client;
}

async function queryOnce(config: ClientConfig | undefined, sql: string): Promise<QueryResult<Entry>> {
  const client = await connect(config);
  try {
    return await client.query<Entry>(sql);
  } finally {
    await client.end();
  }
}
