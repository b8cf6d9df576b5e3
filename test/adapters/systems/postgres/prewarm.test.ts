import { afterAll, beforeAll, expect, test } from 'vitest';
import { warmCandidate } from '../../../../activities/switchover/warm.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { type RealCluster, realCluster } from './fixture.js';

let real: RealCluster;
const tables = ['hot', 'hot_in_tablespace', 'cold'];

beforeAll(async () => {
  real = await realCluster({ nodes: 2, settings: { allow_in_place_tablespaces: 'on', autovacuum: 'off' } });
  await real.sql('pg-1', "CREATE TABLESPACE space LOCATION ''");
  for (const table of tables)
    await real.sql(
      'pg-1',
      `SET synchronous_commit = remote_apply; CREATE TABLE public.${table} ${table.endsWith('space') ? 'TABLESPACE space' : ''}
         AS SELECT repeat(md5(i::text), 29) FROM generate_series(1, 10000) i`,
    );
  await real.sql('pg-1', 'CREATE UNLOGGED TABLE public.unlogged AS SELECT 1');
  for (const node of ['pg-2', 'pg-1']) await real.stop(node);
  for (const node of ['pg-1', 'pg-2']) await real.start(node);
  for (const node of ['pg-1', 'pg-2']) await real.ready(node);
  for (const table of ['hot', 'hot_in_tablespace', 'unlogged'])
    await real.sql('pg-1', `SELECT count(*) FROM public.${table}`);
});
afterAll(() => real.dispose());

function warm(settings = {}) {
  const cluster = { ...real.cluster, settings: { ...real.cluster.settings, ...settings } };
  const deps = { system: () => real.system, secrets: createSecretResolver() };
  return warmCandidate(deps, { cluster, from: 'pg-1', candidates: ['pg-2'] }, real.ctx);
}

test('reads what the primary has cached, and leaves nothing in the database', async () => {
  const objects =
    'SELECT (SELECT count(*) FROM pg_proc) AS procs, (SELECT count(*) FROM pg_namespace) AS schemas';
  const before = await real.sql('pg-1', objects);
  expect(await warm({ prewarm: { for: '0s' } })).toBeUndefined();
  // Each table has almost 10 MiB.
  expect(await warm()).toMatch(/^Warmed pg-2 with 19\.\d MiB that pg-1 has cached/);
  expect(await real.sql('pg-1', objects)).toEqual(before);
});

test('reads no more than its limits permit', async () => {
  expect(await warm({ prewarm: { for: '1m', maxRate: '64KiB' } })).toMatch(/^Warmed pg-2 with 3\.\d MiB/);
});

test('a failure is only reported', async () => {
  await real.stop('pg-2');
  expect(await warm()).toMatch(/^Could not warm the cache of pg-2/);
});
