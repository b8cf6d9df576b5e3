import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { Client } from 'pg';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { own } from '../../../../../adapters/systems/postgres/server/own-statements.js';
import { shareAt } from '../../../../../core/kinds/rehearsal/results.js';
import type { Results } from '../../../../../core/ports/findings.js';
import { preparePostgres } from '../../../../../lab/postgres/binaries.js';
import { createSampleCluster } from '../../../../../lab/postgres/cluster.js';
import { runSql } from '../../../../../lab/postgres/run-sql.js';
import type { SampleCluster } from '../../../../../lab/postgres/sample-cluster.js';
import { dataOf } from '../../../../../lab/postgres/storage.js';
import { rollgate } from '../../../../support/client/rollgate.js';

let servers: [SampleCluster, SampleCluster];
const urlOf = (server: SampleCluster) =>
  `postgres://app:s3cret@127.0.0.1:${server.connection('pg-1').port}/shop`;

/** As after a logical copy, the servers have their rows in different orders, and different type OIDs. */
async function create(version: '13.23' | '18.4') {
  const isNew = version === '18.4';
  const logging = isNew && {
    logging_collector: 'on',
    log_destination: 'stderr,csvlog,jsonlog',
    log_line_prefix: '%m [%p] %q%u@%d ',
  };
  const server = await createSampleCluster({
    nodes: 1,
    version,
    artifacts: [],
    synchronous: null,
    settings: { shared_preload_libraries: 'pg_stat_statements', ...logging },
  });
  await runSql(
    server,
    'pg-1',
    'postgres',
    "CREATE ROLE app LOGIN PASSWORD 's3cret'",
    'CREATE DATABASE shop OWNER app',
  );
  await runSql(
    server,
    'pg-1',
    'shop',
    `CREATE EXTENSION pg_stat_statements; SET ROLE app; CREATE TYPE mood AS ENUM ('low', 'high'); CREATE SEQUENCE counter;
     CREATE TABLE t (id int PRIMARY KEY, g int, f float8, "system_user" text, at timestamptz, mood mood, doc jsonb, u uuid, name text COLLATE "${isNew ? 'en-x-icu' : 'C'}");
     INSERT INTO t SELECT i, i % 7, 1.0 / i, 'u' || i, to_timestamp(1e9 + 999 * i), 'low', jsonb_build_object('k', i), md5(i::text)::uuid, chr(65 + i % 58)
       FROM generate_series(1, 500) i ORDER BY i ${isNew ? 'DESC' : ''};
     CREATE TABLE tree (id int PRIMARY KEY, parent int REFERENCES tree ON DELETE RESTRICT); INSERT INTO tree VALUES (1, NULL), (2, 1);
     CREATE SCHEMA tenant CREATE TABLE own (id int);
     CREATE FUNCTION coin() RETURNS boolean LANGUAGE sql AS 'SELECT random() < 0.5'; CREATE VIEW flips AS SELECT coin();
     CREATE FUNCTION clerk() RETURNS text LANGUAGE plpgsql AS 'BEGIN RETURN (SELECT system_user FROM t WHERE id = 1); END';
     CREATE FUNCTION work() RETURNS void LANGUAGE sql AS 'SELECT pg_sleep(${isNew ? 0.1 : 0})';
     CREATE FUNCTION lag_on_new() RETURNS boolean STABLE LANGUAGE sql AS 'SELECT count(*) > 0 FROM generate_series(1, ${isNew ? 200_000 : 1})';
     CREATE FUNCTION array_sort(anyarray) RETURNS anyarray IMMUTABLE LANGUAGE sql AS 'SELECT array(SELECT DISTINCT unnest($1) ORDER BY 1)';
     CREATE TABLE deferred (n int); CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM extract(hour FROM current_date); RETURN NULL; END';
     CREATE CONSTRAINT TRIGGER audit AFTER INSERT ON deferred INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION audit();
     CREATE FUNCTION hang() RETURNS void LANGUAGE sql AS 'SELECT pg_sleep(${isNew ? 60 : 0})';
     CREATE FUNCTION crash() RETURNS boolean LANGUAGE sql AS 'SELECT ${isNew ? 'pg_terminate_backend(pg_backend_pid())' : 'true'}';
     CREATE PROCEDURE purge() LANGUAGE plpgsql AS 'BEGIN DELETE FROM t; COMMIT; END'; ANALYZE t`,
  );
  return server;
}

beforeAll(async () => {
  servers = await Promise.all([create('13.23'), create('18.4')]);
});
afterAll(() => Promise.all(servers.map((server) => server.destroy())));

function fileWith(content: string | Buffer, name = 'queries.sql'): string {
  writeFileSync(join(servers[0].directory, name), content);
  return join(servers[0].directory, name);
}

async function compare(...flags: string[]) {
  const { code, stdout, stderr } = await rollgate(['compare', ...servers.map(urlOf), '-o', 'json', ...flags]);
  expect(stdout, stderr).toContain('verdict');
  const results = JSON.parse(stdout) as Required<Results>;
  return {
    code,
    ...results,
    kinds: results.findings.map(({ kind }) => kind),
    levels: results.coverage.parts.map(({ level }) => level),
  };
}

it.each([
  ['SELECT (id !) FROM t WHERE id = 1', 'new-error'],
  ['SET force_parallel_mode = off', 'new-error'],
  ['SELECT crash()', 'new-error'],
  ['DELETE FROM tree WHERE id = 1', 'new-error'],
  ['INSERT INTO deferred VALUES (1)', 'new-error'],
  ['SELECT extract(year FROM at)::int FROM t', 'changed-type'],
  ['SELECT cardinality(array_sort(ARRAY[2, 1, 2]))', 'changed-result'],
  ['UPDATE t SET g = (3 !)', 'new-error'],
  ['SELECT extract(epoch FROM at) FROM t', 'changed-type'],
  ['SELECT * FROM pg_stat_bgwriter', 'changed-type'],
  ['SELECT system_user, random() FROM t', 'changed-result'],
  ['SELECT lower(system_user) FROM t LIMIT 1', 'changed-result'],
  ["SELECT string_agg(system_user, ',') FROM t", 'changed-result'],
  ['SELECT sum(length(system_user) * f) FROM t', 'changed-result'],
  ["DELETE FROM t WHERE system_user = 'u1'", 'changed-result'],
  ['SELECT lower(system_user), now() FROM t', 'changed-result'],
  ['SELECT clerk()', 'changed-result'],
  ['SELECT name FROM t ORDER BY name', 'changed-result'],
  ['SELECT work()', 'slowdown'],
  ['SELECT hang()', 'slowdown'],
])('%s is a finding of the kind %s', async (sql, kind) => {
  expect(
    await compare('--queries', fileWith(sql), '--allow-writes', '--statement-timeout', '1s'),
  ).toMatchObject({ code: 1, kinds: [kind] });
});

it('attributes each difference to its own statement among many fast reads', async () => {
  const planted = new Map([
    [100, 'SELECT (id !) FROM t WHERE id = 1'],
    [101, 'SELECT lower(system_user) FROM t WHERE id = 1'],
    [150, 'SELECT missing FROM t'],
    [200, 'SELECT lag_on_new()'],
    [299, 'SELECT extract(epoch FROM at) FROM t WHERE id = 1'],
  ]);
  const statements = Array.from(
    { length: 300 },
    (_, i) => planted.get(i) ?? `SELECT id AS c${i}, f FROM t WHERE id = ${i}`,
  );
  const { findings, coverage } = await compare('--queries', fileWith(statements.join(';')));
  expect(findings.map(({ kind, evidence }) => [kind, evidence?.statement])).toEqual([
    ['new-error', planted.get(100)],
    ['changed-result', planted.get(101)],
    ['slowdown', planted.get(200)],
    ['changed-type', planted.get(299)],
  ]);
  expect(coverage.parts.map(({ level, statements: count }) => [level, count])).toEqual([
    ['executed', 299],
    ['not-covered', 1],
  ]);
});

it('a SET that fails does not affect the later statements of its session', async () => {
  const sql = `SET force_parallel_mode = off; SET log_min_duration_statement = 0; SET search_path = tenant, public;
    TABLE own; SELECT lower(system_user) AS clerk FROM t WHERE id = 1`;
  const { findings, coverage } = await compare('--queries', fileWith(sql));
  expect(findings.map(({ evidence }) => evidence?.message)).toEqual([
    /force_parallel_mode/,
    'Old version: clerk = u1\nNew version: clerk = scram-sha-256:app',
  ]);
  expect(coverage.parts.filter(({ level }) => level === 'not-covered')).toMatchObject([{ statements: 1 }]);
});

it('does not add to the workload of the next comparison', async () => {
  await runSql(
    servers[0],
    'pg-1',
    'shop',
    'SELECT pg_stat_statements_reset()',
    'SET ROLE app',
    'SELECT (id !) FROM t WHERE g = 1',
  );
  const first = await compare();
  await compare('--queries', fileWith('SELECT lower(system_user) FROM t LIMIT 1'));
  const second = await compare('--ignore', 'typo');
  expect(second.findings.map(({ subject }) => subject)).toEqual([first.findings[0]?.subject]);
  expect(second.coverage.parts.map(({ statements }) => statements).sort()).toEqual(
    first.coverage.parts.map(({ statements }) => statements).sort(),
  );
  expect(second.notes).toEqual([/typo/]);
});

it('chance, time, row order and the identity of the server are not findings', async () => {
  const statements = [
    'SELECT * FROM t',
    'SELECT id FROM t LIMIT 3',
    'SELECT id FROM t ORDER BY g',
    'SELECT id, mood FROM t ORDER BY g LIMIT 5 OFFSET 3',
    'SELECT DISTINCT ON (g) id FROM t ORDER BY g',
    'SELECT DISTINCT ON (g) id FROM t',
    'SELECT to_json(id) FROM t LIMIT 1',
    'SELECT g, array_agg(id), json_agg(doc), sum(f), avg(f::real) FROM t GROUP BY g',
    'SELECT ARRAY(SELECT id FROM t)',
    "SELECT md5(string_agg(id::text, ',')) FROM t",
    'SELECT (array_agg(id))[1] FROM t',
    'SELECT jsonb_object_agg(g, id) FROM t',
    'SELECT id, row_number() OVER (ORDER BY g) FROM t',
    'SELECT max(id) FROM (SELECT id FROM t LIMIT 2) s',
    'TABLE flips',
    'SELECT gen_random_uuid()',
    'SELECT now()',
    'SELECT id, now() FROM t',
    'SELECT id, now() FROM t LIMIT 3',
    "SELECT date_trunc('second', now())",
    'SELECT extract(epoch FROM now())::float8 AS seconds',
    'SELECT version()',
    'SHOW server_version',
    "SELECT current_setting('port')",
    'SELECT count(*) FROM pg_class',
    'SELECT ctid FROM t WHERE id = 1',
    "SELECT nextval('counter')",
    'UPDATE t SET at = now() RETURNING *',
    'INSERT INTO t VALUES (1)',
  ];
  const { code, findings, coverage } = await compare(
    '--queries',
    fileWith(statements.join(';\n')),
    '--allow-writes',
  );
  expect(findings).toEqual([]);
  expect([code, shareAt(coverage, 'executed')]).toEqual([0, expect.closeTo(1)]);
});

it('only plans writes and volatile functions by default, and never commits', async () => {
  const state = () => runSql(servers[0], 'pg-1', 'shop', 'SELECT count(*), max(last_value) FROM t, counter');
  const before = await state();
  const { levels } = await compare(
    '--queries',
    fileWith(
      "DELETE FROM t; SELECT nextval('counter'); TABLE flips; SELECT FROM t FOR UPDATE; WITH d AS (DELETE FROM t) SELECT",
    ),
  );
  expect(new Set(levels)).toEqual(new Set(['planned']));
  await compare(
    '--queries',
    fileWith('BEGIN; DELETE FROM t; COMMIT; CALL purge(); DROP TABLE t; EXPLAIN ANALYZE DELETE FROM t'),
    '--allow-writes',
  );
  expect(await state()).toEqual(before);
});

const normalized = [
  "SELECT id FROM t WHERE at > now() - interval '1 day' AND at < date '2030-01-01' AND at > timestamp with time zone '2001-01-01'",
  'SELECT extract(year FROM at)::int AS year, count(*) FROM t GROUP BY extract(year FROM at)',
  "SELECT jsonb_build_object('a', id, 'b', 2), concat('x', id), format('%s', 1) FROM t",
  'SELECT * FROM generate_series(1, 3)',
  'SELECT id % 10, count(*) FROM t GROUP BY id % 10 ORDER BY id % 10',
  "SELECT date_trunc('month', at AT TIME ZONE 'UTC') FROM t GROUP BY date_trunc('month', at AT TIME ZONE 'UTC')",
  "SELECT CASE WHEN g > 3 THEN 'a' ELSE 'b' END FROM t GROUP BY CASE WHEN g > 3 THEN 'a' ELSE 'b' END",
  "SELECT sum(CASE WHEN mood = 'low' THEN 1 ELSE 0 END), count(1), 2 * 3, round(avg(g), 2) FROM t",
  "SELECT doc ->> 'k' FROM t x WHERE x.u = 'c4ca4238a0b923820dcc509a6f75849b' AND doc @> '{}' AND id IN (1, 2, 3) AND g = ANY ('{1}') LIMIT 1 OFFSET 2",
  "SELECT id FROM t WHERE id = ANY (ARRAY[1, 2]) AND name LIKE 'a' ESCAPE '!' AND 1 = 1 AND 'x' IS NOT NULL",
  'SELECT id FROM t JOIN (VALUES (1), (2)) v (id) USING (id)',
  'WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 5) SELECT n FROM r',
  'SELECT id FROM own',
];

it.each([0, 1])('executes the normalized statements of server %i', async (index) => {
  const source = servers[index] ?? expect.unreachable();
  await runSql(
    source,
    'pg-1',
    'shop',
    'SET search_path = public, tenant',
    'SELECT pg_stat_statements_reset()',
    'SET ROLE app',
    ...normalized,
  );
  const { findings, observations, coverage } = await compare('--statements-from', urlOf(source));
  expect([...findings, ...observations.filter(({ summary }) => summary.includes('SQLSTATE'))]).toEqual([]);
  // The statements of the superuser are hidden from the role.
  expect(coverage.parts.filter(({ level }) => level !== 'executed')).toMatchObject([
    { level: 'not-covered', statements: 1 },
  ]);
});

it("the catalog queries of pg_dump and psql are only notes, unlike an application's", async () => {
  await runSql(servers[0], 'pg-1', 'shop', 'SELECT pg_stat_statements_reset()');
  const { directory } = await preparePostgres('13.23');
  const url = urlOf(servers[0]);
  const application = "SELECT datlastsysoid FROM pg_database WHERE datname = 'shop'AND datallowconn";
  execFileSync(join(directory, 'bin/pg_dump'), ['--schema-only', '--create', url]);
  execFileSync(join(directory, 'bin/psql'), ['-X', '-c', '\\d+ t', '-c', application, url]);
  const { findings, observations } = await compare();
  expect(findings).toMatchObject([{ summary: /SQLSTATE 42703/, evidence: { message: /datlastsysoid/ } }]);
  expect(observations.filter(({ summary }) => summary.includes('pg_dump')).length).toBeGreaterThan(2);
});

it('finds a parameter that a keyword follows without a space', async () => {
  await runSql(servers[0], 'pg-1', 'shop', 'SELECT pg_stat_statements_reset()');
  const client = new Client(urlOf(servers[0]));
  await client.connect();
  await client.query('SELECT 1 FROM t WHERE id = $1ORDER BY 1', [1]).finally(() => client.end());
  const { findings } = await compare();
  expect(findings.map(({ kind, evidence }) => [kind, evidence?.statement, evidence?.message])).toEqual([
    ['new-error', expect.stringContaining('$1ORDER'), expect.stringContaining('trailing junk')],
  ]);
});

it('reads statements, parameters and session settings from each log format', async () => {
  await runSql(servers[1], 'pg-1', 'shop', 'ALTER ROLE app SET log_min_duration_statement = 0');
  const client = new Client(urlOf(servers[1]));
  await client.connect();
  await runSql(servers[1], 'pg-1', 'shop', 'ALTER ROLE app RESET ALL');
  await client.query("BEGIN; SET app.tenant = '7'; COMMIT");
  const text = `it's "x",\n\t$2 = 'é'`;
  await client.query({
    name: 'named',
    text: "SELECT lower(system_user) -- ;\nFROM t WHERE id = current_setting('app.tenant')::int AND length($1) = $2 AND $3::int IS NULL",
    values: [text, text.length, null],
  });
  await client.query(own('SELECT extract(epoch FROM now())'));
  await client.query('SELECT 1 AS last_statement');
  await client.end();
  const directory = join(dataOf(servers[1], 'pg-1'), 'log');
  const logs = readdirSync(directory).map((name) => join(directory, name));
  await expect
    .poll(() => logs.filter((path) => readFileSync(path, 'utf8').includes('last_statement')).length, {
      timeout: 30_000,
    })
    .toBe(3);
  for (const path of [...logs, fileWith(gzipSync(readFileSync(logs[0] ?? '')), 'log.gz')])
    expect(await compare('--log', path), path).toMatchObject({
      kinds: ['changed-result'],
      levels: ['executed'],
      coverage: { basis: 'time' },
    });
});

it('SQL stays text in the reports, and a finding can be ignored', async () => {
  const file = fileWith(
    Buffer.from("\uFEFFSELECT system_user,\r\n'</pre><script>\u001B[2J' FROM t;\r\n", 'utf16le'),
  );
  const out = join(servers[0].directory, 'report');
  const { findings } = await compare('--queries', file, '--out', out);
  expect(readFileSync(join(out, 'findings.html'), 'utf8')).toContain('&lt;/pre&gt;&lt;script&gt;');
  expect(readFileSync(join(out, 'findings.txt'), 'utf8')).not.toContain('\u001B');
  expect(await compare('--queries', file, '--ignore', findings[0]?.subject ?? '')).toMatchObject({
    code: 0,
    findings: [],
  });
});

it('exits with 2 if nothing was compared, and never prints the password', async () => {
  const url = urlOf(servers[0]);
  for (const [code, ...args] of [
    ['USAGE', 'app:s3cret@db'],
    ['COMPARISON_INCOMPLETE', `${url}_missing`],
    ['COMPARISON_INCOMPLETE', url, '--queries', fileWith('TABLE missing')],
    ['WORKLOAD_UNREADABLE', url, '--queries', fileWith("SELECT 'open", 'open.sql')],
    ['WORKLOAD_UNREADABLE', url, '--log', join(servers[0].directory, 'missing.log')],
    ['WORKLOAD_UNREADABLE', url, '--log', fileWith('not compressed', 'broken.gz')],
    ['WORKLOAD_UNREADABLE', url, '--statements-from', url.replace(/shop$/, 'postgres')],
  ]) {
    const result = await rollgate(['compare', url, ...args]);
    expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining(code ?? '') });
    expect(result.stderr).not.toContain('s3cret');
  }
});
