import { describe, expect, it } from 'vitest';
import { awaitedApproval, currentFailure, type NodeId, type RunState } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { inspectMembers } from '../../../lab/etcd/inspect.js';
import type { EtcdSampleCluster } from '../../../lab/etcd/sample-cluster.js';
import { runEtcdScenario } from '../../../lab/scenario/etcd.js';
import {
  approveUntil,
  everyReplacement,
  expectMembers,
  expectProof,
  nodeOf,
  startCounts,
} from '../../support/etcd/proof.js';

const three = ['etcd-1', 'etcd-2', 'etcd-3'];

/** Returns the version and feature level that each member reports. */
const readVersions = async (sample: EtcdSampleCluster): Promise<Record<NodeId, string>> =>
  Object.fromEntries(
    (await inspectMembers(sample)).map((m) => [
      m.node,
      m.kind === 'answering' ? `${m.version} on ${m.clusterVersion}` : 'silent',
    ]),
  );

const switches = (state: RunState) =>
  state.switches.map(({ how, to, at, nodesAtLevel }) => ({ how, to, on: at && [...nodesAtLevel].sort() }));

describe('R-SWITCH-3: rollback by downgrade', () => {
  it('R-SAGA-5: returns every member to 3.5.35 and feature level 3.5 after the version switch', async () => {
    const result = await runEtcdScenario({
      upgrade: { approvals: { before: ['finish'] } },
      during: async ({ sample, until, handle }) => {
        await until('the switch is done', (s) => awaitedApproval(s)?.step === 'finish');
        await expectMembersOf(sample, '3.6.16 on 3.6.0');
        await handle.rollback({ by: 'ann', reason: 'the new version is not wanted' });
      },
      after: ({ sample }) => expectMembers(sample, '3.5.35', '3.5'),
    });
    const { state } = result;
    expectProof(state, 'rolled-back');
    expect(switches(state)).toEqual([
      { how: 'by-last-node', to: '3.6', on: three },
      { how: 'lower', to: '3.5', on: three },
    ]);
    expect(startCounts(result)).toEqual({ 'etcd-1': 2, 'etcd-2': 2, 'etcd-3': 2 });
    expect(state.backups.map((b) => b.name)).toEqual([
      'before-start',
      'before-level-3.6',
      'before-level-3.5',
    ]);
    expect(state.switchovers.map((h) => h.result)).toEqual(['done', 'done']);
  });

  it('cancels an abandoned downgrade in the next run and upgrades every member', async () => {
    let changed = '';
    const result = await runEtcdScenario({
      sample: { version: '3.6.16' },
      upgrade: { to: '3.5.35', approvals: { before: everyReplacement } },
      during: async (context) => {
        const first = await approveUntil(context, (step) => step.startsWith('replace/'));
        changed = nodeOf(first);
        const second = await approveUntil(context, (step) => step.startsWith('replace/') && step !== first);
        expect(second).not.toBe(first);
        await context.handle.abort({ by: 'ann', reason: 'half-way' });
      },
      after: async ({ sample, client, cluster }, { state }) => {
        expectProof(state, 'aborted');
        expect(await readVersions(sample)).toEqual(
          Object.fromEntries(three.map((id) => [id, `${id === changed ? '3.5.35' : '3.6.16'} on 3.5.0`])),
        );
        const handle = await client.start({
          cluster,
          upgrade: RollingUpgradeSpec.parse({
            name: 'up-again',
            cluster: cluster.name,
            to: '3.6.16',
            soak: '300ms',
            switch: { approval: false },
            probe: { writers: 4, interval: '100ms' },
          }),
        });
        const again = await handle.wait();
        expectProof(again, 'completed');
        expect(again.plan?.steps.map((s) => s.id)).toEqual([
          'prepare',
          'cancel/default',
          'switch/default',
          `replace/${changed}`,
          'finish',
        ]);
        expect(switches(again)).toMatchObject([
          { how: 'cancel', to: '3.6' },
          { how: 'by-last-node', to: '3.6', on: three },
        ]);
        await expectMembers(sample, '3.6.16', '3.6');
      },
    });
    expect(startCounts(result)).toEqual(Object.fromEntries(three.map((id) => [id, id === changed ? 1 : 0])));
    expect(result.state.switchovers).toEqual([]);
  });

  it('R-SWITCH-4, R-SAGA-3: stays on feature level 3.5 if the approval expires or is rejected', async () => {
    let last = '';
    const result = await runEtcdScenario({
      upgrade: { switch: { approval: true }, approvals: { expireAfter: '4s' }, onFailure: 'wait' },
      during: async ({ sample, until, handle }) => {
        const blocked = (code: string) =>
          until(`blocked by ${code}`, (s) => s.status.kind === 'blocked' && currentFailure(s)?.code === code);
        const waiting = await until('the switch waits', (s) => awaitedApproval(s)?.step === 'switch/default');
        last = waiting.nodes.find((n) => n.status === 'pending')?.id ?? '';
        const before = await readVersions(sample);
        await blocked('APPROVAL_EXPIRED');
        await handle.retry({ by: 'ann', reason: 'to be asked again' });
        await until('the switch waits again', (s) => awaitedApproval(s)?.step === 'switch/default');
        await handle.reject({ by: 'ann', reason: 'not today' });
        await blocked('APPROVAL_REJECTED');
        expect(await readVersions(sample)).toEqual(before);
        expect(before).toEqual(
          Object.fromEntries(three.map((id) => [id, `${id === last ? '3.5.35' : '3.6.16'} on 3.5.0`])),
        );
        await handle.rollback({ by: 'ann', reason: 'not today' });
      },
      after: ({ sample }) => expectMembers(sample, '3.5.35', '3.5'),
    });
    const { state } = result;
    expectProof(state, 'rolled-back');
    expect(startCounts(result)).toEqual(Object.fromEntries(three.map((id) => [id, id === last ? 0 : 2])));
    // The feature level never rose, so the rollback did not have to lower it.
    expect(switches(state)).toEqual([{ how: 'by-last-node', to: '3.6', on: undefined }]);
    expect(state.decisions.map((d) => d.action)).toEqual(['approval-expired', 'retry', 'reject', 'rollback']);
  });
});

async function expectMembersOf(sample: EtcdSampleCluster, wanted: string): Promise<void> {
  expect(await readVersions(sample)).toEqual(Object.fromEntries(three.map((id) => [id, wanted])));
}
