import { setTimeout as delay } from 'node:timers/promises';
import { chmod, cp, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type ClusterSpec, valueOf, awaitedApproval } from '../../../core/index.js';
import { digestDirectory } from '../../../adapters/hosts/artifact-digest.js';
import { inspectMembers } from '../../etcd/inspect.js';
import type { EtcdSampleCluster } from '../../etcd/sample-cluster.js';
import { type EtcdScenario, runEtcdScenario } from '../etcd.js';
import type { ScenarioContext, ScenarioResult } from '../run.js';
import { type CrashExpectation, crashScenario, type CrashScenario, type Expect } from './scenario.js';
import type { CheckedActivities } from '../../../core/run/all-activities.js';

type Activity = keyof CheckedActivities;

/** An etcd crash scenario (see `scenario.ts`) and its expected final state. */
export interface EtcdCrash extends CrashExpectation {
  readonly scenario: EtcdScenario;
  /** The final server version of every member. `level` is the final cluster version. */
  readonly version: string;
  readonly level: string;
  readonly members: number;
  /** Nodes that must not be members at the end. */
  readonly out?: readonly string[];
  /** The expected number of leadership transfers. */
  readonly switchovers: number;
  /** How many times the run must have started each node. */
  readonly starts: Readonly<Record<string, number>>;
}

const upgradeActivities: readonly Activity[] = [
  'holdData',
  'saveBackup',
  'createScratch',
  'startProbe',
  'drainNode',
  'stopNode',
  'fetchArtifacts',
  'installArtifact',
  'startNode',
  'proveReplication',
  'restoreNode',
  'settlePrimary',
  'stopProbe',
  'dropScratch',
  'releaseData',
  'writeReport',
];

const onEachNode = (times: number): Record<string, number> => ({
  'etcd-1': times,
  'etcd-2': times,
  'etcd-3': times,
});

const crashes: Readonly<Record<string, EtcdCrash>> = {
  'etcd-up': {
    title: 'etcd 3.5.35 → 3.6.16 with the version switch',
    activities: upgradeActivities,
    scenario: {},
    outcome: 'completed',
    version: '3.6.16',
    level: '3.6',
    members: 3,
    switchovers: 1,
    starts: onEachNode(1),
  },
  'etcd-down': {
    title: 'etcd 3.6.16 → 3.5.35 by the downgrade',
    activities: [...upgradeActivities, 'startDowngrade'],
    scenario: { sample: { version: '3.6.16' }, upgrade: { to: '3.5.35' } },
    outcome: 'completed',
    version: '3.5.35',
    level: '3.5',
    members: 3,
    switchovers: 1,
    starts: onEachNode(1),
  },
  'etcd-cancelled': {
    title: 'a downgrade that is aborted before any member has changed',
    activities: ['startDowngrade', 'cancelDowngrade'],
    scenario: {
      sample: { version: '3.6.16' },
      upgrade: {
        to: '3.5.35',
        approvals: { before: ['replace/etcd-1', 'replace/etcd-2', 'replace/etcd-3'] },
      },
      during: async ({ until, handle }) => {
        await until(
          'the feature level is downgraded',
          (s) => awaitedApproval(s)?.step.startsWith('replace/') === true,
        );
        await handle.abort({ by: 'the test' });
      },
    },
    outcome: 'aborted',
    version: '3.6.16',
    level: '3.6',
    members: 3,
    switchovers: 0,
    starts: onEachNode(0),
  },
  formation: {
    title: 'a standalone becomes three members, another one leads, and the seed leaves',
    activities: [
      'writeMode',
      'stopStandalone',
      'snapshotStandalone',
      'restoreSeed',
      'verifySeed',
      'finalizeSeed',
      'installArtifact',
      'startNode',
      'createScratch',
      'startProbe',
      'addLearner',
      'startMember',
      'promoteLearner',
      'proveReplication',
      'settlePrimary',
      'removeMember',
      'stopProbe',
      'dropScratch',
      'writeReport',
    ],
    scenario: {
      formation: { leader: 'etcd-2', remove: ['etcd-1'] },
      before: withData,
      after: hasData('etcd-2'),
    },
    outcome: 'completed',
    version: '3.6.16',
    level: '3.6',
    members: 2,
    out: ['etcd-1'],
    switchovers: 1,
    starts: { 'etcd-1': 1, 'etcd-2': 1, 'etcd-3': 1 },
  },
  'by-membership': {
    title: 'etcd 3.5.35 → 3.6.16 by replacing all three members',
    activities: [
      'saveBackup',
      'createScratch',
      'startProbe',
      'installArtifact',
      'addLearner',
      'startMember',
      'promoteLearner',
      'proveReplication',
      'removeMember',
      'settlePrimary',
      'stopProbe',
      'dropScratch',
      'writeReport',
    ],
    scenario: {
      sample: { spares: ['etcd-4', 'etcd-5', 'etcd-6'] },
      upgrade: {
        strategy: 'by-membership',
        replacements: { 'etcd-1': 'etcd-4', 'etcd-2': 'etcd-5', 'etcd-3': 'etcd-6' },
      },
    },
    outcome: 'completed',
    version: '3.6.16',
    level: '3.6',
    members: 3,
    out: ['etcd-1', 'etcd-2', 'etcd-3'],
    switchovers: 1,
    starts: { ...onEachNode(0), 'etcd-4': 1, 'etcd-5': 1, 'etcd-6': 1 },
  },
  'formation-back': {
    title: 'a formation rolls back to the standalone after the seed restore fails',
    activities: ['writeMode', 'stopStandalone', 'restoreStandalone'],
    scenario: {
      formation: { onFailure: 'rollback', probe: { enabled: false } },
      before: async (sample) => withBrokenRestore(sample, await withData(sample)),
      after: hasData('etcd-1'),
    },
    outcome: 'rolled-back',
    version: '3.6.16',
    level: '3.6',
    members: 1,
    out: ['etcd-2', 'etcd-3'],
    switchovers: 0,
    starts: { 'etcd-1': 1, 'etcd-2': 0, 'etcd-3': 0 },
  },
};

/** Returns the crash scenarios for etcd upgrades, downgrades and cluster formation. */
export const etcdCrashes = (): Record<string, CrashScenario> => onEtcd(crashes);

export const onEtcd = (all: Readonly<Record<string, EtcdCrash>>): Record<string, CrashScenario> =>
  Object.fromEntries(
    Object.entries(all).map(([name, crash]) => [
      name,
      crashScenario<EtcdSampleCluster>(crash, {
        run: (steps) =>
          runEtcdScenario({
            ...crash.scenario,
            // These runs spend minutes waiting for worker restarts. A light load is sufficient and saves CPU
            // time.
            upgrade: { probe: { writers: 4, interval: '100ms' }, ...crash.scenario.upgrade },
            ...steps,
          }),
        judge: (expect, context, result) => judge(crash, expect, context, result),
        proven: hasProbe(crash),
      }),
    ]),
  );

/** A formation that rolls back never has a cluster for the probe to write to. */
const hasProbe = ({ scenario, outcome }: EtcdCrash): boolean =>
  scenario.formation === undefined || outcome === 'completed';

async function judge(
  crash: EtcdCrash,
  expect: Expect,
  context: ScenarioContext<EtcdSampleCluster>,
  result: ScenarioResult,
): Promise<void> {
  const { state, journals } = result;
  if (hasProbe(crash)) expect('history', state.writes?.linearizability?.verdict, 'linearizable');
  expect('switchovers', state.switchovers.filter((h) => h.result === 'done').length, crash.switchovers);
  for (const [node, times] of Object.entries(crash.starts)) {
    const starts = (journals[node] ?? []).filter((l) => l.action === 'start');
    expect(`${node} was started`, starts.length, times);
  }
  const readMembers = async () =>
    (await inspectMembers(context.sample)).filter((f) => crash.out?.includes(f.node) !== true);
  const level = `${crash.level}.0`;
  let facts = await readMembers();
  // After a canceled downgrade, the leader takes a few seconds to raise the cluster version again.
  for (let i = 0; i < 40 && facts.some((f) => f.kind === 'answering' && f.clusterVersion !== level); i++) {
    await delay(500);
    facts = await readMembers();
  }
  for (const fact of facts) {
    if (fact.kind === 'silent') {
      expect(`connection error of ${fact.node}`, fact.reason, '');
      continue;
    }
    expect(`version of ${fact.node}`, fact.version, crash.version);
    expect(`feature level of ${fact.node}`, fact.clusterVersion, level);
    expect(`members that ${fact.node} knows`, fact.members, crash.members);
    expect(`learners and unstarted members on ${fact.node}`, [fact.learners, fact.unstarted], [0, 0]);
    expect(`downgrade on ${fact.node}`, valueOf(fact.downgrade), false);
    expect(`rollgate keys on ${fact.node}`, fact.scratchKeys, 0);
  }
  expect('leaders', facts.filter((f) => f.kind === 'answering' && f.isLeader).length, 1);
  await crash.scenario.after?.(context, result);
}

const keys = 50;

/** Writes the sample keys that `hasData` verifies after the run. */
export async function withData(sample: EtcdSampleCluster): Promise<ClusterSpec> {
  for (let i = 0; i < keys; i++) await sample.put('etcd-1', `before/${i}`, `value ${i}`);
  return sample.cluster;
}

export function hasData(node: string): NonNullable<EtcdScenario['after']> {
  return async ({ sample }) => {
    for (let i = 0; i < keys; i++) {
      const value = await sample.get(node, `before/${i}`, { local: true });
      if (value !== `value ${i}`) throw new Error(`before/${i} is ${value ?? 'not there'} on ${node}`);
    }
  };
}

/** Returns the spec with an artifact whose digest and server are valid, but whose `etcdutl` always fails. */
async function withBrokenRestore(sample: EtcdSampleCluster, cluster: ClusterSpec): Promise<ClusterSpec> {
  const original = cluster.artifacts['3.6.16'];
  if (!original?.path) throw new Error('the sample has no artifact of 3.6.16');
  const path = join(sample.directory, 'broken-3.6.16');
  await cp(original.path, path, { recursive: true });
  const binary = join(path, 'etcdutl');
  await writeFile(binary, '#!/bin/sh\necho "snapshot restore: input/output error" >&2\nexit 1\n');
  await chmod(binary, 0o755);
  const artifact = { path, sha256: await digestDirectory(path) };
  return { ...cluster, artifacts: { ...cluster.artifacts, '3.6.16': artifact } };
}
