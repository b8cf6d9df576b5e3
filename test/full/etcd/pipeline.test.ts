import { describe, expect, it } from 'vitest';
import { runEtcdScenario } from '../../../lab/scenario/etcd.js';
import { inspectMembers } from '../../../lab/etcd/inspect.js';

describe('R-SWITCH-5: etcd is upgraded one minor version at a time', () => {
  it('upgrades 3.5.35 → 3.6.16 → 3.7.3 in one run with two version switches', async () => {
    const { state } = await runEtcdScenario({
      pipeline: {},
      // 3.7 cannot read Raft log entries written by 3.5, so 3.6 must take a snapshot after the last of them.
      sample: { args: ['--snapshot-count=50'] },
      during: async ({ until }) => {
        await until('the last stage has ended', (s) => s.pipeline?.stages[1]?.outcome !== undefined);
      },
      after: async ({ sample }) => {
        for (const member of await inspectMembers(sample)) {
          expect(member).toMatchObject({ version: '3.7.3', clusterVersion: '3.7.0', members: 3 });
        }
      },
    });
    expect(state.pipeline?.stages.map((s) => [s.to, s.outcome])).toEqual([
      ['3.6.16', 'completed'],
      ['3.7.3', 'completed'],
    ]);
    expect(state.writes).toMatchObject({ lost: 0, linearizability: { verdict: 'linearizable' } });
    expect(state.switches.map((s) => [s.from, s.to, s.nodesAtLevel.length])).toEqual([['3.6', '3.7', 3]]);
  });
});
