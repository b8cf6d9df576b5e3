import { readFile, writeFile } from 'node:fs/promises';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Direction, Obstacle, Side } from '../../../../../core/index.js';
import { startAgain, until } from '../../../../../lab/postgres/sample-cluster.js';
import { createCompareDefinitions } from '../../../../../adapters/systems/postgres/major/definitions/definitions.js';
import { createRecheck } from '../../../../../adapters/systems/postgres/major/obstacles/recheck.js';
import { createCutoverPair, type CutoverPair } from './cutover/cutover-pair.js';

let two: CutoverPair;
const nodes: Record<Side, string> = { source: 'pg-1', destination: 'new-1' };

const findBlockers = (direction: Direction): Promise<readonly Obstacle[]> =>
  createRecheck(two.sessions)(two.pair, direction, two.ctx);

/** Runs each line as a separate statement, as a superuser who bypasses the DDL guard. */
async function runUnguarded(side: Side, statements: string): Promise<void> {
  const options = '-c rollgate.migration=on -c search_path=public -c local_preload_libraries=';
  const client = new Client({ ...two.sample[side].connection(nodes[side]), options });
  await client.connect();
  try {
    for (const one of statements.split('\n')) await client.query(one);
  } finally {
    await client.end();
  }
}

async function withPreparedTransactions(side: Side): Promise<void> {
  await two.sql(side, 'ALTER SYSTEM SET max_prepared_transactions = 2');
  await two.sample[side].stop();
  await startAgain(two.sample[side], nodes[side]);
  await until(`the ${side} answers`, async () => two.sql(side, 'SELECT 1').then(() => true));
}

beforeAll(async () => {
  two = await createCutoverPair();
  for (const side of ['source', 'destination'] as const) await withPreparedTransactions(side);
  await two.exported();
  for (const direction of ['forward', 'back'] as const) {
    await two.stream.startStream(two.pair, direction, { synchronous: false }, two.ctx);
  }
});
afterAll(() => two.destroy());

interface BlockerCase {
  readonly code: string;
  readonly make: string;
  readonly undo: string;
  readonly told: string;
  readonly remedy: string;
  readonly acceptAs?: string;
}

const foreignTable =
  'CREATE FOREIGN DATA WRAPPER far; CREATE SERVER far FOREIGN DATA WRAPPER far; CREATE FOREIGN TABLE away () SERVER far';

/** These blockers can appear on whichever cluster is the publisher. */
const blockerCases: readonly BlockerCase[] = [
  {
    code: 'PG_FOREIGN_TABLES',
    make: foreignTable,
    undo: 'DROP FOREIGN DATA WRAPPER far CASCADE',
    told: 'public.away',
    remedy: "SET rollgate.migration = 'on'",
  },
  {
    code: 'PG_NOT_CARRIED',
    make: 'CREATE TABLE late (id int PRIMARY KEY)',
    undo: 'DROP TABLE late',
    told: '"public"."late"',
    remedy: 'start the upgrade again',
  },
  {
    code: 'PG_NO_REPLICA_IDENTITY',
    make: 'ALTER TABLE notes REPLICA IDENTITY NOTHING',
    undo: 'ALTER TABLE notes REPLICA IDENTITY DEFAULT',
    told: 'public.notes',
    remedy: 'ALTER TABLE public.notes',
  },
  {
    code: 'PG_REPLICA_TRIGGERS',
    make: "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'\nCREATE TRIGGER twice BEFORE INSERT ON notes FOR EACH ROW EXECUTE FUNCTION f()\nALTER TABLE notes ENABLE ALWAYS TRIGGER twice",
    undo: 'DROP FUNCTION f() CASCADE',
    told: 'twice on public.notes (ALWAYS)',
    remedy: 'ENABLE TRIGGER twice;',
  },
  {
    code: 'PG_SUBSCRIBER',
    make: "CREATE SUBSCRIPTION intake CONNECTION 'host=nowhere' PUBLICATION p WITH (connect = false)",
    undo: 'ALTER SUBSCRIPTION intake SET (slot_name = NONE)\nDROP SUBSCRIPTION intake',
    told: 'intake in database postgres',
    remedy: 'subscriptions',
  },
  {
    code: 'PG_CHANGING_CHECKS',
    make: 'ALTER TABLE notes ADD CONSTRAINT timely CHECK (now() IS NOT NULL)',
    undo: 'ALTER TABLE notes DROP CONSTRAINT timely',
    told: 'timely on public.notes',
    remedy: 'ALTER TABLE public.notes DROP CONSTRAINT timely;',
    acceptAs: 'changing-checks',
  },
  {
    code: 'PG_EVENT_TRIGGERS',
    make: "CREATE FUNCTION watch() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END'\nCREATE EVENT TRIGGER watching ON ddl_command_end EXECUTE FUNCTION watch()",
    undo: 'DROP EVENT TRIGGER watching\nDROP FUNCTION watch()',
    told: 'watching',
    remedy: 'ALTER EVENT TRIGGER watching DISABLE;',
    acceptAs: 'event-triggers',
  },
];

describe('R-MIG-4: blockers that appear during a migration are detected before the cutover', () => {
  it.each(['forward', 'back'] as const)(
    "ignores rollgate's streams, bookkeeping, roles and DDL guard: %s",
    async (direction) => {
      expect(await findBlockers(direction)).toEqual([]);
    },
  );

  it('detects a new superuser on the target', async () => {
    await runUnguarded('destination', 'CREATE ROLE risen SUPERUSER');
    expect(await findBlockers('forward')).toMatchObject([
      { code: 'PG_NEW_SUPERUSERS', node: nodes.destination },
    ]);
    await runUnguarded('destination', 'DROP ROLE risen');
  });

  it.each((['source', 'destination'] as const).flatMap((side) => blockerCases.map((o) => ({ side, ...o }))))(
    '$code on the $side',
    async ({ side, code, make, undo, told, remedy, acceptAs }) => {
      const direction = side === 'source' ? 'forward' : 'back';
      await runUnguarded(side, make);
      try {
        const found = await findBlockers(direction);
        expect(found).toMatchObject([{ code, node: nodes[side] }]);
        expect(found[0]?.acceptAs).toBe(acceptAs);
        expect(found[0]?.message).toContain(`(${nodes[side]})`);
        expect(found[0]?.message).toContain(told);
        expect(found[0]?.remedy).toContain(remedy);
      } finally {
        await runUnguarded(side, undo);
      }
      expect(await findBlockers(direction)).toEqual([]);
    },
  );

  it('PG_PREPARED_TRANSACTIONS: detects a pending prepared transaction', async () => {
    await runUnguarded('source', "BEGIN\nINSERT INTO notes VALUES (99)\nPREPARE TRANSACTION 'half done'");
    const found = await findBlockers('forward');
    await two.sql('source', "ROLLBACK PREPARED 'half done'");
    expect(found).toMatchObject([{ code: 'PG_PREPARED_TRANSACTIONS', node: 'pg-1' }]);
    expect(found[0]?.message).toContain("'half done'");
    expect(found[0]?.remedy).toContain("ROLLBACK PREPARED 'half done';");
    expect(await findBlockers('forward')).toEqual([]);
  });

  it('PG_NOT_CARRIED: detects an unreplicated table created on both clusters', async () => {
    const compare = createCompareDefinitions(two.sessions);
    const before = await compare(two.pair, two.ctx);
    for (const side of ['source', 'destination'] as const) {
      await runUnguarded(side, 'CREATE TABLE late (id int PRIMARY KEY)');
    }
    await two.sql('source', 'INSERT INTO late VALUES (1)');
    expect(await compare(two.pair, two.ctx)).toEqual(before);
    expect(await findBlockers('forward')).toMatchObject([{ code: 'PG_NOT_CARRIED' }]);
    // Adding the table to the publication is not enough, because the subscription still ignores it.
    await runUnguarded('source', 'ALTER PUBLICATION rollgate_forward ADD TABLE late');
    expect(await findBlockers('forward')).toMatchObject([{ code: 'PG_NOT_CARRIED' }]);
    for (const side of ['source', 'destination'] as const) await runUnguarded(side, 'DROP TABLE late');
    expect(await findBlockers('forward')).toEqual([]);
  });

  it('PG_OTHER_DATABASES: detects a new database that has tables', async () => {
    await two.sql('source', 'CREATE DATABASE crm');
    const client = new Client(two.sample.source.connection('pg-1', 'crm'));
    await client.connect();
    await client.query('CREATE TABLE t (id int)');
    await client.end();
    const found = await findBlockers('forward');
    await two.sql('source', 'DROP DATABASE crm WITH (FORCE)');
    expect(found).toMatchObject([{ code: 'PG_OTHER_DATABASES', acceptAs: 'other-databases' }]);
  });

  it('PG_SETTINGS_DIFFER: detects a change of any setting that is not known to be harmless', async () => {
    const change = (action: string) =>
      two
        .sql('destination', `ALTER SYSTEM ${action}`)
        .then(() => two.sql('destination', 'SELECT pg_reload_conf()'));
    await change('SET autovacuum = off');
    await expect
      .poll(() => findBlockers('forward'), { timeout: 60_000 })
      .toMatchObject([{ code: 'PG_SETTINGS_DIFFER' }]);
    await change('RESET autovacuum');
  });

  it('PG_SETTINGS_DIFFER, PG_HOST_RULES: detects target changes that affect clients', async () => {
    await two.sql('destination', 'ALTER SYSTEM SET statement_timeout = 5000');
    const file = Object.values((await two.sql('destination', 'SHOW hba_file'))[0] ?? {}).join('');
    const rules = await readFile(file, 'utf8');
    // Entries for rollgate and for replication do not affect clients.
    await writeFile(
      file,
      `${rules}host all app 10.1.2.0/24 reject\nhost all rollgate,/^rollgate_copy_ 10.1.2.0/24 scram-sha-256\nhost replication all 10.1.2.0/24 scram-sha-256\n`,
    );
    await two.sql('destination', 'SELECT pg_reload_conf()');
    const found = await findBlockers('forward');
    await writeFile(file, rules);
    await two.sql('destination', 'ALTER SYSTEM RESET statement_timeout');
    await two.sql('destination', 'SELECT pg_reload_conf()');
    expect(found).toMatchObject([
      { code: 'PG_SETTINGS_DIFFER', node: 'new-1', acceptAs: 'server-settings' },
      { code: 'PG_HOST_RULES', node: 'new-1', acceptAs: 'host-rules' },
    ]);
    expect(found[0]?.message).toContain("statement_timeout '5s' instead of '0'");
    expect(found[1]?.message).toMatch(
      /only the target has host all app 10\.1\.2\.0 255\.255\.255\.0 reject$/,
    );
    expect(await findBlockers('forward')).toEqual([]);
  });

  it.each([
    ['source', 'PG_SYNCHRONOUS_STANDBYS', '*'],
    ['destination', 'PG_SYNCHRONOUS_RULE', 'ANY 1 (a, b)'],
  ] as const)('detects a new synchronous_standby_names on the %s: %s', async (side, code, rule) => {
    // The migration's subscription matches `*`, so commits do not block under that rule.
    await two.sql(side, `ALTER SYSTEM SET synchronous_standby_names = '${rule}'`);
    await two.sql(side, 'SELECT pg_reload_conf()');
    const codes = async (): Promise<string[]> => (await findBlockers('forward')).map((o) => o.code);
    await until(`${code} is seen`, async () => (await codes()).length > 0, 10_000);
    expect(await codes()).toEqual([code]);
    // While the named rule is active, commits wait for standbys that do not exist.
    await two.sql(side, 'ALTER SYSTEM RESET synchronous_standby_names');
    await two.sql(side, 'SELECT pg_reload_conf()');
    await until('it is gone', async () => (await codes()).length === 0, 10_000);
  });

  it('still detects blockers on the target after reverse replication has stopped', async () => {
    await two.stream.stopStream(two.pair, 'back', two.ctx);
    expect(await findBlockers('back')).toEqual([]);
    await two.sql('destination', `SET rollgate.migration = on; ${foreignTable}`);
    expect((await findBlockers('back')).map((o) => o.code)).toEqual(['PG_FOREIGN_TABLES']);
  });
});
