import { expect, it } from 'vitest';
import { type ClusterSpec, messageOf, type NodeId, outcomeOf } from '../../../core/index.js';
import { inspectMembers } from '../../../lab/etcd/inspect.js';
import type { EtcdSampleCluster } from '../../../lab/etcd/sample-cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { runEtcdScenario } from '../../../lab/scenario/etcd.js';
import {
  addMember,
  install,
  join,
  readServerLog,
  promote,
  expectReplication,
} from '../../support/etcd/manual-operations.js';

const nodes: readonly NodeId[] = ['etcd-1', 'etcd-2', 'etcd-3'];

/** Grows the cluster from etcd-1: the other members join as learners and are promoted on 3.5.19. */
async function growByLearners(sample: EtcdSampleCluster): Promise<ClusterSpec> {
  for (const [i, node] of nodes.entries()) {
    if (i === 0) continue;
    await addMember(sample, 'etcd-1', node, { learner: true });
    await install(sample, node, '3.5.19');
    await join(sample, node, nodes.slice(0, i + 1));
    await promote(sample, 'etcd-1', node);
  }
  await expectReplication(sample, 'etcd-1', nodes);
  return sample.cluster;
}

const versions = async (sample: EtcdSampleCluster): Promise<string[]> =>
  (await inspectMembers(sample)).map((m) => (m.kind === 'answering' ? m.version : 'silent'));

/** Starts the member and expects it to exit with a fatal error about learners. */
async function expectCrashOnStart(sample: EtcdSampleCluster, node: NodeId): Promise<void> {
  // Whether the start is reported as failed depends on how soon etcd exits.
  await Promise.allSettled([sample.start(node)]);
  const fatal = /"level":"fatal".*"error":"membership: too many learner members in cluster"/;
  await expect.poll(() => readServerLog(sample, node), { timeout: 20_000 }).toMatch(fatal);
  await expect.poll(() => sample.pid(node).catch(messageOf)).toBe(`${node} does not run: it is stopped`);
}

it('R-PLAN-2: rejects the upgrade path 3.5.19 → 3.6.16, which would crash every member', async () => {
  const { state } = await runEtcdScenario({
    sample: { standalone: true, version: '3.5.19', artifacts: ['3.5.35', '3.6.16'] },
    before: growByLearners,
    after: async ({ sample }, { journals }) => {
      expect(Object.values(journals)).toEqual([[], [], []]);
      expect(await versions(sample)).toEqual(['3.5.19', '3.5.19', '3.5.19']);
      await sample.put('etcd-1', 'before', 'the upgrade');

      // Bypass the upgrade path check and upgrade the members manually, one at a time, as a run would.
      for (const node of nodes) {
        await sample.stop([node]);
        await install(sample, node, '3.6.16');
        await expectCrashOnStart(sample, node);
      }
      expect(await versions(sample)).toEqual(['silent', 'silent', 'silent']);

      // The same data reaches 3.6.16 through the intermediate version that the plan recommends.
      for (const version of ['3.5.35', '3.6.16']) {
        for (const node of nodes) await install(sample, node, version);
        await Promise.all(nodes.map((node) => sample.start(node)));
        await until(`every member serves on ${version}`, async () => {
          expect(await versions(sample)).toEqual(nodes.map(() => version));
          return (await sample.get('etcd-3', 'before')) === 'the upgrade';
        });
        await expectReplication(sample, await sample.leader(), nodes);
        if (version !== '3.6.16') await sample.stop();
      }
    },
  });
  expect(outcomeOf(state)).toBe('failed');
  expect(state.plan?.refusals).toEqual([
    expect.objectContaining({
      code: 'MISSING_WAYPOINT',
      message: expect.stringMatching(/3\.5\.19 .* 3\.6\.16/) as string,
      remedy: expect.stringContaining('3.5.19 → 3.5.35 → 3.6.16') as string,
    }),
  ]);
});
