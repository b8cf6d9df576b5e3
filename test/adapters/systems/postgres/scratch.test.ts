import { afterAll, assert, beforeAll, expect, it } from 'vitest';
import { type Real, realCluster } from './fixture.js';

let real: Real;
beforeAll(async () => {
  real = await realCluster();
});
afterAll(() => real.dispose());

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
  await probe.read(60_000);
  const stored = [];
  for await (const found of system.probe.readBack(cluster, 'r', ctx)) stored.push(found);
  expect(stored).toEqual([key]);
  expect(await real.sql('pg-1', 'SELECT FROM pg_publication_tables')).toEqual([]);

  await system.scratch.drop(cluster, ctx);
  await system.scratch.drop(cluster, ctx);
  await probe.close();
  expect(await databases()).toEqual(before);
});
