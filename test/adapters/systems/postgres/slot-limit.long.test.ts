import { expect, it, onTestFinished } from 'vitest';
import { requireFacet } from '../../../../activities/effect.js';
import { nodeSpec } from '../../../../core/index.js';
import { encodeBaseline } from '../../../../adapters/systems/postgres/growth/baseline.js';
import { createPostgresSystem } from '../../../../adapters/systems/postgres/system.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';
import { type RealCluster, realCluster } from './fixture.js';
import { storageSteps, startTwoNodes } from './storage/storage-fixture.js';
import { overrideHost } from '../../../support/hosts/overrides.js';

const limitOf = async (real: RealCluster, node: string): Promise<string | undefined> =>
  (await real.sql<{ value: string }>(node, "SELECT current_setting('max_slot_wal_keep_size') AS value"))[0]
    ?.value;

it('the slot of a node that never starts is invalidated at the limit, which lasts until admission or withdrawal', async () => {
  const real = await realCluster({ nodes: 1, synchronous: null, artifacts: [] }, ['pg-2']);
  onTestFinished(() => real.dispose());
  const { cluster, ctx } = real;
  const nearlyFull = overrideHost(real.host, () => ({
    data: { inspect: () => Promise.resolve({ path: '', bytes: 0, freeBytes: 128 * 2 ** 20, empty: false }) },
  }));
  const growth = requireFacet(
    createPostgresSystem({ host: nearlyFull, secrets: createSecretResolver() }),
    'growth',
  );
  const joining = { node: 'pg-2', before: encodeBaseline({ added: ['pg-2'], becomesSynchronous: false }) };
  await real
    .host(nodeSpec(cluster, 'pg-2'))
    .software.install('17.5', cluster.artifacts['17.5'], real.system.launch(cluster, 'pg-2'), ctx);

  await growth.fill(cluster, joining, ctx);
  for (let i = 0; i < 7; i++) await real.sql('pg-1', "SELECT pg_create_restore_point('x'), pg_switch_wal()");
  await real.sql('pg-1', 'CHECKPOINT');
  expect(await real.sql('pg-1', 'SELECT wal_status FROM pg_replication_slots')).toEqual([
    { wal_status: 'lost' },
  ]);
  await growth.retire(cluster, joining, { suffix: 'out', forGood: true, stopMs: 30_000 }, ctx);
  await expect.poll(() => limitOf(real, 'pg-1')).toBe('-1');

  await growth.fill(cluster, joining, ctx);
  await growth.start(cluster, joining, ctx);
  await real.streaming('pg-1', ['pg-2']);
  expect(await limitOf(real, 'pg-1')).toBe('64MB');
  await growth.admit(cluster, joining, ctx);
  for (const node of ['pg-1', 'pg-2']) await expect.poll(() => limitOf(real, node)).toBe('-1');
});

it("a candidate's slots are limited until they are dropped, and an operator's limit is kept", async () => {
  const { real, set } = await startTwoNodes();
  const prepare = () => real.switchover.prepare(real.cluster, 'pg-1', ['pg-2'], real.ctx);
  const tidy = () => real.switchover.tidy(real.cluster, 'pg-2', real.ctx);
  await prepare();
  await expect.poll(() => limitOf(real, 'pg-2')).not.toBe('-1');
  await tidy();
  await expect.poll(() => limitOf(real, 'pg-2')).toBe('-1');

  await set('max_slot_wal_keep_size', '5GB');
  await prepare();
  await tidy();
  expect(await limitOf(real, 'pg-2')).toBe('5GB');
});

it('the slot cleanup fails without a primary, and a retry completes it', async () => {
  const { real } = await startTwoNodes();
  const tidy = () => real.switchover.tidy(real.cluster, 'pg-2', real.ctx);
  await real.switchover.prepare(real.cluster, 'pg-1', ['pg-2'], real.ctx);
  await real.stop('pg-1');
  await expect(tidy()).rejects.toMatchObject({ code: 'SYSTEM_UNREACHABLE' });
  expect(await limitOf(real, 'pg-2')).not.toBe('-1');
  await real.start('pg-1');
  await real.ready('pg-1');
  await tidy();
  await expect.poll(() => limitOf(real, 'pg-2')).toBe('-1');
});

it('the slot of a storage change stays limited across the cutover, until the old storage is dropped', async () => {
  const { real } = await startTwoNodes();
  const change = storageSteps(real, { checksums: true });
  await change.forward();
  await real.switchover.tidy(real.cluster, 'pg-2', real.ctx);
  expect(await limitOf(real, 'pg-2')).not.toBe('-1');
  await change.drop('old');
  await expect.poll(() => limitOf(real, 'pg-2')).toBe('-1');
});
