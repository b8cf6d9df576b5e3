import { setTimeout as sleep } from 'node:timers/promises';
import { Client, type ClientConfig } from 'pg';
import { expect, it } from 'vitest';
import { awaitedApproval, currentFailure, messageOf, outcomeOf } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import type { PlannedFault } from '../../../lab/faults.js';
import { until as eventually } from '../../../lab/postgres/sample-cluster.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';
import { sleepUnlessAborted } from '../../../adapters/util/poll.js';
import { startRecvlogical } from '../../support/postgres/recvlogical.js';

const databases = ['postgres', 'wiki', 'billing'];
const app = { user: 'writer', password: 'writer', options: '' };
/** After a crash in the write pause, both clusters stay fenced until the worker has restarted. */
const outageTimeoutMs = 120_000;

async function query(config: ClientConfig, text: string): Promise<unknown[]> {
  const client = new Client(config);
  client.on('error', () => undefined);
  await client.connect();
  const results = await client.query<unknown[]>({ text, rowMode: 'array' }).finally(() => client.end());
  return [results].flat().at(-1)?.rows.flat() ?? [];
}

/** Runs an idempotent statement on the cluster that accepts it. Only the errors of a fence are retried. */
async function onActive(
  servers: readonly ClientConfig[],
  login: ClientConfig,
  text: string,
): Promise<unknown[]> {
  const deadline = Date.now() + outageTimeoutMs;
  for (let attempt = 0; ; attempt++) {
    try {
      return await query({ ...servers[attempt % servers.length], ...login }, text);
    } catch (error) {
      const isFenced = /not permitted to log in|fenced|terminat|ECONNRESET|EPIPE/.test(messageOf(error));
      if (!isFenced || Date.now() > deadline) throw error;
      await sleep(300);
    }
  }
}

/** Inserts numbered events into the newest partition, and creates a partition every 10 seconds. */
async function writeEvents(
  servers: readonly ClientConfig[],
  database: string,
  signal: AbortSignal,
): Promise<number[]> {
  const run = (text: string) => onActive(servers, { ...app, database }, text);
  const written: number[] = [];
  for (let part = 0; !signal.aborted; part++) {
    await run(`CREATE TABLE IF NOT EXISTS event_${part} PARTITION OF event FOR VALUES IN (${part})`);
    const next = Date.now() + 10_000;
    do {
      await run(`INSERT INTO event VALUES (${part}, '<token ${written.length}>') ON CONFLICT DO NOTHING`);
      written.push(written.length);
    } while (Date.now() < next && (await sleepUnlessAborted(1000, signal)));
  }
  return written;
}

/** Each change logs in with the previous password, so it fails if a move has lost that password. */
async function rotatePassword(servers: readonly ClientConfig[], signal: AbortSignal): Promise<void> {
  for (let version = 0; ; version++) {
    const isLast = !(await sleepUnlessAborted(15_000, signal));
    const change = `ALTER ROLE rotating PASSWORD 'v${version + 1}'`;
    const tryOn = (server: ClientConfig, known: number) =>
      query({ ...server, ...app, user: 'rotating', password: `v${known}` }, change);
    // The fence can terminate the session after its commit.
    const attempts = () =>
      servers.map((server) => tryOn(server, version).catch(() => tryOn(server, version + 1)));
    await eventually(
      'the password is changed',
      () => Promise.any(attempts()).then(() => true),
      outageTimeoutMs,
    );
    if (isLast) return;
  }
}

/** The points at which the worker is killed. The second move is the failback. */
const crashes: Record<'rows' | 'standby', PlannedFault[]> = {
  rows: [
    { activity: 'fenceSide', nth: 1, at: 'after' },
    { activity: 'openSide', nth: 2, at: 'after' },
  ],
  standby: [
    { activity: 'openSide', nth: 1, at: 'during' },
    { activity: 'acceptMigration', nth: 1, at: 'after' },
  ],
};

it.each([
  ['rows', '14.23'],
  ['standby', '17.10'],
] as const)(
  'R-PROOF-1: moves three databases, copied from %s of PostgreSQL %s, during DDL, change data capture and worker crashes',
  async (from, version) => {
    const faults = crashes[from];
    const stopped = new AbortController();
    const result = await runMigrationScenario({
      sample: {
        from,
        version,
        settings: {
          max_replication_slots: '20',
          max_wal_senders: '20',
          wal_retrieve_retry_interval: '200ms',
        },
      },
      rows: 100,
      faults,
      migration: {
        probe: { writers: 1, interval: '250ms' },
        cutover: { approval: true, maxWritePause: '10s' },
        observe: { for: '1s', acceptance: true },
      },
      async before({ cluster, pair: { source } }) {
        const admin = (database: string, text: string) => query(source.connection('pg-1', database), text);
        await admin(
          'postgres',
          `CREATE ROLE writer LOGIN PASSWORD 'writer'; CREATE ROLE rotating LOGIN PASSWORD 'v0';
         CREATE ROLE cdc LOGIN REPLICATION PASSWORD 'cdc'`,
        );
        for (const database of databases) {
          if (database !== 'postgres') await admin('postgres', `CREATE DATABASE ${database} OWNER writer`);
          await admin(
            database,
            `GRANT CREATE ON SCHEMA public TO writer;
           CREATE TABLE public.event (part int, token text, PRIMARY KEY (part, token)) PARTITION BY LIST (part);
           ALTER TABLE public.event OWNER TO writer; CREATE PUBLICATION events FOR TABLE public.event`,
          );
          const plugin = database === 'billing' ? 'test_decoding' : 'pgoutput';
          await admin(database, `SELECT pg_create_logical_replication_slot('${database}', '${plugin}')`);
        }
        return cluster;
      },
      async during({ until, handle, sample: { pair } }) {
        const servers = [pair.source.connection('pg-1'), pair.destination.connection('new-1')];
        const consumers = await Promise.all(
          databases.map((database) =>
            startRecvlogical({
              servers,
              database,
              user: 'cdc',
              password: 'cdc',
              slot: database,
              ...(database !== 'billing' && { publication: 'events' }),
            }),
          ),
        );
        const reach = async (step: string) => {
          const state = await until(
            `${step} waits`,
            (s) => awaitedApproval(s)?.step === step || currentFailure(s) !== undefined,
          );
          expect(currentFailure(state)).toBeUndefined();
          return { by: 'the test', planHash: state.plan?.hash, step };
        };
        const operate = async (): Promise<void> => {
          await handle.approve(await reach('cutover'));
          await reach('accept');
          // At least one partition and one password originate on the target.
          await sleep(15_000);
          // A new database permits the failback, but blocks the run before the target can be emptied.
          await query(pair.destination.connection('new-1'), 'CREATE DATABASE late');
          await handle.rollback({ by: 'the test' });
          const blocked = await until('the run is blocked', (s) => s.status.kind === 'blocked');
          expect(currentFailure(blocked)).toMatchObject({ code: 'GATE_HELD', step: 'validate/cut-back' });
          await query(pair.destination.connection('new-1', 'template1'), 'DROP DATABASE late');
          await handle.retry({ by: 'the test' });
          await until('the run continues', (s) => currentFailure(s) === undefined);
          await handle.approve(await reach('cutover/2'));
          await handle.approve(await reach('accept'));
          await until('the run ends', (s) => s.status.kind === 'ended' || s.status.kind === 'blocked');
        };
        try {
          const [written] = await Promise.all([
            Promise.all(databases.map((database) => writeEvents(servers, database, stopped.signal))),
            rotatePassword(servers, stopped.signal),
            operate().finally(() => stopped.abort()),
          ]);
          for (const [index, database] of databases.entries()) {
            const count = await query(
              pair.destination.connection('new-1', database),
              'SELECT count(*)::int FROM public.event',
            );
            expect(count).toEqual([written[index]?.length]);
            const message = `${database}: ${consumers[index]?.received.sessions.join('')}`;
            await expect
              .poll(() => consumers[index]?.tokens(), { message, timeout: 30_000 })
              .toEqual(written[index]);
          }
        } finally {
          stopped.abort();
          await Promise.all(consumers.map((consumer) => consumer.stop()));
        }
      },
    });
    expect(outcomeOf(result.state)).toBe('completed');
    expect(result.state.plan?.databases).toEqual(['billing', 'wiki']);
    expect(migrationIn(result.state)?.switches.map((s) => s.result)).toEqual(['done', 'done', 'done']);
    expect(result.fired).toHaveLength(faults.length);
    expect(result.state.writes?.lost).toBe(0);
  },
  900_000,
);
