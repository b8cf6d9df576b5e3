import { Client } from 'pg';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { createSampleCluster } from '../../../../../lab/postgres/cluster.js';
import { type SampleCluster, sampleContext } from '../../../../../lab/postgres/sample-cluster.js';
import { removeDdlGuard, setDdlGuard } from '../../../../../adapters/systems/postgres/major/ddl-guard.js';
import { bypassDdlGuard } from '../../../../../adapters/systems/postgres/server/objects.js';
import { createSessions } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';

const ctx = { ...sampleContext, runId: "run-7'of-shop" };

describe.each(['17.10', '18.4'] as const)(
  'R-MIG-4: the DDL guard without a journal on PostgreSQL %s',
  (version) => {
    let sample: SampleCluster;
    let client: Client;
    const sessions = createSessions(createSecretResolver());

    beforeAll(async () => {
      sample = await createSampleCluster({ nodes: 1, version, synchronous: null, artifacts: [version] });
      client = new Client(sample.connection('pg-1'));
      await client.connect();
      await client.query(`CREATE ROLE app; GRANT CREATE ON SCHEMA public TO app; CREATE TABLE kept (id int PRIMARY KEY, note text);
      CREATE INDEX kept_note ON kept (note); CREATE SEQUENCE kept_numbers; CREATE VIEW kept_view AS SELECT id FROM kept;
      CREATE FUNCTION kept_function() RETURNS int LANGUAGE sql RETURN 1; INSERT INTO kept VALUES (1, 'a');
      CREATE TABLE parted (key int) PARTITION BY LIST (key); CREATE TABLE "a part" PARTITION OF parted DEFAULT`);
    });
    afterAll(async () => {
      await client.end();
      await sample.destroy();
    });
    beforeEach(() => setDdlGuard(sessions, sample.cluster, ctx));

    const refused = new RegExp(`^.+ is not allowed .*\\(rollgate run ${ctx.runId}\\)`);

    it.each([
      'CREATE TABLE t (id int)',
      'CREATE TABLE t AS SELECT 1 AS a',
      'SELECT 1 AS a INTO t',
      'CREATE UNLOGGED TABLE t (id int)',
      'ALTER TABLE kept ADD extra int',
      'ALTER TABLE kept RENAME TO other',
      'ALTER TABLE kept ALTER note TYPE varchar',
      'DROP TABLE kept CASCADE',
      'CREATE INDEX ON kept (note)',
      'CREATE INDEX CONCURRENTLY late ON kept (note)',
      'DROP INDEX kept_note',
      'DROP INDEX CONCURRENTLY kept_note',
      'ALTER INDEX kept_note RENAME TO other',
      'CREATE SEQUENCE s',
      'ALTER SEQUENCE kept_numbers INCREMENT 3',
      'DROP SEQUENCE kept_numbers',
      'CREATE VIEW v AS SELECT 1',
      'DROP VIEW kept_view',
      'CREATE MATERIALIZED VIEW m AS SELECT 1',
      'CREATE FUNCTION f() RETURNS int LANGUAGE sql RETURN 1',
      'DROP FUNCTION kept_function()',
      'CREATE SCHEMA s',
      'CREATE TYPE e AS ENUM ()',
      'CREATE EXTENSION hstore',
      'CREATE PUBLICATION p FOR ALL TABLES',
      'CREATE STATISTICS ON id, note FROM kept',
      'GRANT SELECT ON kept TO app',
      'ALTER TABLE kept ALTER note TYPE text USING upper(note)',
      'CREATE OR REPLACE FUNCTION kept_function() RETURNS int LANGUAGE sql RETURN 2',
      'CREATE OR REPLACE VIEW kept_view AS SELECT id FROM kept WHERE id > 0',
      'CREATE INDEX CONCURRENTLY IF NOT EXISTS late ON kept (note)',
      'DROP INDEX CONCURRENTLY IF EXISTS kept_note',
      'ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO app',
      "COMMENT ON TABLE kept IS 'x'",
      "COMMENT ON SCHEMA public IS 'x'",
      'GRANT EXECUTE ON FUNCTION kept_function() TO app',
      'DROP OWNED BY app',
      'SET session_replication_role = replica; CREATE TABLE t (id int)',
      `DO $$ BEGIN EXECUTE 'CREATE TABLE t (id int)'; END $$`,
      "SET rollgate.migration = 'on'; SET SESSION AUTHORIZATION app; CREATE TABLE t (id int)",
      "SET application_name = 'rollgate'; CREATE TABLE t (id int)",
      '; /* a /* b */ */ CREATE -- c\nUNIQUE INDEX/**/concurrently late ON kept (note)',
      'ALTER TABLE parted DETACH PARTITION "a part" CONCURRENTLY',
      `ALTER TABLE ONLY (U&"!0070arted" UESCAPE '!') /* it's */ DETACH PARTITION public."a part"CONCURRENTLY -- now`,
      'CREATE TEMP TABLE t (id int); GRANT SELECT ON t, kept TO app',
      'DO $$ BEGIN CREATE TEMP TABLE t (id int); BEGIN GRANT SELECT (note) ON kept TO app; EXCEPTION WHEN division_by_zero THEN END; END $$',
      'CREATE TEMP TABLE t (id int); GRANT SELECT ON ALL TABLES IN SCHEMA public TO app',
      'CREATE TEMP TABLE t (id int); GRANT USAGE ON SCHEMA public TO app',
      'CREATE TEMP TABLE t (id int); DROP TABLE t, kept CASCADE',
      "CREATE TYPE pg_temp.e AS ENUM ('a'); ALTER TABLE kept ADD extra pg_temp.e",
      'CREATE TYPE pg_temp.r AS RANGE (SUBTYPE = int, MULTIRANGE_TYPE_NAME = public.m)',
      "CREATE FUNCTION pg_temp.f(cstring) RETURNS public.shell LANGUAGE internal AS 'int4in'",
    ])('rejects %s', async (statement) => {
      for (const first of ['DISCARD TEMP', 'CREATE TEMP TABLE mine (id int)']) {
        await client.query(first);
        const before = await catalog();
        await expect(client.query(statement)).rejects.toMatchObject({
          message: expect.stringMatching(refused) as unknown,
          hint: expect.stringContaining('TRUNCATE') as unknown,
          code: '55000',
        });
        await client.query('RESET SESSION AUTHORIZATION; RESET ALL');
        expect(await catalog()).toEqual(before);
      }
      await client.query('DISCARD ALL');
    });

    it.each([
      'CREATE SCHEMA IF NOT EXISTS public; CREATE EXTENSION IF NOT EXISTS plpgsql; CREATE SEQUENCE IF NOT EXISTS kept_numbers',
      'CREATE TABLE IF NOT EXISTS kept (id serial PRIMARY KEY); CREATE INDEX IF NOT EXISTS kept_note ON kept (note)',
      'ALTER TABLE kept ADD IF NOT EXISTS note text, ALTER id SET NOT NULL, DROP CONSTRAINT IF EXISTS gone',
      'CREATE OR REPLACE FUNCTION kept_function() RETURNS int LANGUAGE sql RETURN 1',
      'CREATE OR REPLACE VIEW kept_view AS SELECT id FROM kept; GRANT CREATE ON SCHEMA public TO app',
      'DROP TABLE IF EXISTS gone; DROP TRIGGER IF EXISTS gone ON kept; ALTER EXTENSION plpgsql UPDATE',
      'CREATE INDEX CONCURRENTLY IF NOT EXISTS kept_note ON public."kept" (note)',
      'DROP INDEX CONCURRENTLY IF EXISTS gone',
      'ALTER TABLE kept ALTER COLUMN id SET NOT NULL',
      'ALTER TABLE kept SET TABLESPACE pg_default',
      'DO $$ BEGIN CREATE TEMP TABLE kept (); ALTER TABLE kept ADD extra int; END $$',
      'TRUNCATE kept',
      'REINDEX TABLE kept',
      'REINDEX INDEX CONCURRENTLY kept_note',
      'ANALYZE kept',
      'VACUUM kept',
      "SELECT nextval('kept_numbers')",
      'CREATE TEMP TABLE t (id serial PRIMARY KEY, n int DEFAULT 5 CHECK (n > 0)); CREATE INDEX ON t (n); INSERT INTO t DEFAULT VALUES; DROP TABLE t',
      'CREATE TEMP TABLE t AS SELECT * FROM kept; SELECT * INTO TEMP u FROM kept; DROP TABLE t, u',
      'BEGIN; CREATE TEMP TABLE t (id int) ON COMMIT DROP; CREATE TEMP VIEW v AS SELECT * FROM t; CREATE TEMP SEQUENCE s; COMMIT',
      'DISCARD TEMP',
      `CREATE TEMP TABLE t (id int, s text); ALTER TABLE t ADD PRIMARY KEY (id), ADD n int DEFAULT 1; ALTER TABLE t ALTER n DROP DEFAULT;
     ALTER TABLE t DROP n; ALTER TABLE t RENAME s TO u; COMMENT ON TABLE t IS 'x'; COMMENT ON COLUMN t.u IS 'x'; DROP TABLE t`,
      'CREATE TEMP TABLE t (id int); GRANT SELECT ON t TO app; GRANT SELECT (id) ON t TO app; REVOKE ALL ON t FROM app',
      'CREATE TEMP TABLE t () INHERITS (kept); ALTER TABLE t NO INHERIT kept',
      'CREATE TEMP VIEW v AS SELECT * FROM kept; ALTER VIEW v RENAME TO w; DROP VIEW w',
      'CREATE FUNCTION pg_temp.f() RETURNS int LANGUAGE sql RETURN 1; DROP FUNCTION pg_temp.f()',
      "CREATE TYPE pg_temp.e AS ENUM ('a'); CREATE TYPE pg_temp.c AS (a int); DROP TYPE pg_temp.e, pg_temp.c",
      'CREATE TYPE pg_temp.r AS RANGE (SUBTYPE = int); DROP TYPE pg_temp.r',
      'CREATE SEQUENCE pg_temp.s; ALTER SEQUENCE pg_temp.s INCREMENT 3; DROP SEQUENCE pg_temp.s',
      'SET SESSION AUTHORIZATION app; CREATE TEMP TABLE t (id int); ALTER TABLE t ADD n int; GRANT SELECT ON t TO PUBLIC; DROP TABLE t',
      "CREATE TEMP TABLE t AS SELECT 'runs concurrently' AS s",
    ])('allows %s', async (statement) => {
      const before = await catalog();
      await client.query(statement);
      await client.query('DISCARD ALL');
      expect(await catalog()).toEqual(before);
    });

    async function lockTable(): Promise<void> {
      const writer = new Client(sample.connection('pg-1'));
      await writer.connect();
      onTestFinished(() => writer.end());
      await writer.query('BEGIN; LOCK TABLE kept IN ROW EXCLUSIVE MODE');
    }

    it('rejects evident changes without waiting for locks', async () => {
      await lockTable();
      for (const statement of [
        'ALTER TABLE kept ADD extra int',
        '-- a\nalter table if exists only "public"."kept" /* b */ add column if not exists "Note" int; SELECT',
        'ALTER TABLE kept ADD CHECK(id > 0)',
        'ALTER TABLE public.kept ADD CONSTRAINT positive CHECK (id > 0)',
        'DO $$ BEGIN ALTER TABLE kept ALTER COLUMN note SET NOT NULL; END $$',
        'CREATE INDEX ON kept (note)',
        'CREATE UNIQUE INDEX IF NOT EXISTS late ON ONLY public.kept(note)',
      ]) {
        await expect(client.query(statement), statement).rejects.toMatchObject({ code: '55000' });
      }
    });

    it('limits the lock wait of other commands, and leaves lock_timeout as it was', async () => {
      for (const timeout of ['0', '1min']) {
        await client.query(
          `BEGIN; SET LOCAL lock_timeout = '${timeout}'; ALTER TABLE kept DROP IF EXISTS gone`,
        );
        const { rows } = await client.query('SHOW lock_timeout');
        await client.query('COMMIT');
        expect(rows).toEqual([{ lock_timeout: timeout }]);
      }
      await lockTable();
      await expect(
        client.query("SET LOCAL statement_timeout = '1min'; ALTER TABLE kept DROP note"),
      ).rejects.toMatchObject({ code: '55P03' });
    });

    it.each([
      ['ALTER TABLE kept ADD COLUMN note text', '42701'],
      ['ALTER TABLE kept ADD CONSTRAINT kept_pkey CHECK (true)', '42710'],
      ['ALTER TABLE kept ADD PRIMARY KEY (id)', '42P16'],
      ['CREATE INDEX kept_note ON kept (note)', '42P07'],
    ])('keeps the error that a migration tool expects from %s', async (statement, code) => {
      await expect(client.query(statement)).rejects.toMatchObject({ code });
    });

    it('ignores CONCURRENTLY in a string, comment or identifier', async () => {
      await client.query('CREATE TEMP TABLE t (id int, "CONCURRENTLY" text) PARTITION BY LIST (id)');
      await client.query('CREATE TEMP TABLE t_concurrently PARTITION OF t DEFAULT');
      for (const statement of [
        '/* CREATE INDEX CONCURRENTLY i */ CREATE INDEX concurrently_made ON t ("CONCURRENTLY")',
        `CREATE INDEX "CONCURRENTLY" ON t (id) -- CONCURRENTLY`,
        'DROP INDEX "CONCURRENTLY"',
        "ALTER TABLE t ADD s text DEFAULT 'DETACH PARTITION p CONCURRENTLY' -- DETACH PARTITION p CONCURRENTLY",
        'ALTER TABLE t DETACH PARTITION t_concurrently',
      ]) {
        await expect(client.query(statement), statement).resolves.toHaveProperty('command');
      }
      await client.query('DISCARD ALL');
    });

    it('lets the server drop a temporary table when its session disconnects', async () => {
      const other = new Client(sample.connection('pg-1'));
      await other.connect();
      await other.query('CREATE TEMP TABLE abandoned (id serial PRIMARY KEY)');
      const countTables = async (): Promise<number | null> =>
        (await client.query("SELECT FROM pg_class WHERE relname = 'abandoned'")).rowCount;
      expect(await countTables()).toBe(1);
      await other.end();
      await expect.poll(countTables, { timeout: 10_000 }).toBe(0);
    });

    it('rejects a drop that would cascade from a temporary object to a permanent one', async () => {
      await client.query(`CREATE TEMP TABLE t (id int); BEGIN; ${bypassDdlGuard};
      CREATE FUNCTION public.of_t(t) RETURNS int LANGUAGE sql RETURN 1; COMMIT`);
      await expect(client.query('DROP TABLE t CASCADE')).rejects.toThrow(refused);
      await client.query(`BEGIN; ${bypassDdlGuard}; DROP FUNCTION public.of_t(t); COMMIT`);
      await client.query('DROP TABLE t');
    });

    it("allows DDL in rollgate's sessions", async () => {
      await client.query(`BEGIN; ${bypassDdlGuard}; CREATE TABLE ours (id int); DROP TABLE ours; COMMIT`);
      const ours = new Client({ ...sample.connection('pg-1'), options: '-c rollgate.migration=on' });
      await ours.connect();
      await ours.query('CREATE TABLE ours (id int); DROP TABLE ours');
      await ours.end();
      await expect(client.query('CREATE TABLE theirs (id int)')).rejects.toThrow(refused);
    });

    it('can be installed repeatedly, concurrently, for another run and after partial removal', async () => {
      await Promise.all([
        setDdlGuard(sessions, sample.cluster, ctx),
        setDdlGuard(sessions, sample.cluster, ctx),
      ]);
      await setDdlGuard(sessions, sample.cluster, { ...ctx, runId: 'another' });
      await expect(client.query('CREATE TABLE t (id int)')).rejects.toThrow('run another)');
      await client.query('DROP EVENT TRIGGER rollgate_ddl_guard_end');
      await client.query('CREATE TABLE t (id int)');
      await setDdlGuard(sessions, sample.cluster, { ...ctx, runId: 'another' });
      await expect(client.query('DROP TABLE t')).rejects.toThrow('run another)');
      await client.query('ALTER EVENT TRIGGER rollgate_ddl_guard DISABLE');
      await setDdlGuard(sessions, sample.cluster, { ...ctx, runId: 'another' });
      await expect(client.query("COMMENT ON TABLE t IS 'x'")).rejects.toThrow('run another)');
      await client.query(`BEGIN; ${bypassDdlGuard}; DROP TABLE t; COMMIT`);
    });

    it('allows DDL after its removal, which is idempotent', async () => {
      await removeDdlGuard(sessions, sample.cluster, ctx);
      await removeDdlGuard(sessions, sample.cluster, ctx);
      await client.query('CREATE TABLE t (id int); DROP TABLE t');
      expect((await client.query('SELECT FROM pg_event_trigger')).rowCount).toBe(0);
      expect(
        (
          await client.query(
            "SELECT FROM pg_proc WHERE prorettype = 'event_trigger'::regtype AND oid > 16384",
          )
        ).rowCount,
      ).toBe(0);
    });

    async function catalog(): Promise<unknown> {
      const { rows } = await client.query<object>(
        `SELECT (SELECT array_agg(format('%s %s %s %s', relname, relkind, relacl, relispartition) ORDER BY relname) FROM pg_class WHERE relpersistence <> 't' AND oid > 16384) AS relations,
              (SELECT count(*) FROM pg_index WHERE NOT indisvalid) AS invalid,
              (SELECT array_agg(attacl ORDER BY attrelid, attnum) FROM pg_attribute WHERE attacl IS NOT NULL) AS columns,
              (SELECT count(*) FROM pg_proc) AS routines, (SELECT count(*) FROM pg_type WHERE typtype <> 'c') AS types,
              (SELECT count(*) FROM pg_publication) AS publications, (SELECT count(*) FROM pg_description) AS comments,
              (SELECT count(*) FROM pg_default_acl) AS defaults, (SELECT count(*) FROM pg_namespace WHERE nspname !~ '^pg_') AS schemas`,
      );
      return rows[0];
    }
  },
);
