import { afterAll, beforeAll, expect, test } from 'vitest';
import { known, nodeSpec, valueOf } from '../../../../core/index.js';
import { prepareEtcd } from '../../../../lab/etcd/binaries.js';
import { createEtcdSampleCluster } from '../../../../lab/etcd/cluster.js';
import type { EtcdSampleCluster } from '../../../../lab/etcd/sample-cluster.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { launch } from '../../../../adapters/systems/etcd/launch.js';
import { codeOf, ctx, etcdSystem, groupIn, nodeIn } from './fixture.js';
import { requireSwitchover, requireVersionSwitch } from '../../../../activities/effect.js';

const system = etcdSystem();
const versionSwitch = requireVersionSwitch('by-last-node', system);
let sample: EtcdSampleCluster;

beforeAll(async () => {
  await prepareEtcd('3.5.35');
  await prepareEtcd('3.6.16');
  sample = await createEtcdSampleCluster({ version: '3.6.16' });
}, 900_000);
afterAll(() => sample.destroy());

const lower = (to: string): Promise<void> => versionSwitch.lower(sample.cluster, to, ctx);
const cancel = (): Promise<void> => versionSwitch.cancel(sample.cluster, ctx);
const level = async () => groupIn(await system.observe(sample.cluster, ctx)).featureLevel;

const onLevel = (wanted: string) =>
  until(
    `every node is on ${wanted}`,
    async () => {
      const view = await system.observe(sample.cluster, ctx);
      const nodes = sample.cluster.nodes.map(({ id }) => nodeIn(view, id));
      return (
        valueOf(groupIn(view).featureLevel?.active ?? known(undefined)) === wanted &&
        nodes.every((n) => n.featureLevel && valueOf(n.featureLevel) === wanted)
      );
    },
    20_000,
  );

async function replace(id: string, version: string): Promise<void> {
  const host = createLocalHost();
  const [node, spec] = [nodeSpec(sample.cluster, id), launch(sample.cluster, id)];
  const artifact = sample.cluster.artifacts[version];
  if (!artifact) throw new Error(`no artifact of ${version}`);
  await host(node).lifecycle.stop(spec, { timeoutMs: 30_000, pollMs: 20 }, ctx);
  await host(node).software.install(version, artifact, spec, ctx);
  await host(node).lifecycle.start(spec, ctx);
  await until(
    `${id} is healthy on ${version}`,
    async () => {
      const view = nodeIn(await system.observe(sample.cluster, ctx), id);
      return valueOf(view.version) === version && valueOf(view.serving) === true && valueOf(view.lag) === 0;
    },
    20_000,
  );
}

test('R-SWITCH-3: starts, reports and cancels a feature level downgrade idempotently', async () => {
  expect(await level()).toEqual({ active: known('3.6'), downgrade: known(undefined) });
  await cancel();

  await lower('3.5');
  expect((await level())?.downgrade).toEqual(known('3.5'));
  await lower('3.5');
  await onLevel('3.5');
  expect((await level())?.downgrade).toEqual(known('3.5'));
  await lower('3.5');

  await cancel();
  expect((await level())?.downgrade).toEqual(known(undefined));
  await cancel();
  await onLevel('3.6');
});

test('R-SWITCH-3: neither starts nor cancels a downgrade with a stale fencing token', async () => {
  await createLocalHost()(nodeSpec(sample.cluster, 'etcd-1')).lock.claim({ ...ctx, token: 2 });
  const stale = { ...ctx, token: 1 };
  expect(await codeOf(versionSwitch.lower(sample.cluster, '3.5', stale))).toBe('EFFECT_OVERTAKEN');
  expect((await level())?.downgrade).toEqual(known(undefined));

  await lower('3.5');
  await onLevel('3.5');
  expect(await codeOf(versionSwitch.cancel(sample.cluster, stale))).toBe('EFFECT_OVERTAKEN');
  expect((await level())?.downgrade).toEqual(known('3.5'));
  await cancel();
  await onLevel('3.6');
});

test("R-SWITCH-3: rejects an invalid downgrade with etcd's error message", async () => {
  await expect(lower('3.4')).rejects.toMatchObject({
    code: 'SYSTEM_REFUSED',
    message: expect.stringContaining('invalid downgrade target version') as string,
  });
  expect((await level())?.downgrade).toEqual(known(undefined));
});

test('R-SWITCH-3: detects and cancels a partial downgrade under a leader that does not report it', async () => {
  await lower('3.5');
  await onLevel('3.5');
  await replace('etcd-1', '3.5.35');
  const before = await sample.leader();
  if (before !== 'etcd-1') {
    const { term } = await sample.status(before);
    const options = { candidates: ['etcd-1'], group: 'default', epoch: term, timeoutMs: 10_000, pollMs: 50 };
    await requireSwitchover('transfer', system).transfer(sample.cluster, before, options, ctx);
  }
  expect(await sample.leader()).toBe('etcd-1');
  expect(await level()).toEqual({ active: known('3.5'), downgrade: known('3.5') });
  await lower('3.5');
  await cancel();
  expect((await level())?.downgrade).toEqual(known(undefined));
  await cancel();
  // A 3.5 member already keeps the cluster at 3.5, so no downgrade starts.
  await lower('3.5');
  expect(await level()).toEqual({ active: known('3.5'), downgrade: known(undefined) });
  await replace('etcd-1', '3.6.16');
  await onLevel('3.6');
});

test('R-SWITCH-3: etcd ends the downgrade automatically once every member is downgraded', async () => {
  await lower('3.5');
  await onLevel('3.5');
  for (const { id } of sample.cluster.nodes) await replace(id, '3.5.35');
  await until(
    'etcd has cleared up',
    async () =>
      (await level())?.downgrade.kind === 'known' &&
      valueOf((await level())?.downgrade ?? known('')) === undefined,
    30_000,
  );
  expect(await level()).toEqual({ active: known('3.5'), downgrade: known(undefined) });
  const view = await system.observe(sample.cluster, ctx);
  expect(sample.cluster.nodes.map(({ id }) => nodeIn(view, id).featureLevel)).toEqual([
    known('3.5'),
    known('3.5'),
    known('3.5'),
  ]);
  await cancel();
  await lower('3.5');
}, 120_000);

test('R-SWITCH-3: starts and cancels a downgrade from 3.7 to 3.6', async () => {
  await prepareEtcd('3.7.3');
  const seven = await createEtcdSampleCluster({ version: '3.7.3', artifacts: ['3.7.3'] });
  try {
    const readLevel = async () => groupIn(await system.observe(seven.cluster, ctx)).featureLevel;
    const active = (wanted: string) =>
      until(
        `3.7 is on ${wanted}`,
        async () => valueOf((await readLevel())?.active ?? known('')) === wanted,
        20_000,
      );
    expect(await readLevel()).toEqual({ active: known('3.7'), downgrade: known(undefined) });
    await versionSwitch.lower(seven.cluster, '3.6', ctx);
    expect((await readLevel())?.downgrade).toEqual(known('3.6'));
    await active('3.6');
    await versionSwitch.cancel(seven.cluster, ctx);
    await active('3.7');
    expect((await system.observe(seven.cluster, ctx)).obstacles).toEqual([]);
  } finally {
    await seven.destroy();
  }
}, 900_000);
