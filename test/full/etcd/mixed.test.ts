import { expect, it } from 'vitest';
import type { NodeId } from '../../../core/index.js';
import type { EtcdSampleCluster } from '../../../lab/etcd/sample-cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { runEtcdScenario } from '../../../lab/scenario/etcd.js';
import {
  addMember,
  emptyData,
  join,
  readServerLog,
  promote,
  removeMember,
  expectReplication,
  transferLeadership,
} from '../../support/etcd/manual-operations.js';
import {
  approveUntil,
  everyReplacement,
  expectMembers,
  expectProof,
  nodeOf,
  startCounts,
} from '../../support/etcd/proof.js';

const three: readonly NodeId[] = ['etcd-1', 'etcd-2', 'etcd-3'];
const allExcept = (...ids: readonly NodeId[]): readonly NodeId[] => three.filter((id) => !ids.includes(id));
const one = ([id]: readonly NodeId[]): NodeId => id ?? '';

/** Kills and restarts the leader, verifies the election and replication, and returns the new leader. */
async function killLeader(sample: EtcdSampleCluster, leader: NodeId): Promise<NodeId> {
  const { term } = await sample.status(leader);
  await sample.kill(leader);
  const elected = await sample.leader();
  expect((await sample.status(elected)).term).toBeGreaterThan(term);
  await expectReplication(sample, elected, allExcept(leader));
  await sample.start(leader);
  await expectReplication(sample, elected, three);
  return elected;
}

/** Transfers leadership to `to` and verifies that its writes reach every member. */
async function makeLeader(sample: EtcdSampleCluster, to: NodeId): Promise<void> {
  await transferLeadership(sample, to);
  await expectReplication(sample, to, three);
}

/**
 * Removes the member, deletes its data and adds it again. The leader has compacted its Raft log, so it must
 * send a snapshot.
 */
async function rebuildMember(
  sample: EtcdSampleCluster,
  node: NodeId,
  { leader, learner }: { leader: NodeId; learner: boolean },
): Promise<void> {
  const logOffset = (await readServerLog(sample, node)).length;
  await sample.stop([node]);
  await removeMember(sample, leader, node);
  expect(await sample.members(leader)).toHaveLength(2);
  await emptyData(sample, node);
  await addMember(sample, leader, node, { learner });
  await join(sample, node, three);
  const sender = BigInt((await sample.status(leader)).memberId).toString(16);
  await until(`${node} has a snapshot from ${leader}`, async () =>
    (await readServerLog(sample, node))
      .slice(logOffset)
      .split('\n')
      .some((l) => l.includes('received and saved database snapshot') && l.includes(`"${sender}"`)),
  );
  if (learner) await promote(sample, leader, node);
  await expectReplication(sample, leader, three);
  expect(await sample.get(node, 'before', { local: true })).toBe('the run');
  expect((await sample.status(leader)).isLeader).toBe(true);
}

it('R-ROLL-10: elections, snapshots and membership changes work in both directions with mixed versions', async () => {
  const seen: string[] = [];
  const result = await runEtcdScenario({
    // The Raft log of a restarted leader contains only the entries after its last snapshot.
    sample: { args: ['--snapshot-count=50', '--experimental-snapshot-catchup-entries=10'] },
    upgrade: { approvals: { before: everyReplacement } },
    before: async (sample) => {
      await sample.put('etcd-1', 'before', 'the run');
      return sample.cluster;
    },
    during: async (context) => {
      const { sample } = context;
      const isReplacement = (step: string) => step.startsWith('replace/');
      const versionOf = async (node: NodeId) => (await sample.status(node)).version.slice(0, 3);
      const first = await approveUntil(context, isReplacement);
      const second = await approveUntil(context, (s) => isReplacement(s) && s !== first);

      // One member is upgraded at this point.
      const [fresh, next] = [nodeOf(first), nodeOf(second)];
      const old = one(allExcept(fresh, next));
      await makeLeader(sample, fresh);
      await makeLeader(sample, old);
      await makeLeader(sample, fresh);
      await rebuildMember(sample, next, { leader: fresh, learner: false });
      seen.push(`snapshot ${await versionOf(fresh)} → ${await versionOf(next)}`);
      const oldElected = await killLeader(sample, fresh);
      seen.push(`${await versionOf(oldElected)} elected`);
      await makeLeader(sample, old);

      // Two members are upgraded at this point.
      const third = await approveUntil(context, (s) => isReplacement(s) && s !== first && s !== second);
      expect(nodeOf(third)).toBe(old);
      await makeLeader(sample, old);
      const newElected = await killLeader(sample, old);
      seen.push(`${await versionOf(newElected)} elected`);
      await makeLeader(sample, old);
      await rebuildMember(sample, next, { leader: old, learner: true });
      seen.push(`snapshot ${await versionOf(old)} → ${await versionOf(next)}`);
      // The last member has become the leader since the run requested approval, and the run must notice that.
      await approveUntil(context);
    },
    after: ({ sample }) => expectMembers(sample, '3.6.16', '3.6'),
  });
  expect(seen).toEqual(['snapshot 3.6 → 3.5', '3.5 elected', '3.6 elected', 'snapshot 3.5 → 3.6']);
  expectProof(result.state, 'completed');
  expect(startCounts(result)).toEqual({ 'etcd-1': 1, 'etcd-2': 1, 'etcd-3': 1 });
});
