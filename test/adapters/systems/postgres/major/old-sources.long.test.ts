import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Cut, Obstacle, Side } from '../../../../../core/index.js';
import { majorOfSample } from '../../../../../lab/postgres/binaries.js';
import {
  createCompareDefinitions,
  findNonUtf8Objects,
} from '../../../../../adapters/systems/postgres/major/definitions/definitions.js';
import { holdSnapshot } from '../../../../../adapters/systems/postgres/major/held-snapshot.js';
import { createInspect } from '../../../../../adapters/systems/postgres/major/inspect.js';
import { createRecheck } from '../../../../../adapters/systems/postgres/major/obstacles/recheck.js';
import { rangeScanSql } from '../../../../../adapters/systems/postgres/major/pages.js';
import { createLocate } from '../../../../../adapters/systems/postgres/major/validation/locate.js';
import { createHashRange } from '../../../../../adapters/systems/postgres/major/validation/row-hash.js';
import { bypassDdlGuard } from '../../../../../adapters/systems/postgres/server/objects.js';
import { locatePrimary } from '../../../../../adapters/systems/postgres/server/primary.js';
import { type CopyingPair, createCopyingPair, rangesOf } from './copying-pair.js';
import { makeTablespace, respelledSchema, richSchemaOf } from './rich-schema.js';

const roles = `
  SET password_encryption = md5; CREATE ROLE elder LOGIN PASSWORD 'old' VALID UNTIL '2099-01-01 00:00:00.5+00';
  CREATE ROLE aloof NOINHERIT IN ROLE elder; CREATE ROLE head; GRANT elder TO head WITH ADMIN OPTION;
  CREATE ROLE helper; SET ROLE head; GRANT elder TO helper; RESET ROLE; GRANT pg_monitor TO helper`;

/** Creates pages full of zero-column rows, rows updated within their page, and gaps left by deletes. */
const rows = `
  CREATE TABLE public.tiny (); INSERT INTO public.tiny SELECT FROM generate_series(1, 3000);
  CREATE TABLE public.kinds (id int PRIMARY KEY, n numeric, f float8, at timestamptz, span interval, doc jsonb, path jsonpath,
    list text[], words tsvector, x xml, during tstzrange, state public.mood, tags public.hstore, t text) WITH (fillfactor = 60);
  ALTER TABLE public.kinds OWNER TO app;
  INSERT INTO public.kinds SELECT i, i / 7.0, i / 3.0, '2020-01-01'::date + i, i * interval '1 mon 1 s', jsonb_build_object('a', i / 2.0),
    '$.a ? (@ > 1)', ARRAY['ä', NULL], 'a:1A b', '<a/>', '[2020-01-01,)', 'fine', 'a=>1', 'first' FROM generate_series(1, 1000) i;
  UPDATE public.kinds SET t = 'moved' WHERE id % 3 = 0; DELETE FROM public.kinds WHERE id % 11 = 0`;

describe.each(['13.23', '14.23', '15.18'] as const)('R-MIG-4: a PostgreSQL %s source', (version) => {
  const major = majorOfSample(version);
  let real: CopyingPair;
  const run = (side: Side, statements: string) =>
    real.withClient(side, (client) => client.query(`BEGIN; ${bypassDdlGuard}; ${statements}; COMMIT`));
  const obstacles = async (): Promise<readonly Obstacle[]> =>
    (await createInspect(real.sessions)(real.pair, real.ctx)).obstacles;
  /** Returns the blockers reported while the change `make` is in place on the source. */
  const blockersWith = async (make: string, undo: string): Promise<readonly Obstacle[]> => {
    await run('source', make);
    try {
      return await obstacles();
    } finally {
      await run('source', undo);
    }
  };
  const compare = () => createCompareDefinitions(real.sessions)(real.pair, real.ctx);

  beforeAll(async () => {
    real = await createCopyingPair({ version });
    for (const side of ['source', 'destination'] as const) await real.withClient(side, makeTablespace);
  });
  afterAll(() => real.sample.destroy());

  it('has no blockers, even with an identical role on both clusters', async () => {
    const role = "CREATE ROLE alike VALID UNTIL '2099-01-01'";
    await run('destination', role);
    expect(await blockersWith(role, 'DROP ROLE alike')).toEqual([]);
    await run('destination', 'DROP ROLE alike');
  });

  it("PG_APPLY_AS_SUPERUSER: reports only tables that would run an unprivileged role's code", async () => {
    const found = await blockersWith(
      `CREATE ROLE lesser; CREATE SCHEMA s AUTHORIZATION lesser; SET ROLE lesser;
       CREATE FUNCTION s.f(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1; END';
       CREATE TABLE s.computed (id int PRIMARY KEY, n int GENERATED ALWAYS AS (s.f(id)) STORED);
       CREATE TABLE s.indexed (id int PRIMARY KEY); CREATE INDEX ON s.indexed (s.f(id));
       CREATE TABLE s.asking (id int PRIMARY KEY); ALTER TABLE s.asking ADD CHECK (query_to_xml('SELECT', true, true, '') IS NOT NULL) NOT VALID;
       CREATE TABLE s.harmless (id int PRIMARY KEY DEFAULT s.f(1) CHECK (id > 0), t text); CREATE INDEX ON s.harmless (lower(t))`,
      'DROP OWNED BY lesser CASCADE; DROP ROLE lesser',
    );
    expect(found).toMatchObject([{ code: 'PG_APPLY_AS_SUPERUSER', acceptAs: 'apply-as-superuser' }]);
    expect(found[0]?.message).toMatch(
      /: s.asking \(query_to_xml\(text,boolean,boolean,text\)\), s.computed \(s.f\(integer\)\), s.indexed \(s.f\(integer\)\)$/,
    );
  });

  it("PG_CODE_OF_OTHERS: a generated column of a superuser's table", async () => {
    const found = await blockersWith(
      `CREATE ROLE lesser; CREATE FUNCTION public.f(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1; END';
       ALTER FUNCTION public.f OWNER TO lesser;
       CREATE TABLE public.computed (id int PRIMARY KEY, n int GENERATED ALWAYS AS (public.f(id)) STORED)`,
      'DROP TABLE public.computed; DROP OWNED BY lesser; DROP ROLE lesser',
    );
    expect(found.map((o) => o.code)).toEqual(['PG_CODE_OF_OTHERS']);
  });

  it('PG_FULL_IDENTITY_SCANS: reports only large tables', async () => {
    const found = await blockersWith(
      `CREATE TABLE public.large WITH (fillfactor = 10) AS SELECT repeat('x', 500) AS t FROM generate_series(1, 1100);
       CREATE TABLE public.small (t text);
       ALTER TABLE public.large REPLICA IDENTITY FULL; ALTER TABLE public.small REPLICA IDENTITY FULL`,
      'DROP TABLE public.large, public.small',
    );
    expect(found).toMatchObject([{ code: 'PG_FULL_IDENTITY_SCANS', acceptAs: 'full-identity-scans' }]);
    expect(found[0]?.message).toMatch(/: public\.large \(8800 kB\)$/);
  });

  it('completes every check on a schema with all kinds of object', async () => {
    await run('source', [richSchemaOf(major), respelledSchema(major), roles, rows].join(';\n'));
    const again = await createRecheck(real.sessions)(real.pair, 'forward', real.ctx);
    expect([...(await obstacles()), ...again].filter((o) => o.code === 'PG_UNKNOWN')).toEqual([]);
    expect(await real.withClient('source', findNonUtf8Objects)).toEqual([]);
  });

  it('is copied with an equal schema', async () => {
    const { pair, ctx, steps } = real;
    // A preflight check rejects user publications.
    await run('source', 'DROP PUBLICATION mine');
    await steps.prepare(pair, ctx);
    const cut = await steps.exportAt(pair, ctx);
    await steps.createSchema(pair, ctx);
    expect(await real.copyAll(cut)).toBe(3000 + 910);
    await steps.finishSchema(pair, ctx);
    // Simulate an attribute option of PostgreSQL 15.20, which conda-forge does not offer.
    await run(
      'source',
      "UPDATE pg_attribute SET attoptions = '{pg_attver=24463776}' WHERE attrelid = 'public.parent'::regclass AND attnum = 1",
    );
    expect(await compare()).toEqual([]);
  });

  const unlike = (what: string) => `${what}: differs between source and target`;
  it.each([
    [
      'CREATE OR REPLACE VIEW public.one_table AS SELECT id, json, "system_user" FROM public.words WHERE id > 2',
      'CREATE OR REPLACE VIEW public.one_table AS SELECT id, json, "system_user" FROM public.words WHERE id > 1',
      unlike('view public.one_table, definition'),
    ],
    [
      "ALTER POLICY listed ON public.words USING (state IN ('a', 'c'))",
      "ALTER POLICY listed ON public.words USING (state IN ('a', 'b'))",
      expect.stringMatching(/^table public.words, policy listed, using: /) as string,
    ],
    [
      'ALTER TABLE public.words ALTER json SET COMPRESSION pglz',
      'ALTER TABLE public.words ALTER json SET COMPRESSION default',
      'table public.words, column json, compression:  on source, pglz on target',
    ],
    [
      'GRANT elder TO aloof WITH INHERIT TRUE',
      'GRANT elder TO aloof WITH INHERIT FALSE',
      'role aloof, member of elder, inherit: no on source, yes on target',
    ],
    [
      'GRANT SET ON PARAMETER jit TO elder',
      'REVOKE SET ON PARAMETER jit FROM elder',
      'parameter jit: only on target',
    ],
    [
      'REVOKE ALL ON SCHEMA public FROM PUBLIC',
      `GRANT ${major < 15 ? 'ALL' : 'USAGE'} ON SCHEMA public TO PUBLIC`,
      `schema public, privileges of PUBLIC: ${major < 15 ? 'CREATE, ' : ''}USAGE on source, none on target`,
    ],
  ])('differs after %s', async (change, undo, line) => {
    await run('destination', change);
    try {
      expect(await compare()).toEqual([line]);
    } finally {
      await run('destination', undo);
    }
  });

  it('has the same row hashes as the target, and a differing row is located', async () => {
    const { pair, ctx, sessions } = real;
    const hold = async (side: Side) => ({
      id: await holdSnapshot(await locatePrimary(sessions, pair[side]), 'old', ctx),
    });
    await run('destination', "UPDATE public.kinds SET t = 'other' WHERE id = 500");
    const cut = {
      snapshots: { source: await hold('source'), destination: await hold('destination') },
    } as Cut;
    const sums = async (side: Side): Promise<Record<string, bigint>> => {
      const found: Record<string, bigint> = {};
      for (const range of rangesOf(await real.tables(), 8)) {
        const { rows, sum } = await createHashRange({ sessions })(pair, cut, side, range, ctx);
        found[range.table] = (found[range.table] ?? 0n) + BigInt(sum) + BigInt(rows);
      }
      return found;
    };
    const [here, there] = [await sums('source'), await sums('destination')];
    expect(Object.keys(here).filter((table) => here[table] !== there[table])).toEqual(['"public"."kinds"']);
    expect(
      await createLocate({ sessions })(pair, cut, '"public"."kinds"', { limit: 5, values: true }, ctx),
    ).toMatchObject([
      {
        kind: 'differs',
        key: { id: '500' },
        columns: [{ name: 't', source: 'first', destination: 'other' }],
      },
    ]);
  });

  it('reads a page range without a full table scan', () =>
    real.withClient('source', async (client) => {
      await client.query('CREATE TEMP TABLE long WITH (fillfactor = 10) AS SELECT generate_series(1, 9000)');
      const range = await rangeScanSql(client, { table: 'long', from: 2, below: 4 });
      expect(JSON.stringify((await client.query(`EXPLAIN SELECT FROM ${range}`)).rows)).toMatch(
        /Tid (Range )?Scan/,
      );
    }));
});
