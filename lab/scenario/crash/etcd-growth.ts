import { rm } from 'node:fs/promises';
import { nodeSpec, awaitedApproval } from '../../../core/index.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { type EtcdCrash, hasData, onEtcd, withData } from './etcd.js';
import type { CrashScenario } from './scenario.js';

const joining = ['clearNode', 'fillNode', 'startJoiner', 'admitNode'] as const;
const single = { standalone: true, version: '3.6.16', artifacts: ['3.6.16'] } as const;
const probe = { writers: 4, interval: '100ms' };
const add = ['etcd-2', 'etcd-3'];

const crashes: Readonly<Record<string, EtcdCrash>> = {
  'etcd-growth': {
    title: 'a single etcd member grows to three',
    activities: [...joining, 'installArtifact', 'noteProven'],
    scenario: { sample: single, growth: { add, probe }, before: withData, after: hasData('etcd-3') },
    outcome: 'completed',
    version: '3.6.16',
    level: '3.6',
    members: 3,
    switchovers: 2,
    starts: { 'etcd-1': 1, 'etcd-2': 2, 'etcd-3': 2 },
  },
  'etcd-rebuild': {
    title: 'an etcd member that lost its data is rebuilt, and the cluster grows to five',
    activities: joining,
    scenario: {
      sample: { spares: ['etcd-4', 'etcd-5'] },
      growth: { rebuild: ['etcd-3'], add: ['etcd-4', 'etcd-5'], probe },
      async before(sample) {
        await withData(sample);
        await sample.stop(['etcd-3']);
        await rm(layoutOf(nodeSpec(sample.cluster, 'etcd-3')).dataDir, { recursive: true });
        await sample.leader();
        return sample.cluster;
      },
      after: hasData('etcd-3'),
    },
    outcome: 'completed',
    version: '3.5.35',
    level: '3.5',
    members: 5,
    switchovers: 2,
    starts: { 'etcd-1': 1, 'etcd-2': 1, 'etcd-3': 2, 'etcd-4': 2, 'etcd-5': 2 },
  },
  'etcd-growth-back': {
    title: 'etcd growth is rolled back to the original member',
    activities: ['withdrawNode'],
    scenario: {
      sample: single,
      growth: { add, probe, approvals: { before: add.map((node) => `restart/${node}`) } },
      before: withData,
      async during({ until, handle }) {
        await until('all have joined', (s) => awaitedApproval(s)?.step.startsWith('restart/') === true);
        await handle.rollback({ by: 'the test' });
      },
      after: hasData('etcd-1'),
    },
    outcome: 'rolled-back',
    version: '3.6.16',
    level: '3.6',
    members: 1,
    out: add,
    switchovers: 0,
    starts: { 'etcd-1': 0, 'etcd-2': 1, 'etcd-3': 1 },
  },
};

/** Returns the crash scenarios that add, rebuild and withdraw members of a local etcd cluster. */
export const etcdGrowthCrashes = (): Record<string, CrashScenario> => onEtcd(crashes);
