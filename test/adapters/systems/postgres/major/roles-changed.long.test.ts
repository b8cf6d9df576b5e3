import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Direction, receiverOf, senderOf } from '../../../../../core/index.js';
import { createCompareDefinitions } from '../../../../../adapters/systems/postgres/major/definitions/definitions.js';
import { createRecheck } from '../../../../../adapters/systems/postgres/major/obstacles/recheck.js';
import { type CopyingPair, createCopyingPair } from './copying-pair.js';
import { readLogins, createCutoverPair, type CutoverPair, validated } from './cutover/cutover-pair.js';

describe('R-MIG-4: roles and partitions follow the active cluster', () => {
  let two: CutoverPair;
  beforeAll(async () => {
    two = await createCutoverPair();
    for (const side of ['source', 'destination'] as const)
      await two.sql(side, 'CREATE TABLE log (day int, line text) PARTITION BY LIST (day)');
    await two.exported();
    await two.stream.startStream(two.pair, 'forward', { synchronous: false }, two.ctx);
  });
  afterAll(() => two.destroy());

  async function move(direction: Direction, reverse: Direction): Promise<void> {
    await two.change.startStream(two.pair, reverse, { synchronous: false }, two.ctx);
    const limits = { maxWritePauseMs: 15_000, timeoutMs: 20_000 };
    const fence = await two.change.fence(two.pair, direction, limits, two.ctx);
    await two.change.cutOver(two.pair, direction, fence, validated(direction), two.ctx);
    await two.stream.stopStream(two.pair, direction, two.ctx);
  }

  it('reports a new role on the source, and a role that can log in to the target too early', async () => {
    await two.sql('source', "CREATE ROLE late LOGIN PASSWORD 'late'");
    const differences = await createCompareDefinitions(two.sessions)(two.pair, two.ctx);
    expect(differences.filter((line) => line.includes('late'))).toEqual(['role late: only on source']);
    const codes = async (): Promise<string[]> =>
      (await createRecheck(two.sessions)(two.pair, 'forward', two.ctx)).map((o) => o.code);
    await two.sql('destination', 'CREATE ROLE late LOGIN');
    expect(await codes()).toEqual(['PG_DESTINATION_OPEN']);
    await two.sql('destination', 'ALTER ROLE late NOLOGIN');
    expect(await codes()).toEqual([]);
    const left = await two.change.compareDefinitions(two.pair, two.ctx);
    expect(left.filter((line) => line.includes('late'))).toEqual([]);
  });

  it('replicates a grant to a role that the target lacks, and copies its password with the audit', async () => {
    await two.sql(
      'source',
      "CREATE ROLE replicated PASSWORD 'a'; GRANT SELECT ON public.notes TO replicated",
    );
    const grantee =
      "SELECT rolpassword FROM pg_authid WHERE rolname = 'replicated' AND has_table_privilege(oid, 'public.notes', 'SELECT')";
    await expect.poll(() => two.sql('destination', grantee)).toEqual([{ rolpassword: null }]);
    await two.change.auditFence?.(two.pair, 'destination', two.ctx);
    expect(await two.sql('destination', grantee)).toEqual(await two.sql('source', grantee));
    await two.sql('source', 'DROP OWNED BY replicated; DROP ROLE replicated');
  });

  async function expectPartitionsReplicated(direction: Direction, day: number): Promise<void> {
    await two.sql(
      senderOf(direction),
      `CREATE TABLE log_${day} PARTITION OF log FOR VALUES IN (${day}); ALTER TABLE log_${day} OWNER TO owner;
       INSERT INTO log VALUES (${day}); UPDATE log SET line = 'updated'; DROP TABLE IF EXISTS log_${day - 1}`,
    );
    const rows = 'SELECT relname, relowner::regrole, line FROM log JOIN pg_class c ON c.oid = log.tableoid';
    await expect
      .poll(() => two.sql(receiverOf(direction), rows))
      .toEqual([{ relname: `log_${day}`, relowner: 'owner', line: 'updated' }]);
  }

  it('replicates a new partition without a key to the target', () =>
    expectPartitionsReplicated('forward', 1));

  it('LOGIN changes on the source apply to the target after the cutover', async () => {
    await two.sql('source', 'ALTER ROLE app NOLOGIN');
    await two.sql('source', 'ALTER ROLE locked LOGIN');
    await move('forward', 'back');
    expect(await readLogins(two, 'destination')).toEqual({
      app: false,
      locked: true,
      late: true,
      owner: true,
      root: true,
      'Odd Name': true,
    });
  });

  it('replicates new and dropped partitions to the source', () => expectPartitionsReplicated('back', 2));

  it('LOGIN changes on the target apply to the source after a failback', async () => {
    await two.sql('destination', 'ALTER ROLE owner NOLOGIN');
    await two.sql('destination', 'ALTER ROLE app LOGIN');
    await move('back', 'forward');
    expect(await readLogins(two, 'source')).toEqual({
      app: true,
      locked: true,
      late: true,
      owner: false,
      root: true,
      'Odd Name': true,
    });
  });
});

describe('R-MIG-4: a repeated export uses the current roles', () => {
  let copying: CopyingPair;
  beforeAll(async () => {
    copying = await createCopyingPair();
    await copying.sql('source', 'CREATE TABLE t (id int PRIMARY KEY)');
    await copying.sql('source', "CREATE ROLE app LOGIN PASSWORD 'old'");
  });
  afterAll(() => copying.sample.destroy());

  it('copies new passwords, settings and roles, and reports DDL that bypassed the guard', async () => {
    const { pair, ctx, steps, sessions, sql } = copying;
    const compare = createCompareDefinitions(sessions);
    await steps.prepare(pair, ctx);
    await steps.exportAt(pair, ctx);
    await steps.createSchema(pair, ctx);

    await sql('source', "ALTER ROLE app PASSWORD 'new'");
    await sql('source', "ALTER ROLE app SET work_mem = '9MB'");
    await sql('source', 'CREATE ROLE late LOGIN');
    await sql('source', "SET rollgate.migration = 'on'; ALTER TABLE t ADD note text");
    await sql('source', "INSERT INTO t VALUES (1, 'x')");
    const told = (await compare(pair, ctx)).map((line) => line.replace(/ \(.*/, ''));
    expect(told).toEqual(
      expect.arrayContaining([
        'role app, password: differs between source and target',
        'role app, settings: only on source',
        'role late: only on source',
        'table public.t, column note: only on source',
      ]),
    );
    await sql(
      'source',
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'rollgate hold export'",
    );

    const cut = await steps.exportAt(pair, ctx);
    await steps.createSchema(pair, ctx);
    await steps.createSchema(pair, ctx);
    expect(
      await sql('destination', "SELECT rolcanlogin AS open FROM pg_roles WHERE rolname = 'late'"),
    ).toEqual([{ open: false }]);
    await copying.copyAll(cut);
    await steps.finishSchema(pair, ctx);
    // The schema still comes from the first export, so the new column is the only difference.
    expect(await compare(pair, ctx)).toEqual(['table public.t, column note: only on source']);
  });
});
