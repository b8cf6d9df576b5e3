import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { nodeSpec } from '../../../../../core/index.js';
import { preparePostgres } from '../../../../../lab/postgres/binaries.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { createHostContext } from '../../../../../adapters/systems/postgres/clone/host-context.js';
import { queryPrimary } from '../../../../../adapters/systems/postgres/clone/members.js';
import type { Method } from '../../../../../adapters/systems/postgres/compatibility/changes.js';
import { checkCompatibility } from '../../../../../adapters/systems/postgres/compatibility/check.js';
import { inspectPrimary, runChecks } from '../../../../../adapters/systems/postgres/major/obstacles/check.js';
import { codeChecks } from '../../../../../adapters/systems/postgres/major/obstacles/code.js';
import { measureSchemas } from '../../../../../adapters/systems/postgres/scratch/schema-size.js';
import { createSessions } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { type RealCluster, realCluster } from '../fixture.js';

let real: RealCluster;
const sessions = createSessions(createSecretResolver());
const sql = (statements: string) => real.sql('pg-1', statements);
const define = (name: string, body: string, type = 'int') =>
  `CREATE FUNCTION ${name}(v ${type}) RETURNS boolean IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN ${body}; END $$;`;

async function check(method: Method) {
  const primary = await queryPrimary(sessions, real.cluster);
  const hostCtx = createHostContext(real.host(nodeSpec(real.cluster, 'pg-1')), real.ctx);
  return checkCompatibility(sessions, primary, {
    method,
    from: '15.18',
    to: '18.4',
    whyNotRestored: undefined,
    schemas: await measureSchemas(sessions, primary, ['postgres']),
    installations: [{ hostCtx, bin: `${(await preparePostgres('18.4')).directory}/bin` }],
  });
}
const passed = { obstacles: [], notes: [expect.stringContaining('on sample rows') as string] };

beforeAll(async () => {
  real = await realCluster({ nodes: 1, synchronous: null, version: '15.18', artifacts: [] }, []);
});
afterEach(() => sql('DROP SCHEMA public CASCADE; CREATE SCHEMA public'));
afterAll(() => real.dispose());

test('names constraints that the apply worker cannot evaluate, with and without rows', async () => {
  await sql(`CREATE EXTENSION hstore; ${define('has_key', "RETURN v ? 'a'", 'hstore')} CREATE TABLE empty (v hstore CHECK (has_key(v)));
    ${define('base', 'RETURN true')} ${define('rare', "IF v = 7 THEN EXECUTE 'SELECT ba' || 'se(1)'; END IF; RETURN true")}
    CREATE TABLE "a ""b" (id int GENERATED ALWAYS AS IDENTITY, v int, w boolean GENERATED ALWAYS AS (rare(v)) STORED);
    INSERT INTO "a ""b" (v) SELECT generate_series(1, 50000)`);
  const { obstacles, notes } = await check('standby');
  expect({ obstacles, notes }).toMatchObject({ obstacles: [{ code: 'PG_SEARCH_PATH' }], notes: [] });
  expect(obstacles[0]?.remedy).toMatch(/public\.has_key.*public\.rare/);
  // After an in-place upgrade, only clients evaluate constraints.
  expect(await check('in-place')).toEqual(passed);
  await sql('ALTER FUNCTION has_key SET search_path = public; ALTER FUNCTION rare SET search_path = public');
  expect(await check('standby')).toEqual(passed);
});

test('the text search follows calls into branches that no row reaches', async () => {
  await sql(`CREATE TABLE "Limits" (); ${define('nested', `EXECUTE 'TABLE "Limits"'; RETURN public.outermost(0)`)}
    ${define('outermost', 'RETURN v <> 99 OR public.nested(v)')} CREATE TABLE t (v int CHECK (outermost(v)))`);
  expect(await checkCode()).toMatchObject([{ code: 'PG_SEARCH_PATH' }]);
});

const checkCode = () =>
  inspectPrimary(sessions, 'source', real.cluster, (server) => runChecks(server, codeChecks(server)));

test('the text search names operators, overloads and dynamic SQL, and its remedy works', async () => {
  await sql('CREATE EXTENSION hstore; CREATE EXTENSION citext; CREATE DOMAIN email AS citext');
  for (const [name, type, body] of [
    ['branch', 'hstore', "IF false THEN RETURN v ? 'isbn'; END IF; RETURN true"],
    ['computed', 'text', "EXECUTE format('SELECT %I()', v); RETURN true"],
    ['folded', 'email', "RETURN v LIKE 'a%'"],
    ['overloaded', 'citext', "RETURN regexp_match(v, 'a') IS NULL"],
    ['qualified', 'hstore', "RETURN v OPERATOR(public.?) 'a'"],
    ['plain', 'text', "EXECUTE 'SELECT 1'; RETURN v ~ 'a'"],
  ] as const)
    await sql(`${define(name, body, type)} CREATE TABLE t_${name} (v ${type} CHECK (${name}(v)))`);
  const statements = /ALTER.*;/.exec((await checkCode())[0]?.remedy ?? '')?.[0] ?? '';
  expect(statements.match(/\w+(?=\()/g)).toEqual(['branch', 'computed', 'folded', 'overloaded']);
  await sql(statements);
  expect(await checkCode()).toEqual([]);
});

test('one remedy covers the extensions of a former superuser', async () => {
  await sql(`CREATE ROLE former SUPERUSER; SET ROLE former; CREATE EXTENSION pg_trgm; CREATE EXTENSION ltree;
    RESET ROLE; ALTER ROLE former NOSUPERUSER`);
  const query = /SELECT.*(?=\\gexec)/.exec((await checkCode())[0]?.remedy ?? '')?.[0] ?? '';
  await sql(`DO $$ DECLARE s text; BEGIN FOR s IN ${query} LOOP EXECUTE s; END LOOP; END $$`);
  expect(await checkCode()).toEqual([]);
});

test('names materialized views and indexes that the new version cannot maintain', async () => {
  await sql(`CREATE TABLE t AS SELECT 7 AS v; ${define('base', 'RETURN true')} ${define('rare', 'IF v = 7 THEN RETURN base(v); END IF; RETURN true')}
    CREATE VIEW plain AS SELECT rare(v) FROM t; CREATE MATERIALIZED VIEW totals AS TABLE plain; CREATE INDEX ON t (rare(v));
    ${define('removed', 'RETURN buffers_backend_fsync > 0 FROM pg_stat_bgwriter')} CREATE MATERIALIZED VIEW stats AS SELECT removed(v) FROM t`);
  const { obstacles } = await check('in-place');
  expect(obstacles.map((o) => `${o.code} ${o.message}`)).toEqual([
    expect.stringMatching(/^PG_SEARCH_PATH .*indexes of public\.t .*public\.totals/),
    expect.stringMatching(/^PG_SCHEMA_INCOMPATIBLE .*public\.stats/),
  ]);
});

test('code that fails on the sample is a note without row data, and dblink reaches no server', async () => {
  const { host, port, user, password } = real.sample.connection('pg-1');
  await sql(`CREATE EXTENSION dblink; CREATE TABLE t AS SELECT 'secret' AS v; CREATE MATERIALIZED VIEW numbers AS SELECT v::int FROM t WITH NO DATA;
    CREATE MATERIALIZED VIEW remote AS SELECT dblink_exec('host=${host} port=${port} user=${user} password=${password} dbname=postgres', 'DELETE FROM t') WITH NO DATA`);
  const { obstacles, notes } = await check('in-place');
  expect(obstacles).toEqual([]);
  expect(notes.join()).toMatch(/public\.numbers \(SQLSTATE 22P02\).*public\.remote/);
  expect(await sql('TABLE t')).toHaveLength(1);
});

test('a row copy tries its schema comparison, in which DEFAULT NULL equals no default', async () => {
  await sql(`CREATE TABLE event (id serial PRIMARY KEY, at timestamp(3) DEFAULT now(), system_user varchar CHECK (system_user IN ('a', 'b'))) PARTITION BY RANGE (id);
    CREATE TABLE event_1 (LIKE event INCLUDING INDEXES INCLUDING CONSTRAINTS); ALTER TABLE event ATTACH PARTITION event_1 DEFAULT; CREATE VIEW v AS TABLE event`);
  expect(await check('rows')).toEqual(passed);
  await sql(
    'CREATE TABLE parent (a int); CREATE TABLE child (b int) INHERITS (parent); ALTER TABLE parent ADD c int',
  );
  expect((await check('rows')).obstacles.map((o) => o.message)).toEqual([
    expect.stringContaining('public.child, column order'),
  ]);
});

test('names a missing stop-word file and its hosts', async () => {
  // The shared installation must not change, so the catalog is edited instead.
  await sql(`CREATE TEXT SEARCH DICTIONARY d (TEMPLATE = simple, STOPWORDS = english);
    UPDATE pg_ts_dict SET dictinitoption = replace(dictinitoption, 'english', 'shop') WHERE dictname = 'd'`);
  const { obstacles } = await check('in-place');
  expect(obstacles.map((o) => `${o.code} ${o.message} ${o.remedy}`)).toEqual([
    expect.stringMatching(/^PG_DICTIONARY_FILE .*tsearch_data\/shop\.stop .*pg-1/),
  ]);
});
