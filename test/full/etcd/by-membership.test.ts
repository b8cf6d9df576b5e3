import { describe, expect, it } from 'vitest';
import { awaitedApproval, currentFailure, type NodeId, type RunState } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { inspectMembers } from '../../../lab/etcd/inspect.js';
import type { EtcdSampleCluster } from '../../../lab/etcd/sample-cluster.js';
import { runEtcdScenario } from '../../../lab/scenario/etcd.js';
import { expectInitialData, only, withData } from '../../support/etcd/data.js';
import { expectMembers, expectProof, startCounts } from '../../support/etcd/proof.js';

const old: readonly NodeId[] = ['etcd-1', 'etcd-2', 'etcd-3'];
const fresh: readonly NodeId[] = ['etcd-4', 'etcd-5', 'etcd-6'];
const replacements: Readonly<Record<NodeId, NodeId>> = {
  'etcd-1': 'etcd-4',
  'etcd-2': 'etcd-5',
  'etcd-3': 'etcd-6',
};
const strategy = { strategy: 'by-membership', replacements };
const sample = { spares: fresh };

const none = Object.fromEntries(old.map((id) => [id, 0]));
const all = Object.fromEntries(fresh.map((id) => [id, 1]));

const membersOf = async (cluster: EtcdSampleCluster, by: NodeId): Promise<string[]> =>
  (await cluster.members(by)).map((m) => m.name).sort();

const reachableNodes = async (cluster: EtcdSampleCluster): Promise<NodeId[]> =>
  (await inspectMembers(cluster)).filter((m) => m.kind === 'answering').map((m) => m.node);

const stepIds = (state: RunState): string[] => state.steps.map((s) => s.id);

describe.concurrent('R-ROLL-11: upgrade by adding new members and removing old ones', () => {
  it('removes the previous leader last, after approval, and rejects a rollback after the version switch', async () => {
    let leader = '';
    const result = await runEtcdScenario({
      sample,
      upgrade: {
        ...strategy,
        switch: { approval: true },
        approvals: { before: ['finish'] },
        onFailure: 'wait',
      },
      before: withData,
      during: async ({ sample, until, handle }) => {
        const waits = await until('the switch waits', (s) => awaitedApproval(s)?.step === 'switch/default');
        const [left = '', ...others] = await membersOf(sample, 'etcd-4');
        expect(others).toEqual(fresh);
        // The remaining old member is the previous leader. It is not predicted, because an election may
        // occur.
        leader = left;
        expect(fresh).toContain(await sample.leader());
        const facts = await inspectMembers(only(sample, [leader, ...fresh]));
        expect(facts.map((f) => f.kind === 'answering' && f.clusterVersion)).toEqual(
          facts.map(() => '3.5.0'),
        );
        await handle.approve({ by: 'ann', planHash: waits.plan?.hash });

        await until('it is done', (s) => awaitedApproval(s)?.step === 'finish');
        await handle.rollback({ by: 'ann', reason: 'to see that it is refused' });
        const blocked = await until('it is refused', (s) => s.status.kind === 'blocked');
        expect(currentFailure(blocked)).toMatchObject({
          code: 'STUCK',
          remedy: expect.stringContaining('strategy in-place') as string,
        });
        await handle.abort({ by: 'ann' });
      },
      after: async ({ sample, client, cluster }) => {
        await expectMembers(only(sample, fresh), '3.6.16', '3.6');
        await expectInitialData(sample, fresh);
        expect(await reachableNodes(sample)).toEqual(fresh);
        const upgrade = (to: string, exchanged: Readonly<Record<NodeId, NodeId>>) =>
          RollingUpgradeSpec.parse({
            name: 'u',
            cluster: cluster.name,
            to,
            ...strategy,
            replacements: exchanged,
          });
        expect((await client.plan(cluster, upgrade('3.6.16', replacements))).kind).toBe('done');
        const back = Object.fromEntries(Object.entries(replacements).map(([o, f]) => [f, o]));
        const down = await client.plan(cluster, upgrade('3.5.35', back));
        expect(down.kind).toBe('refused');
        expect(down.refusals.map((r) => r.code)).toContain('DOWNGRADE_IN_PLACE_ONLY');
      },
    });
    const { state } = result;
    expectProof(state, 'aborted');
    expect(state.plan?.pointOfNoReturn).toBe('switch/default');
    const removed = stepIds(state).filter((id) => id.startsWith('remove/'));
    expect(removed).toHaveLength(3);
    expect(removed.at(-1)).toBe(`remove/${leader}`);
    expect(stepIds(state).indexOf('switch/default')).toBe(stepIds(state).indexOf(`remove/${leader}`) - 1);
    expect(state.switchovers).toMatchObject([{ from: leader, result: 'done' }]);
    expect(startCounts(result)).toEqual({ ...none, ...all });
  });

  it('R-SAGA-5: adds the old members again on a rollback before the version switch', async () => {
    const result = await runEtcdScenario({
      sample,
      upgrade: { ...strategy, switch: { approval: true } },
      before: withData,
      during: async ({ until, handle }) => {
        await until('the switch waits', (s) => awaitedApproval(s)?.step === 'switch/default');
        await handle.rollback({ by: 'ann', reason: 'not today' });
      },
      after: async ({ sample }) => {
        await expectMembers(only(sample, old), '3.5.35', '3.5');
        await expectInitialData(sample, old);
        expect(await reachableNodes(sample)).toEqual(old);
      },
    });
    const { state } = result;
    expectProof(state, 'rolled-back');
    // Two old members were removed and started again. The leader only transferred its leadership.
    expect(Object.values(startCounts(result)).sort()).toEqual([0, 1, 1, 1, 1, 1]);
    expect(state.switches.every((s) => s.at === undefined)).toBe(true);
  });
});
