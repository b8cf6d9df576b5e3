import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { readHealth } from '../../../adapters/systems/postgres/server/health.js';
import { appendFile, utimes } from 'node:fs/promises';
import { scalar } from '../../../adapters/systems/postgres/server/query.js';
import { readUnloadedEdits } from '../../../adapters/systems/postgres/server/unloaded-edits.js';
import { displayValue } from '../../../adapters/systems/postgres/server/setting-values.js';
import { readFacts } from '../../../adapters/systems/postgres/server/facts.js';
import { reloadObstacles } from '../../../core/safety/candidate.js';

async function startServer() {
  const sample = await createSampleCluster({
    nodes: 1,
    artifacts: [],
    settings: {
      synchronous_commit: 'local',
      wal_level: 'logical',
      archive_mode: 'on',
      archive_command: 'true',
    },
  });
  onTestFinished(() => sample.destroy());
  const client = new pg.Client(sample.connection('pg-1'));
  await client.connect();
  onTestFinished(() => client.end());
  return client;
}

it('does not mistake another spelling of a value for a pending edit', async () => {
  const client = await startServer();
  const file = (await scalar<string>(client, 'SHOW config_file')) ?? '';
  await appendFile(
    file,
    "\nwal_compression = on\nlog_min_error_statement = debug\ndatestyle = 'dmy'\ntcp_keepalives_idle = 0\n",
  );
  expect(await readUnloadedEdits(client)).toHaveLength(3);
  await client.query('SELECT pg_reload_conf()');
  await expect.poll(() => scalar(client, 'SHOW wal_compression'), { timeout: 60_000 }).toBe('pglz');
  await utimes(file, new Date(), new Date(Date.now() + 60_000));
  expect(await readUnloadedEdits(client)).toEqual([]);
});

it('formats every setting as the server does', async () => {
  const client = await startServer();
  const { rows } = await client.query<{
    name: string;
    type: string;
    unit: string | null;
    setting: string;
    shown: string;
  }>(
    `SELECT lower(name) AS name, vartype AS type, unit, setting, current_setting(name) AS shown
       FROM pg_settings WHERE name !~ '_(permissions|file_mode|directory_mode)$|^tcp_'`,
  );
  for (const row of rows)
    for (const text of [row.setting, row.shown])
      expect.soft(displayValue(row.name, row, text), row.name).toBe(row.shown);
});

it('expects a reload to apply an edit that the session cannot see', async () => {
  const client = await startServer();
  await client.query('SET statement_timeout = 0');
  const other = { id: 'pg-2', ...(await readFacts(client)) };
  const file = (await scalar<string>(client, 'SHOW config_file')) ?? '';
  await appendFile(file, '\nstatement_timeout = 90000\napp.tenant = north\n');
  await utimes(file, new Date(), new Date(Date.now() + 60_000));
  const edited = { id: 'pg-1', ...(await readFacts(client)) };
  expect(edited.facts['setting/statement_timeout']?.value).toBe('90s');
  expect(reloadObstacles([edited, other], { howToChange: {} })).toMatchObject([
    { acceptAs: 'setting/app.tenant' },
    { acceptAs: 'setting/statement_timeout' },
  ]);
});

it('reports a subscriber and an archiver that stop working', async () => {
  const client = await startServer();
  const sql = async (...statements: string[]) => {
    for (const statement of statements) await client.query(statement);
  };
  const ctx = {
    runId: 'test',
    signal: new AbortController().signal,
    heartbeat: () => undefined,
    log: () => undefined,
  };
  const checks = async (expected?: string[]) =>
    (await readHealth({ node: 'pg-1', withClient: (body) => body(client) }, ctx, expected)).checks;
  const { host, port, user = '', password = '', database = '' } = client;
  await sql(
    'CREATE TABLE public.t (v text)',
    'CREATE PUBLICATION p FOR TABLE public.t',
    "SELECT pg_create_logical_replication_slot('s', 'pgoutput')",
    `CREATE SUBSCRIPTION s CONNECTION 'host=${host} port=${port} user=${user} dbname=${database} password=${password}' PUBLICATION p WITH (create_slot = false, copy_data = false)`,
  );
  const working = ['a subscriber reads slot s', 'WAL is archived'];
  await expect.poll(() => checks(), { timeout: 60_000 }).toEqual(working.map((name) => ({ name })));
  expect(await checks(working)).toEqual(working.map((name) => ({ name })));

  // The subscriber waits for a lock, while the rows fill its network buffers.
  await sql(
    "CREATE FUNCTION public.hang() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_lock(1); RETURN NULL; END'",
    'CREATE TRIGGER hang BEFORE INSERT ON public.t FOR EACH ROW EXECUTE FUNCTION public.hang()',
    'ALTER TABLE public.t ENABLE REPLICA TRIGGER hang',
    'SELECT pg_advisory_lock(1)',
    "INSERT INTO public.t SELECT repeat('x', 1000000) FROM generate_series(1, 64)",
  );
  await expect
    .poll(async () => (await checks(working.slice(0, 1)))[0]?.problem?.message, { timeout: 50_000 })
    .toContain('is not making progress');

  await sql(
    'SELECT pg_advisory_unlock(1)',
    'ALTER SUBSCRIPTION s DISABLE',
    "ALTER SYSTEM SET archive_command = 'false'",
    'SELECT pg_reload_conf()',
  );
  await expect
    .poll(async () => (await checks(working)).filter(({ problem }) => problem && !problem.risks), {
      timeout: 120_000,
    })
    .toHaveLength(2);
  await sql("SELECT pg_drop_replication_slot('s')");
  expect(await checks(working.slice(0, 1))).toMatchObject([{ problem: { risks: ['logical-slots-lost'] } }]);
});
