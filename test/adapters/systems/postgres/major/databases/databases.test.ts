import { expect, it, onTestFinished } from 'vitest';
import { ctx } from '../../standby/standby-fixture.js';
import { addNote, createDatabasesFixture, oddName } from './fixture.js';

it('R-MIG-1: moves two databases in one cutover and one failback, and drops the created one', async () => {
  const { pair, migration, plan, seed, move, asApp, sql, dispose } = await createDatabasesFixture(
    'rows',
    '17.10',
  );
  onTestFinished(dispose);
  const view = await plan();
  expect(view).toMatchObject({ databases: [oddName], obstacles: [] });
  await seed(view.databases);

  await move('forward');
  await expect(sql('source', oddName, addNote, { options: '' })).rejects.toThrow('fenced by rollgate');
  await asApp('destination', oddName, addNote);
  await move('back');
  expect(await asApp('source', oddName, `${addNote}; SELECT count(*)::int FROM note`)).toEqual([3]);

  await migration.discard(pair, ctx);
  expect(await sql('destination', 'postgres', 'SELECT datname FROM pg_database')).not.toContain(oddName);
}, 120_000);
