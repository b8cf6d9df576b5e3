import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { type NodeId, nodeSpec, type Promotion, valueOf } from '../../../../core/index.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { prepareEtcd } from '../../../../lab/etcd/binaries.js';
import { createEtcdSampleCluster } from '../../../../lab/etcd/cluster.js';
import type { EtcdSampleCluster } from '../../../../lab/etcd/sample-cluster.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { createEtcdClient } from '../../../../adapters/systems/etcd/client.js';
import { createScratch } from '../../../../adapters/systems/etcd/scratch.js';
import { codeOf, ctx, etcdSystem, followersOf, nodeIn, noSecrets } from './fixture.js';
import { flapping } from './flapping.js';
import { requireSwitchover } from '../../../../activities/effect.js';

const system = etcdSystem();
let sample: EtcdSampleCluster;

beforeAll(async () => {
  await prepareEtcd('3.5.35');
  sample = await createEtcdSampleCluster({ artifacts: ['3.5.35'] });
}, 900_000);
afterEach(async () => {
  for (const { id } of sample.cluster.nodes) await sample.resume(id);
  await until('the cluster is as it was', async () => {
    const view = await system.observe(sample.cluster, ctx);
    return (
      view.obstacles.length === 0 &&
      sample.cluster.nodes.every(({ id }) => valueOf(nodeIn(view, id).lag) === 0)
    );
  });
});
afterAll(() => sample.destroy());

const transfer = (
  from: NodeId,
  candidates: readonly NodeId[],
  epoch: number,
  timeoutMs = 10_000,
  attempt = ctx,
): Promise<Promotion> => {
  const options = { candidates, group: 'default', epoch, timeoutMs, pollMs: 50 };
  return requireSwitchover('transfer', system).transfer(sample.cluster, from, options, attempt);
};

test('R-ROLL-7: transfers leadership to the candidate in a later term, idempotently', async () => {
  const from = await sample.leader();
  const [to, other] = followersOf(sample, from);
  const { term } = await sample.status(from);
  const promotion = await transfer(from, [to], term);
  expect(promotion).toMatchObject({ group: 'default', node: to });
  expect(promotion.epoch).toBeGreaterThan(term);
  expect(await sample.leader()).toBe(to);

  const again = await transfer(from, [to, other], term);
  expect(again).toMatchObject({ node: to, epoch: promotion.epoch });
  expect((await sample.status(to)).term).toBe(promotion.epoch);

  const back = await transfer(to, [from], promotion.epoch);
  expect(back).toMatchObject({ node: from });
  expect(back.epoch).toBeGreaterThan(promotion.epoch);
});

test('R-ROLL-8: does not transfer leadership that has already moved to another member', async () => {
  const from = await sample.leader();
  const [moved, candidate] = followersOf(sample, from);
  const { term } = await sample.status(from);
  await transfer(from, [moved], term);
  const after = (await sample.status(moved)).term;
  expect(await codeOf(transfer(from, [candidate], term))).toBe('PRIMARY_MOVED');
  expect(await sample.leader()).toBe(moved);
  expect((await sample.status(moved)).term).toBe(after);
});

test('R-ROLL-8: does not confirm a transfer until the new leader reports a later term', async () => {
  const leader = await sample.leader();
  const [from, other] = followersOf(sample, leader);
  const { term } = await sample.status(leader);
  for (const candidate of [other, leader])
    expect(await codeOf(transfer(from, [candidate], term, 500))).toBe('PROMOTION_UNVERIFIED');
});

test('R-ROLL-8: does not transfer leadership with a stale fencing token', async () => {
  const from = await sample.leader();
  const [to, other] = followersOf(sample, from);
  const { term } = await sample.status(from);
  await createLocalHost()(nodeSpec(sample.cluster, other)).lock.claim({ ...ctx, token: 2 });
  expect(await codeOf(transfer(from, [to], term, 10_000, { ...ctx, token: 1 }))).toBe('EFFECT_OVERTAKEN');
  expect(await sample.leader()).toBe(from);
});

test('R-ROLL-8: skips a frozen candidate, and keeps the leader if no other candidate exists', async () => {
  const from = await sample.leader();
  const [stopped, other] = followersOf(sample, from);
  const { term } = await sample.status(from);
  await sample.pause(stopped);
  expect(await codeOf(transfer(from, [stopped], term, 3000))).toBe('CANDIDATE_BEHIND');
  expect(await sample.leader()).toBe(from);
  expect((await sample.status(from)).term).toBe(term);
  const promotion = await transfer(from, [stopped, other], term);
  expect(promotion.node).toBe(other);
});

test('R-ROLL-8: does not report a transfer without a quorum', async () => {
  const from = await sample.leader();
  const [a, b] = followersOf(sample, from);
  const { term } = await sample.status(from);
  await sample.pause(a);
  await sample.pause(b);
  expect(['CANDIDATE_BEHIND', 'PROMOTION_UNVERIFIED']).toContain(
    await codeOf(transfer(from, [a, b], term, 3000)),
  );
});

test('R-ROLL-5: does not start a member whose data directory is missing or empty', async () => {
  await system.startAsReplica(sample.cluster, 'etcd-1', 'etcd-2', ctx);
  const [one, ...others] = sample.cluster.nodes;
  if (!one) throw new Error('there are nodes');
  const dataDir = join(sample.directory, 'nothing-here');
  const cluster = { ...sample.cluster, nodes: [{ ...one, host: { ...one.host, dataDir } }, ...others] };
  expect(await codeOf(system.startAsReplica(cluster, 'etcd-1', 'etcd-2', ctx))).toBe('SYSTEM_REFUSED');
  await mkdir(dataDir);
  expect(await codeOf(system.startAsReplica(cluster, 'etcd-1', 'etcd-2', ctx))).toBe('SYSTEM_REFUSED');
});

test('R-SPEC-2: rejects reading or changing settings at runtime', async () => {
  const { settings } = system;
  expect(await codeOf(settings.read(sample.cluster, 'etcd-1', 'quota', ctx))).toBe('SYSTEM_REFUSED');
  expect(await codeOf(settings.write(sample.cluster, 'etcd-1', 'quota', '1', ctx))).toBe('SYSTEM_REFUSED');
});

test("R-ROLL-7: finds the canary in each node's local data, except on a frozen node", async () => {
  const leader = await sample.leader();
  const [a, b] = followersOf(sample, leader);
  await system.scratch.create(sample.cluster, ctx);
  await system.scratch.create(sample.cluster, ctx);
  const prove = (token: string, timeoutMs: number) =>
    system.scratch.prove(sample.cluster, { token, from: leader, on: [a, b], timeoutMs, pollMs: 20 }, ctx);
  expect((await prove('one', 5000)).seenOn).toEqual([a, b]);
  await sample.pause(a);
  // The first read of `b` fails, and must be repeated while that of `a` outlasts the timeout.
  const client = createEtcdClient(noSecrets);
  const canary = { token: 'two', from: leader, on: [b, a], timeoutMs: 1500, pollMs: 20 };
  const proof = createScratch(flapping(client, /kv\/range/, false, 1)).prove(sample.cluster, canary, ctx);
  expect((await proof.finally(() => client.close())).seenOn).toEqual([b]);
  await sample.resume(a);
  await sample.put(leader, 'someone/else', 'stays');
  await system.scratch.drop(sample.cluster, ctx);
  await system.scratch.drop(sample.cluster, ctx);
  expect(await sample.get(leader, 'rollgate/canary/one')).toBeUndefined();
  expect(await sample.get(leader, 'rollgate/~owner')).toBeUndefined();
  expect(await sample.get(leader, 'someone/else')).toBe('stays');
});

test('R-ROLL-7: retries a canary write after a lost response, and reports a rejection', async () => {
  const leader = await sample.leader();
  const client = createEtcdClient(noSecrets);
  const canary = { from: leader, on: followersOf(sample, leader), timeoutMs: 5000, pollMs: 20 };
  try {
    await system.scratch.create(sample.cluster, ctx);
    for (const carriedOut of [false, true]) {
      const through = flapping(client, /kv\/(put|range)/, carriedOut, 4);
      const token = `cut-${carriedOut}`;
      const { seenOn } = await createScratch(through).prove(sample.cluster, { ...canary, token }, ctx);
      expect(seenOn).toEqual(canary.on);
      expect(through.asked()).toBe(4);
    }
    const tooLong = 'x'.repeat(2 * 1024 * 1024);
    const refused = system.scratch.prove(sample.cluster, { ...canary, token: tooLong }, ctx);
    expect(await codeOf(refused)).toBe('SYSTEM_REFUSED');
  } finally {
    await system.scratch.drop(sample.cluster, ctx);
    await client.close();
  }
});

test('R-SAGA-1: neither uses nor deletes foreign keys under the scratch prefix', async () => {
  const leader = await sample.leader();
  await sample.put(leader, 'rollgate/mine', 'x');
  expect(await codeOf(system.scratch.create(sample.cluster, ctx))).toBe('SYSTEM_REFUSED');
  expect(await codeOf(system.scratch.drop(sample.cluster, ctx))).toBe('SYSTEM_REFUSED');
  expect(await sample.get(leader, 'rollgate/mine')).toBe('x');
  const elsewhere = { ...sample.cluster, settings: { ...sample.cluster.settings, scratchPrefix: 'other/' } };
  await system.scratch.create(elsewhere, ctx);
  await system.scratch.drop(elsewhere, ctx);
});
