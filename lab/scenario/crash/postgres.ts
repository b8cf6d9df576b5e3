import { Client } from 'pg';
import { awaitedApproval, currentFailure, type NodeId } from '../../../core/index.js';
import type { SampleCluster } from '../../postgres/sample-cluster.js';
import { inspectNodes } from '../leftovers.js';
import { runScenario, type Scenario, type ScenarioContext, type ScenarioResult } from '../run.js';
import { type CrashExpectation, crashScenario, type CrashScenario, type Expect } from './scenario.js';
import type { CheckedActivities } from '../../../core/run/all-activities.js';

type Activity = keyof CheckedActivities;

/** The worker is restarted several times during one switchover, which can take minutes on a busy host. */
const timeouts = { switchover: '3m' };

/** Returns the crash scenarios (see `scenario.ts`) for rolling upgrades of a local PostgreSQL cluster. */
export const postgresCrashes = (): Record<string, CrashScenario> =>
  Object.fromEntries(
    Object.entries(crashes).map(([name, crash]) => [
      name,
      crashScenario<SampleCluster>(crash, {
        run: (steps) =>
          runScenario({ ...crash.scenario, upgrade: { timeouts, ...crash.scenario.upgrade }, ...steps }),
        judge: (expect, context, result) => judge(crash, expect, context, result),
      }),
    ]),
  );

interface PostgresCrash extends CrashExpectation {
  readonly scenario: Scenario;
  readonly version: string;
  /** The expected number of promotions. */
  readonly switchovers: number;
  /** How many times each node must have been stopped, installed and started. */
  readonly swaps: Readonly<Record<NodeId, number>>;
  /** A node that a switchover has stopped, and started again as a replica. */
  readonly fenced?: NodeId;
  /**
   * The promotion candidate. Crash recovery may restart it once, because a promotion may have been requested.
   */
  readonly candidate?: NodeId;
}

/** The mutating activities of a rolling upgrade. */
export const upgradeActivities: readonly Activity[] = [
  'holdData',
  'createScratch',
  'startProbe',
  'drainNode',
  'stopNode',
  'fetchArtifacts',
  'installArtifact',
  'startNode',
  'proveReplication',
  'restoreNode',
  'prepareSwitchover',
  'settlePrimary',
  'stopProbe',
  'dropScratch',
  'releaseData',
  'writeReport',
];

const switchover = { from: 'pg-1', steps: ['fence', 'promote', 'rejoin'] } as const;

const crashes: Readonly<Record<string, PostgresCrash>> = {
  forward: {
    title: 'a rolling upgrade 17.5 → 17.10',
    activities: upgradeActivities,
    switchover,
    scenario: {},
    outcome: 'completed',
    version: '17.10',
    switchovers: 1,
    swaps: { 'pg-1': 1, 'pg-2': 1, 'pg-3': 1 },
  },
  back: {
    title: 'a rolling upgrade that the operator rolls back at its last step',
    activities: upgradeActivities,
    switchover,
    scenario: {
      upgrade: { approvals: { before: ['replace/pg-1'] } },
      during: async ({ until, handle }) => {
        await until('the switchover is complete', (s) => s.switchovers.some((h) => h.result === 'done'));
        await handle.rollback({ by: 'the test', reason: 'to roll back from the last step' });
      },
    },
    outcome: 'rolled-back',
    version: '17.5',
    switchovers: 2,
    swaps: { 'pg-2': 2, 'pg-3': 2 },
    fenced: 'pg-2',
  },
  restored: {
    title: 'a switchover that cannot find a candidate and is undone',
    activities: ['settlePrimary'],
    switchover: { from: 'pg-1', steps: ['fence', 'resume'] },
    scenario: {
      // The scenario waits for this timeout, which includes the replacement of two killed or frozen workers.
      upgrade: { approvals: { before: ['switchover'] }, timeouts: { switchover: '90s' }, onFailure: 'wait' },
      during: async ({ until, handle, sample }) => {
        const waiting = await until('the switchover waits', (s) => awaitedApproval(s) !== undefined);
        const resume = await pauseReplayAtFence(sample, ['pg-2', 'pg-3']);
        await handle.approve({ by: 'the test', planHash: waiting.plan?.hash });
        await until('no candidate is found', (s) => currentFailure(s)?.code === 'CANDIDATE_BEHIND');
        await resume();
        await until('the switchover is undone', (s) => s.status.kind === 'blocked');
        await handle.abort({ by: 'the test' });
      },
    },
    outcome: 'aborted',
    version: '',
    switchovers: 0,
    swaps: { 'pg-1': 0, 'pg-2': 1, 'pg-3': 1 },
    candidate: 'pg-2',
  },
  borrowed: {
    title: 'two nodes: the only synchronous replica restarts, with the risk acknowledged',
    activities: ['borrowSetting', 'giveBackSetting'],
    scenario: {
      sample: { nodes: 2 },
      upgrade: { accept: ['sole-synchronous-replica-down'] },
    },
    outcome: 'completed',
    version: '17.10',
    switchovers: 1,
    swaps: { 'pg-1': 1, 'pg-2': 1 },
  },
};

async function judge(
  crash: PostgresCrash,
  expect: Expect,
  context: ScenarioContext,
  { journals }: ScenarioResult,
): Promise<void> {
  for (const [node, times] of Object.entries(crash.swaps)) {
    const count = (action: string): number =>
      (journals[node] ?? []).filter((l) => l.action === action).length;
    expect(`${node} was installed`, count('install'), times);
    const starts = node === crash.fenced ? times + 1 : times;
    const restarts = node === crash.candidate && count('start') === starts + 1 ? 1 : 0;
    if (node !== 'pg-1') expect(`${node} was started`, count('start') - restarts, starts);
  }
  const facts = await inspectNodes(context.sample);
  const names = new Set(facts.map((f) => f.synchronousStandbyNames));
  expect('settings that differ', names.size, 1);
  expect('primaries', facts.filter((f) => f.primary).length, 1);
  for (const fact of facts) {
    if (crash.version !== '') expect(`version of ${fact.id}`, fact.version, crash.version);
    expect(`timeline of ${fact.id}`, fact.timeline, 1 + crash.switchovers);
    expect(`rollgate objects on ${fact.id}`, fact.ours, []);
    expect(`idle slots on ${fact.id}`, fact.idleSlots, []);
  }
}

/**
 * Pauses WAL replay on the candidates just before the primary is fenced, so that they pass all checks but
 * cannot catch up. Returns a function that resumes replay.
 */
async function pauseReplayAtFence(
  sample: SampleCluster,
  ids: readonly string[],
): Promise<() => Promise<void>> {
  const stop = new AbortController();
  const watching = ids.map(async (id) => {
    const client = new Client(sample.connection(id));
    await client.connect();
    try {
      // The canary row written before fencing is the last write that the candidates must replay.
      while (!stop.signal.aborted) {
        const { rows } = await client.query<{ seen: boolean }>(
          "SELECT EXISTS (SELECT FROM rollgate.canary WHERE token LIKE 'switchover/%') AS seen",
        );
        if (rows[0]?.seen === true) break;
      }
      await client.query('SELECT pg_wal_replay_pause()');
    } finally {
      await client.end();
    }
  });
  await Promise.resolve();
  return async () => {
    stop.abort();
    await Promise.all(watching);
    for (const id of ids) {
      const client = new Client(sample.connection(id));
      await client.connect();
      await client.query('SELECT pg_wal_replay_resume()');
      await client.end();
    }
  };
}
