import { act, type TrainDeps } from '../../../activities/train/activities.js';
import type { RunInput } from '../../../core/kinds/rolling-upgrade/types.js';
import { decide } from '../../../core/train/decide/next.js';
import type { WaveSpec } from '../../../core/train/spec.js';
import { applyDecision, type Train } from '../../../core/train/state.js';
import { day } from './chance.js';
import type { InvariantViolation } from './world.js';

/* Deliberate bugs that prove that the release train simulation detects a violation of each invariant. */

/** Faulty replacements for parts of the train or of Temporal. */
export interface Sabotage {
  readonly decide?: typeof decide;
  readonly act?: typeof act;
  readonly takeDecision?: typeof applyDecision;
  /** Gives each initiator separate workflow IDs, so Temporal allows concurrent runs on one cluster. */
  readonly ownIds?: true;
}

const believing = (wrong: (train: Train) => Partial<Train>): Sabotage => ({
  decide: (train, ...rest) => decide({ ...train, ...wrong(train) }, ...rest),
});

const withWaves = (wrong: Partial<WaveSpec>): Sabotage =>
  believing(({ spec }) => ({ spec: { ...spec, waves: spec.waves.map((wave) => ({ ...wave, ...wrong })) } }));

const withRuns = (wrong: (runs: TrainDeps['runs']) => Partial<TrainDeps['runs']>): Sabotage => ({
  act: (means, input) => act({ ...means, runs: { ...means.runs, ...wrong(means.runs) } }, input),
});

const without = (kind: string): Sabotage => ({
  act: (means, input) => (input.action.kind === kind ? Promise.resolve({ kind: 'done' }) : act(means, input)),
});

/** Each entry has the invariant that must fail, a description of the bug, and its implementation. */
export const controls: readonly (readonly [InvariantViolation['rule'], string, Sabotage])[] = [
  [1, 'a train uses separate workflow IDs', { ownIds: true }],
  [
    1,
    'a cluster that is done gets another attempt',
    {
      takeDecision(train, decision) {
        applyDecision(train, decision);
        for (const [name, { status, attempt }] of Object.entries(decision.progress.clusters))
          if (status === 'done' && attempt === undefined)
            train.progress.clusters[name] = { status: 'pending', attempt: 2 };
      },
    },
  ],
  [
    2,
    'a start does not check for an existing run',
    withRuns(() => ({ look: () => Promise.resolve({ kind: 'none' }) })),
  ],
  [2, 'atOnce is ignored', withWaves({ atOnce: 25 })],
  [2, 'apart is ignored', withWaves({ apart: [] })],
  [3, 'decisions ignore windows', believing(({ spec }) => ({ spec: { ...spec, windows: undefined } }))],
  [3, 'new windows do not reach the runs', without('reschedule')],
  [4, 'soak times are ignored', withWaves({ soak: 0 })],
  [4, 'approvals are skipped', withWaves({ approval: false })],
  [
    5,
    'an unknown metric counts as healthy',
    {
      decide(train, look, ...rest) {
        const metrics = Object.entries(look.metrics).map(
          ([name, m]) => [name, m.verdict === 'unknown' ? { ...m, verdict: 'fine' as const } : m] as const,
        );
        return decide(train, { ...look, metrics: Object.fromEntries(metrics) }, ...rest);
      },
    },
  ],
  [
    6,
    'a halt ends automatically',
    believing(({ wanted, progress }) => ({ wanted: { ...wanted, endedHalt: progress.halt?.number ?? 0 } })),
  ],
  [6, 'runs in progress are not paused', without('hold')],
  [
    6,
    'a start is sent after its deadline',
    {
      act: (means, input) =>
        act(
          {
            ...means,
            now: () => (input.action.kind === 'start' ? Date.parse(input.action.notAfter) - 1 : means.now()),
          },
          input,
        ),
    },
  ],
  [
    7,
    'a halt rolls runs back',
    withRuns((runs) => ({
      steer: (cluster, id, control, input) =>
        runs.steer(cluster, id, (control === 'pause' ? 'rollback' : control) as 'pause', input),
    })),
  ],
  [
    8,
    'an unsuccessful run counts as done',
    {
      decide(train, look, ...rest) {
        const runs = Object.entries(look.runs).map(
          ([name, seen]) =>
            [
              name,
              seen.kind === 'ended' && !seen.lost ? { ...seen, outcome: 'completed' as const } : seen,
            ] as const,
        );
        return decide(train, { ...look, runs: Object.fromEntries(runs) }, ...rest);
      },
    },
  ],
  [
    9,
    'runs start without their windows',
    withRuns((runs) => ({
      start: (input, mark, notAfter) =>
        runs.start(
          { ...input, upgrade: { ...(input as RunInput).upgrade, windows: undefined } },
          mark,
          notAfter,
        ),
    })),
  ],
  [
    9,
    'the train resumes runs as an operator',
    withRuns((runs) => ({
      steer: (cluster, id, control, input) =>
        runs.steer(cluster, id, control, control === 'resume' ? { ...input, owner: undefined } : input),
    })),
  ],
  [
    10,
    'actions are not recorded',
    { takeDecision: (train, decision) => applyDecision(train, { ...decision, actions: [] }) },
  ],
  ['ends', 'a soak never ends', withWaves({ soak: 400 * day })],
  [
    'bounded',
    'the state grows with each decision',
    {
      takeDecision(train, decision) {
        applyDecision(train, decision);
        train.requests.push({
          at: train.startedAt,
          by: 'the train',
          reason: '',
          action: 'decide',
          what: 'x'.repeat(240),
          accepted: true,
        });
      },
    },
  ],
];
