import { existsSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { requireFacet } from '../../../../activities/effect.js';
import { createStandbyFixture, ctx } from './standby/standby-fixture.js';
import { storageSteps, startTwoNodes } from './storage/storage-fixture.js';

// Each operation that clones a server runs once here. The long tests of each operation cover its failures.

test('R-FORM-5: growth rebuilds a replica from a clone of the primary', async () => {
  const { real, data } = await startTwoNodes({ synchronous: null });
  const growth = requireFacet(real.system, 'growth');
  const wanted = { members: ['pg-1'], add: [], rebuild: ['pg-2'], begun: [], version: '' };
  const { before, obstacles } = await growth.inspect(real.cluster, wanted, real.ctx);
  expect(obstacles).toEqual([]);
  const joining = { node: 'pg-2', before };
  await growth.retire(real.cluster, joining, { suffix: 'old', forGood: false, stopMs: 30_000 }, real.ctx);
  await growth.fill(real.cluster, joining, real.ctx);
  await growth.start(real.cluster, joining, real.ctx);
  await real.streaming('pg-1', ['pg-2']);
  expect(existsSync(`${data}.rollgate-growth`)).toBe(false);
});

test('R-MIG-6: a storage change switches a replica to a clone and back', async () => {
  const { real, ask, order, data } = await startTwoNodes();
  const change = storageSteps(real, { checksums: true });
  await change.forward();
  expect(await ask('SHOW data_checksums')).toBe('on');
  await order(3);
  await change.restartOn('old');
  await change.drop('new');
  await expect.poll(() => ask('SELECT count(*)::int FROM orders'), { timeout: 30_000 }).toBe(3);
  expect(await ask('SELECT slot_name FROM pg_replication_slots')).toBeUndefined();
  expect(existsSync(`${data}.rollgate-storage`)).toBe(false);
});

test('R-MIG-8: a standby start upgrades a clone of the source', async () => {
  const stage = await createStandbyFixture({ version: '14.23' }, 1);
  onTestFinished(() => stage.dispose());
  await stage.ask('pg-1', 'CREATE TABLE orders (id int PRIMARY KEY)');
  await stage.standby.prepare(stage.pair, ctx);
  await stage.standby.follow(stage.pair, {}, ctx);
  await stage.ask('pg-1', 'INSERT INTO orders VALUES (1)');
  await stage.standby.promote(stage.pair, 'new-1', ctx);
  await stage.serve('new-1');
  expect(await stage.ask('new-1', 'TABLE orders')).toEqual([1]);
  await stage.standby.discard(stage.pair, ctx);
  expect(await stage.ask('pg-1', 'SELECT slot_name FROM pg_replication_slots')).toEqual([]);
  expect(existsSync(stage.workOf('new-1'))).toBe(false);
});
