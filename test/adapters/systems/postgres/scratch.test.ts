import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, assert, beforeAll, expect, it } from 'vitest';
import { nodeSpec } from '../../../../core/index.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { type RealCluster, realCluster } from './fixture.js';

let real: RealCluster;
beforeAll(async () => {
  real = await realCluster();
});
afterAll(() => real.dispose());

it("the cleanup keeps an operator's table in the scratch schema, and says so", async () => {
  const { cluster, ctx, system } = real;
  await system.scratch.create(cluster, ctx);
  await real.sql('pg-1', 'CREATE TABLE rollgate.invoices AS SELECT 1 AS id');
  await expect(system.scratch.drop(cluster, ctx)).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
  expect(await real.sql('pg-1', 'TABLE rollgate.invoices')).toEqual([{ id: 1 }]);
  await real.sql('pg-1', 'DROP TABLE rollgate.invoices; DROP SCHEMA rollgate');
});

it('the scratch tables work outside a FOR ALL TABLES publication, and their database is dropped', async () => {
  const { cluster, ctx, system } = real;
  const databases = () => real.sql('pg-1', 'SELECT datname FROM pg_database ORDER BY 1');
  const before = await databases();
  await real.sql('pg-1', 'CREATE PUBLICATION everything FOR ALL TABLES');
  expect(await system.rehearse?.(cluster, { nodes: [], versions: [] }, ctx)).toEqual([]);

  await system.scratch.create(cluster, ctx);
  await system.scratch.create(cluster, ctx);
  const on = ['pg-2', 'pg-3'];
  const canary = { token: 't', from: 'pg-1', on, timeoutMs: 60_000, pollMs: 20 };
  expect(await system.scratch.prove(cluster, canary, ctx)).toMatchObject({ seenOn: on });
  assert(system.probe);
  const probe = system.probe.connect(cluster, { name: 'probe' });
  const key = { runId: 'r', writer: 1, seq: 1 };
  expect(await probe.write(key, 60_000)).toEqual({ kind: 'acknowledged' });
  await probe.read(60_000, 0);
  const stored = [];
  for await (const found of system.probe.readBack(cluster, 'r')) stored.push(found);
  expect(stored).toEqual([key]);
  expect(await real.sql('pg-1', 'SELECT FROM pg_publication_tables')).toEqual([]);

  await system.scratch.drop(cluster, ctx);
  await system.scratch.drop(cluster, ctx);
  await probe.close();
  expect(await databases()).toEqual(before);
});

it("the cleanup keeps an operator's role that has the name of the probe's role", async () => {
  await real.sql('pg-1', 'CREATE ROLE rollgate_probe; CREATE SCHEMA theirs AUTHORIZATION rollgate_probe');
  await real.system.scratch.drop(real.cluster, real.ctx);
  expect(await real.sql('pg-1', "SELECT FROM pg_namespace WHERE nspname = 'theirs'")).toHaveLength(1);
});

it('a node that rejects the temporary database blocks the plan, and one that is down does not block a rollback', async () => {
  const { cluster, ctx, system } = real;
  const preflight = () => system.rehearse?.(cluster, { nodes: [], versions: [] }, ctx);
  await real.sql(
    'pg-1',
    'DROP PUBLICATION IF EXISTS everything; CREATE PUBLICATION everything FOR ALL TABLES',
  );
  await real.stop('pg-3');
  expect(await preflight()).toMatchObject([{ code: 'NOT_TRIED', node: 'pg-3' }]);

  const file = join(layoutOf(nodeSpec(cluster, 'pg-2')).dataDir, 'pg_hba.conf');
  await writeFile(file, `host rollgate_temporary all all reject\n${await readFile(file, 'utf8')}`);
  await real.sql('pg-2', 'SELECT pg_reload_conf()');
  await expect.poll(preflight, { timeout: 60_000 }).toMatchObject([
    { code: 'PG_SCRATCH', node: 'pg-2' },
    { code: 'NOT_TRIED', node: 'pg-3' },
  ]);
});
