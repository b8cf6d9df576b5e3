import { mkdir } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type ClusterSpec, type ClusterView, known, nodeSpec } from '../../../../core/index.js';
import { prepareEtcd } from '../../../../lab/etcd/binaries.js';
import { createEtcdSampleCluster } from '../../../../lab/etcd/cluster.js';
import type { EtcdSampleCluster } from '../../../../lab/etcd/sample-cluster.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { layoutOf } from '../../../../adapters/hosts/local/layout.js';
import { toBase64 } from '../../../../adapters/systems/etcd/client.js';
import { launch } from '../../../../adapters/systems/etcd/launch.js';
import { createEtcdSystem } from '../../../../adapters/systems/etcd/system.js';
import { ctx, etcdSystem, nodeIn } from './fixture.js';

const system = etcdSystem();
let sample: EtcdSampleCluster;
const observe = (cluster: ClusterSpec = sample.cluster): Promise<ClusterView> => system.observe(cluster, ctx);

beforeAll(async () => {
  await prepareEtcd('3.6.16');
  sample = await createEtcdSampleCluster({ version: '3.6.16', artifacts: ['3.6.16'], spares: ['etcd-4'] });
}, 900_000);
afterAll(() => sample.destroy());

/** Calls the etcd API directly, bypassing the adapter. */
async function call(path: string, body: object): Promise<unknown> {
  const answer = await fetch(`http://${nodeSpec(sample.cluster, 'etcd-1').address}${path}`, {
    method: 'POST',
    body: JSON.stringify(body),
  });
  if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`);
  return answer.json();
}

const short = (view: ClusterView): string[] =>
  view.obstacles.map((o) => [o.code, o.node].filter(Boolean).join(' '));

test.each(['NOSPACE', 'CORRUPT'])(
  'R-PLAN-2: reports the %s alarm with the member that raised it',
  async (alarm) => {
    const { memberId } = await sample.status('etcd-2');
    await call('/v3/maintenance/alarm', { action: 'ACTIVATE', memberID: memberId, alarm });
    const view = await observe();
    expect(short(view)).toEqual([`ALARM_${alarm} etcd-2`]);
    expect(view.obstacles[0]?.remedy).toContain('etcdctl alarm disarm');
    await call('/v3/maintenance/alarm', { action: 'DEACTIVATE', memberID: memberId, alarm });
    expect(short(await observe())).toEqual([]);
  },
);

test('R-PLAN-2: rejects an address that reaches another member, and reports the node as unknown', async () => {
  const [one, two, ...others] = sample.cluster.nodes;
  if (!one || !two) throw new Error('three nodes are needed');
  const swapped = [{ ...one, address: two.address }, { ...two, address: one.address }, ...others];
  const view = await observe({ ...sample.cluster, nodes: swapped });
  expect(short(view)).toEqual(['WRONG_ADDRESS etcd-1', 'WRONG_ADDRESS etcd-2']);
  expect(nodeIn(view, 'etcd-1').role.kind).toBe('unknown');
  expect(nodeIn(view, 'etcd-1').stop.verdict).toBe('unknown');
});

test('R-SAFE-4: rejects an address whose member does not match the data directory', async () => {
  const [one, two, ...others] = sample.cluster.nodes;
  if (!one || !two) throw new Error('three nodes are needed');
  const swapped = [{ ...one, host: two.host }, { ...two, host: one.host }, ...others];
  const view = await observe({ ...sample.cluster, nodes: swapped });
  expect(short(view)).toEqual(['OTHER_SERVER etcd-1', 'OTHER_SERVER etcd-2']);
  const [first] = view.obstacles;
  expect(first?.message).toContain(`the data of etcd-1 in ${layoutOf(two).dataDir}`);
  const absent = [{ ...one, host: { ...one.host, dataDir: '/nowhere/data' } }, two, ...others];
  expect(short(await observe({ ...sample.cluster, nodes: absent }))).toEqual(['OTHER_SERVER etcd-1']);
});

test('R-PLAN-2: rejects an unstarted member, a leftover learner and an undeclared member', async () => {
  const { cluster } = sample;
  const peer = (cluster.settings as { peers: Record<string, string> }).peers['etcd-4'];
  // etcd accepts a new member only after all members have been connected for 5 seconds.
  await until(
    'etcd takes a member',
    async () => {
      await call('/v3/cluster/member/add', { peerURLs: [`http://${peer ?? ''}`], isLearner: true });
      return true;
    },
    20_000,
  );
  expect(short(await observe())).toEqual(['UNSTARTED_MEMBER etcd-4']);

  const known3 = { ...cluster, nodes: cluster.nodes.filter((n) => n.id !== 'etcd-4') };
  expect(short(await observe(known3))).toEqual(['FOREIGN_MEMBER', 'UNSTARTED_MEMBER']);

  const host = createLocalHost();
  const node = nodeSpec(cluster, 'etcd-4');
  const artifact = cluster.artifacts['3.6.16'];
  if (!artifact) throw new Error('no artifact');
  await mkdir(layoutOf(node).dataDir, { recursive: true, mode: 0o700 });
  await host(node).software.install('3.6.16', artifact, launch(cluster, 'etcd-4'), ctx);
  await host(node).lifecycle.start(launch(cluster, 'etcd-4'), ctx);
  await until('the learner has started', async () =>
    short(await observe()).includes('LEARNER_LEFT_OVER etcd-4'),
  );
  await until('the learner answers', async () => nodeIn(await observe(), 'etcd-4').role.kind === 'known');
  const view = await observe();
  expect(short(view)).toEqual(['LEARNER_LEFT_OVER etcd-4']);
  expect(nodeIn(view, 'etcd-4')).toMatchObject({
    role: known('learner'),
    serving: known(true),
    inSync: known(false),
    upstream: known(await sample.leader()),
    // A learner does not vote, so stopping it cannot affect the quorum.
    stop: { verdict: 'pass' },
  });
});

test('R-PLAN-2: with authentication enabled, reports missing credentials and works as root', async () => {
  const password = 'canary-of-a-password';
  await call('/v3/auth/user/add', { name: 'root', password });
  await call('/v3/auth/role/add', { name: 'root' });
  await call('/v3/auth/user/grant', { user: 'root', role: 'root' });
  await call('/v3/auth/enable', {});

  const refused = await observe();
  expect(short(refused)).toEqual(expect.arrayContaining(['AUTH_REFUSED etcd-1', 'AUTH_REFUSED etcd-2']));
  expect(nodeIn(refused, 'etcd-1').reachable).toEqual(known(true));
  expect(nodeIn(refused, 'etcd-1').role.kind).toBe('unknown');

  const host = createLocalHost();
  const secrets = { resolve: () => Promise.resolve(password), redact: (text: string) => text };
  const asRoot = createEtcdSystem({ host, secrets });
  const cluster = {
    ...sample.cluster,
    settings: { ...sample.cluster.settings, user: 'root', password: 'env:ETCD_PASSWORD' },
  };
  const view = await asRoot.observe(cluster, ctx);
  expect(short(view)).toEqual(['LEARNER_LEFT_OVER etcd-4']);
  expect(nodeIn(view, 'etcd-2').serving).toEqual(known(true));

  const probe = asRoot.probe?.connect(cluster, { name: 'test' });
  const write = await probe?.write({ runId: 'run', writer: 0, seq: 1 }, 5000);
  await probe?.close();
  expect(write).toEqual({ kind: 'acknowledged' });
  const unauthorized = system.probe?.connect(sample.cluster, { name: 'test' });
  const refusedWrite = await unauthorized?.write({ runId: 'run', writer: 0, seq: 2 }, 5000);
  await unauthorized?.close();
  expect(refusedWrite).toMatchObject({
    kind: 'refused',
    reason: expect.stringContaining('user name is empty') as string,
  });
  expect(JSON.stringify([refused, view, refusedWrite])).not.toContain(password);
  expect(JSON.stringify(view)).not.toContain(toBase64(password));
});
