import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { Client, type ClientConfig, type QueryResult } from 'pg';
import { messageOf } from '../../core/index.js';
import { until } from '../postgres/sample-cluster.js';
import type { ClientsAccount, LoadOptions } from './clients.js';
import { pooler } from './routers.js';

/** Longer than any wait that is worth a name; then it is an error. */
const patience = 60_000;

/*
 * The clients that `sendClients` has sent: says when they are served, waits for a word, and gives their account.
 */
const finish = await begin(JSON.parse(process.argv[2] ?? '') as LoadOptions);
process.on('disconnect', () => process.exit());
process.send?.('served');
await once(process, 'message');
const account = await finish();
process.send?.(account, () => process.exit());

interface Entry {
  readonly client: number;
  readonly no: number;
  readonly standby: boolean;
}

/** As an application has them: each keeps its connection, and after an error connects again and asks once more. */
async function begin({ writers, readers, pauseMs }: LoadOptions): Promise<() => Promise<ClientsAccount>> {
  const [primary, replicas]: ClientConfig[] = ['app', 'app_ro'].map((database) => ({
    ...pooler,
    database,
    connectionTimeoutMillis: patience,
    query_timeout: patience,
  }));
  const table = 'CREATE TABLE IF NOT EXISTS entry (client int, no int, PRIMARY KEY (client, no))';
  // Routers may still lead to the former primary when the cluster has just been changed.
  await until('the primary takes writes', () => ask(primary, table).then(() => true));
  await ask(primary, 'TRUNCATE entry');
  if (readers > 0)
    await until('the replicas can be read', () => ask(replicas, 'SELECT FROM entry').then(() => true));

  const written: number[] = Array.from({ length: writers }, () => 0);
  const confirmed: (readonly [client: number, no: number])[] = [];
  const errors = new Map<string, string[]>();
  let [reads, longestWriteMs, longestReadMs] = [0, 0, 0];
  let [lastWrite, writeGapMs, writeGapAt] = [performance.now(), 0, new Date()];
  let over = false;
  const goOn = (): boolean => !over;

  const seeGap = (): void => {
    const now = performance.now();
    if (now - lastWrite > writeGapMs) {
      writeGapMs = now - lastWrite;
      writeGapAt = new Date(Date.now() - writeGapMs);
    }
    lastWrite = now;
  };
  const write = async (client: Client, writer: number): Promise<void> => {
    // Every try has a number of its own: what became of one that has failed is unknown.
    const no = (written[writer] = (written[writer] ?? 0) + 1);
    await client.query('BEGIN');
    await client.query('INSERT INTO entry VALUES ($1, $2)', [writer, no]);
    await client.query('COMMIT');
    confirmed.push([writer, no]);
    seeGap();
  };
  const read = async (client: Client): Promise<void> => {
    await client.query('SELECT max(no) FROM entry WHERE client = 1');
    reads++;
  };
  const send = async (
    where: ClientConfig | undefined,
    transact: (client: Client) => Promise<void>,
    tell: (ms: number) => void,
  ): Promise<void> => {
    let client: Client | undefined;
    let asked = performance.now();
    const served = (): void => tell(performance.now() - asked);
    while (goOn()) {
      try {
        client ??= await connect(where);
        await transact(client);
        served();
        await delay(pauseMs);
        asked = performance.now();
      } catch (error) {
        const message = `${where === replicas ? 'reading: ' : ''}${messageOf(error)}`;
        errors.set(message, [...(errors.get(message) ?? []), new Date().toISOString()]);
        await client?.end().catch(() => undefined);
        client = undefined;
        await delay(pauseMs);
      }
    }
    // Who was still waiting has waited so long at least.
    served();
    await client?.end();
  };
  const all = [
    ...written.map((_, writer) =>
      send(
        primary,
        (client) => write(client, writer),
        (ms) => (longestWriteMs = Math.max(longestWriteMs, ms)),
      ),
    ),
    ...Array.from({ length: readers }, () =>
      send(replicas, read, (ms) => (longestReadMs = Math.max(longestReadMs, ms))),
    ),
  ];

  const told = setInterval(() => process.send?.(confirmed.length), 20);
  return async () => {
    clearInterval(told);
    seeGap();
    over = true;
    await Promise.all(all);
    const there = new Set<string>();
    await until('the primary tells what it has', async () => {
      const { rows } = await ask(primary, 'SELECT client, no, pg_is_in_recovery() AS standby FROM entry');
      if (rows.some((row) => row.standby)) return false;
      for (const { client, no } of rows) there.add(`${client}/${no}`);
      return true;
    });
    return {
      writes: confirmed.length,
      reads,
      errors: Object.fromEntries(errors),
      longestWriteMs,
      longestReadMs,
      writeGapMs,
      writeGapAt: writeGapAt.toISOString(),
      lost: confirmed.filter(([client, no]) => !there.has(`${client}/${no}`)).length,
    };
  };
}

async function connect(where: ClientConfig | undefined): Promise<Client> {
  const client = new Client(where);
  client.on('error', () => undefined);
  await client.connect();
  return client;
}

async function ask(where: ClientConfig | undefined, sql: string): Promise<QueryResult<Entry>> {
  const client = await connect(where);
  try {
    return await client.query<Entry>(sql);
  } finally {
    await client.end();
  }
}
