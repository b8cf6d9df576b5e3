import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { readHealth } from '../../../systems/postgres/health.js';

it('reports a subscriber and an archiver that stop working', async () => {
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
    'CREATE PUBLICATION p',
    "SELECT pg_create_logical_replication_slot('s', 'pgoutput')",
    `CREATE SUBSCRIPTION s CONNECTION 'host=${host} port=${port} user=${user} dbname=${database} password=${password}' PUBLICATION p WITH (create_slot = false)`,
  );
  const working = ['a subscriber reads slot s', 'WAL is archived'];
  await expect.poll(() => checks(), { timeout: 60_000 }).toEqual(working.map((name) => ({ name })));
  expect(await checks(working)).toEqual(working.map((name) => ({ name })));

  await sql(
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
