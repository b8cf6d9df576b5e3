import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFailed, onTestFinished } from 'vitest';
import { newReachableDirectory } from '../../../lab/artifact-cache.js';
import { javaCommand } from '../../../lab/clients/java.js';
import { type ClientProcess, startProcess } from '../../../lab/clients/process.js';
import { sleepUnlessAborted } from '../../../adapters/util/poll.js';
import { type Address, sql } from './sql.js';

interface ChangeEvent {
  readonly op?: string;
  readonly source?: { readonly table: string };
  readonly before?: { readonly n: number } | null;
  readonly after?: { readonly n: number } | null;
}

/**
 * Inserts, updates and deletes rows on whichever server accepts them. The ledger is kept in this process, and names each
 * change by Debezium's operation code and the row's key.
 */
function startLedger(servers: readonly Address[]) {
  const [submitted, acknowledged] = [new Set<string>(), [] as string[]];
  const stopped = new AbortController();
  let failures = 0;
  const change = async (entry: string, statement: string): Promise<void> => {
    const config = { ...servers[failures % servers.length], user: 'feeder', password: 'cdc', options: '' };
    submitted.add(entry);
    await sql(config, `${statement} RETURNING n`).then(
      (rows) => rows.length > 0 && acknowledged.push(entry),
      () => failures++,
    );
  };
  const write = async (): Promise<void> => {
    for (let n = 1; await sleepUnlessAborted(50, stopped.signal); n++) {
      await change(`feed c ${n}`, `INSERT INTO feed VALUES (${n})`);
      if (n % 3 === 0) await change(`feed u ${n}`, `UPDATE feed SET note = 'changed' WHERE n = ${n}`);
      if (n % 5 === 0) await change(`feed d ${n}`, `DELETE FROM feed WHERE n = ${n}`);
    }
  };
  const writing = write();
  const stop = (): Promise<void> => {
    stopped.abort();
    return writing;
  };
  onTestFinished(stop);
  return { submitted, acknowledged, stop };
}

/** Starts Debezium's embedded engine on the first server, and a writer with a ledger. */
export async function startDebezium(servers: readonly [Address, ...Address[]], settings: object = {}) {
  const [first] = servers;
  await sql(
    first,
    `CREATE TABLE public.feed (n int PRIMARY KEY, note text); CREATE PUBLICATION dbz_publication FOR ALL TABLES;
     CREATE ROLE cdc LOGIN REPLICATION PASSWORD 'cdc' IN ROLE pg_read_all_data;
     CREATE ROLE feeder LOGIN PASSWORD 'cdc'; GRANT ALL ON public.feed TO feeder`,
  );
  const directory = await newReachableDirectory('rollgate-debezium-');
  const offsets = join(directory, 'offsets');
  const properties = {
    name: 'feed',
    'topic.prefix': 'feed',
    'connector.class': 'io.debezium.connector.postgresql.PostgresConnector',
    'plugin.name': 'pgoutput',
    'database.hostname': first.host,
    'database.port': first.port,
    'database.dbname': first.database,
    'database.user': 'cdc',
    'database.password': 'cdc',
    'schema.exclude.list': 'shop',
    'offset.storage.file.filename': offsets,
    'offset.flush.interval.ms': 5000,
    'converter.schemas.enable': false,
    ...settings,
  };
  const engines: ClientProcess[] = [];
  const start = async (): Promise<void> => {
    const args = Object.entries(properties).map((entry) => entry.join('='));
    engines.push(await startProcess([...(await javaCommand('Capture.java')), ...args]));
  };
  onTestFailed(() =>
    console.error(
      engines
        .at(-1)
        ?.errors()
        .replaceAll(/^\s+at .*\n/gm, '')
        .slice(-6000),
    ),
  );
  onTestFinished(async () => {
    await engines.at(-1)?.stop('SIGKILL');
    await rm(directory, { recursive: true });
  });
  await start();
  const streaming =
    "SELECT slot_name FROM pg_replication_slots WHERE active AND plugin = 'pgoutput' AND active_pid IN (SELECT pid FROM pg_stat_replication WHERE state = 'streaming')";
  const untilRunning = async (isReached: () => boolean | Promise<boolean>): Promise<void> => {
    await expect
      .poll(async () => !engines.at(-1)?.isRunning() || isReached(), { interval: 500, timeout: 120_000 })
      .toBe(true);
    expect(engines.at(-1)?.isRunning(), 'Debezium is running').toBe(true);
  };
  await untilRunning(async () => (await sql(first, streaming)).length > 0);
  const ledger = startLedger(servers);

  /** Omits heartbeats, tombstones and snapshot reads, so a new snapshot cannot make up for a missed change. */
  const captured = (): Set<string> =>
    new Set(
      engines
        .flatMap(({ lines }) => lines)
        .flatMap((line) => {
          const { op = 'r', source, before, after } = (JSON.parse(line) as ChangeEvent | null) ?? {};
          return op === 'r' ? [] : [source?.table, op, (after ?? before)?.n].join(' ');
        }),
    );
  /** Waits for a new change to arrive, and compares everything before it with the ledger, in order. */
  async function expectEveryChange(): Promise<void> {
    const count = ledger.acknowledged.length + 10;
    await untilRunning(() => captured().has(ledger.acknowledged[count] ?? ''));
    const [expected, actual] = [new Set(ledger.acknowledged.slice(0, count)), captured()];
    expect(
      [...expected].filter((entry) => !actual.has(entry)),
      'missed changes',
    ).toEqual([]);
    expect(
      [...actual].filter((entry) => !ledger.submitted.has(entry)),
      'foreign changes',
    ).toEqual([]);
    expect([...actual].filter((entry) => expected.has(entry))).toEqual([...expected]);
  }
  await expectEveryChange();
  return {
    expectEveryChange,
    /** Finds the last message with commands for Kafka Connect, and applies their equivalents to the embedded engine. */
    async follow(messages: readonly string[] = []): Promise<void> {
      const commands = messages.findLast((text) => text.includes('$CONNECTOR'));
      expect(commands).toBeDefined();
      await engines.at(-1)?.stop();
      if (commands?.includes('DELETE "$CONNECTOR/offsets"')) await rm(offsets);
      Object.assign(properties, JSON.parse(/-d '(.*?)'/.exec(commands ?? '')?.[1] ?? ''));
      await start();
      await expectEveryChange();
    },
  };
}
