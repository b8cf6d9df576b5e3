import { expect, it, onTestFinished } from 'vitest';
import { createMigration } from '../../../../../adapters/systems/postgres/major/migration.js';
import { createCopyingPair, differences } from './copying-pair.js';

const quoted = (table: string): string => `"public"."${table}"`;

it('R-MIG-4: copies and hashes small tables together, and leaves the others to the operations on ranges', async () => {
  const real = await createCopyingPair();
  onTestFinished(() => real.sample.destroy());
  const { pair, ctx } = real;
  const migration = createMigration(real.sessions);
  await real.sql(
    'source',
    `SET search_path = public; CREATE ROLE app;
     CREATE TABLE owned (z int, a text[], CHECK (current_setting('is_superuser') = 'off'));
     ALTER TABLE owned OWNER TO app; SET ROLE app; INSERT INTO owned VALUES (1, '{a}'), (2, NULL); RESET ROLE;
     CREATE TABLE "o'dd" AS SELECT; CREATE TABLE empty (id int);
     CREATE TABLE rewritten AS SELECT 1 AS id; CREATE TABLE large AS SELECT generate_series(1, 10000) AS id`,
  );
  await real.steps.prepare(pair, ctx);
  const exported = await migration.exportAt(pair, ctx);
  await migration.createSchema(pair, ctx);
  await real.sql('source', 'VACUUM FULL public.rewritten');
  await real.sql('source', 'INSERT INTO public.empty VALUES (1)');
  const small = ['empty', "o'dd", 'owned'].map(quoted);
  const tables = [...small, ...['large', 'rewritten', 'missing'].map(quoted)];
  const copy = async () =>
    [...((await migration.copySmallTables?.(pair, exported, tables, ctx))?.keys() ?? [])].sort();

  await real.withClient('source', async (client) => {
    await client.query('BEGIN; LOCK public.empty, public.owned');
    expect(await copy()).toEqual([]);
    await client.query('ROLLBACK');
  });
  expect(await copy()).toEqual(small);
  expect(await copy()).toEqual([]);
  await real.copyAll(exported, 100);
  expect(
    differences(await real.rowsAt('destination', exported), await real.rowsAt('source', exported)),
  ).toEqual([]);

  const cut = await migration.cut(
    pair,
    { name: 'copy', export: exported, maxWritePauseMs: 1000, timeoutMs: 10_000 },
    ctx,
  );
  const expected = new Map<string, unknown>();
  for (const table of small)
    expected.set(table, await migration.hashRange(pair, cut, 'destination', { table, from: 0 }, ctx));
  expect(await migration.hashSmallTables?.(pair, cut, 'source', tables, ctx)).toEqual(expected);
  expect(await migration.hashSmallTables?.(pair, cut, 'source', [quoted('large')], ctx)).toEqual(new Map());
}, 60_000);
