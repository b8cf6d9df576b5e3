import {
  type Outcome,
  currentFailure,
  endedAtOf,
  type PipelineState,
  type RunState,
} from '../../../core/index.js';
import type { StageState } from '../../../activities/report/summarize-pipeline.js';
import { withOutcome, running } from '../../support/status.js';
import { at, finishedRun } from './fixture.js';
import { differingRun, migratedRun, waitingRun } from './migration-fixture.js';

/*
 * States of a two-stage pipeline (a rolling upgrade, then a major upgrade), for tests of reports and status
 * output.
 */

export const pipelineId = '0199c7a2-55f1-7d64-9b8e-000000000001';

const pipeline = (changes: Partial<PipelineState> = {}): PipelineState => ({
  name: 'orders-18',
  runId: pipelineId,
  onFailure: 'rollback',
  stage: 0,
  direction: 'forward',
  stages: [
    { name: 'orders-17.10', kind: 'RollingUpgrade', to: '17.10', runId: `${pipelineId}.1` },
    { name: 'orders-to-18', kind: 'StorageMigration', to: 'orders-18', runId: `${pipelineId}.2` },
  ],
  ...changes,
});

/** Builds a pipeline state with the given outcome for each stage. */
function staged(
  state: RunState,
  chapters: readonly RunState[],
  progress: Partial<PipelineState>,
  outcomes: readonly Outcome[],
): StageState {
  const { stages, ...rest } = pipeline(progress);
  const withOutcomes = stages.map((s, i) => ({ ...s, ...(outcomes[i] && { outcome: outcomes[i] }) }));
  return { ...state, chapters, pipeline: { ...rest, stages: withOutcomes } };
}

/** Returns the rolling upgrade of the source cluster from 17.5 to 17.10. */
export const firstStage = (): RunState => asStage(finishedRun(), `${pipelineId}.1`, 0);

/** Turns a major upgrade into the second stage, which starts two seconds after the first ends. */
const secondStage = (run: RunState): RunState => asStage(run, `${pipelineId}.2`, 47);

/** Returns the pipeline after the upgrade to 18.4 was finalized. */
export const completedPipeline = (): StageState =>
  staged(
    secondStage(migratedRun()),
    [firstStage()],
    { stage: 1, outcome: 'completed', pointOfNoReturn: 'orders-to-18' },
    ['completed', 'completed'],
  );

/** Returns the pipeline while the cutover awaits approval. */
export const waitingPipeline = (onFailure: PipelineState['onFailure'] = 'rollback'): StageState =>
  staged(secondStage(waitingRun('cutover')), [firstStage()], { stage: 1, onFailure }, ['completed']);

/** Returns the pipeline after the first stage and before the second. */
export const betweenStages = (): StageState => staged(firstStage(), [], {}, ['completed']);

/** Returns a major upgrade that was discarded because three rows differed. */
function discardedMigration(): RunState {
  const run = differingRun();
  const { writes } = migratedRun();
  const { migration } = run;
  const failure = currentFailure(run);
  return secondStage({
    ...run,
    ...(failure && { cause: failure }),
    status: { kind: 'ended', outcome: 'rolled-back', at: at(25) },
    direction: 'back',
    steps: [
      ...run.steps.map((s) =>
        s.endedAt === undefined ? { ...s, endedAt: at(20.7), result: 'failed' as const } : s,
      ),
      {
        id: 'discard',
        title: 'Remove everything of it',
        startedAt: at(20.8),
        endedAt: at(23),
        result: 'done',
      },
    ],
    migration: {
      ...migration,
      phase: 'discarded',
      phases: [...migration.phases, { phase: 'discarded', at: at(23) }],
    },
    writes: writes && {
      ...writes,
      acknowledged: 21_450,
      writeGaps: [{ ms: 12, from: at(20.2), to: at(20.212) }],
      readGaps: [],
      longestWait: { ms: 14, from: at(20.2), to: at(20.214), client: 'writer-3' },
      endedAt: at(24.2),
      buckets: writes.buckets.filter((b) => Date.parse(b.at) < Date.parse(at(24))),
    },
    resumeHint: '',
  });
}

/** Returns the rollback of the first stage to 17.5. */
function rollback(): RunState {
  const run = firstStage();
  return asStage(
    {
      ...withOutcome(run, 'rolled-back', endedAtOf(run)),
      direction: 'back',
      nodes: run.nodes.map((n) => ({ ...n, version: '17.5', swappedAt: n.startedAt })),
      decisions: [],
      faults: [],
      timeline: [
        { at: at(1.15), kind: 'step', text: 'rolling back to the former version' },
        ...run.timeline.filter((e) => Date.parse(e.at) > Date.parse(at(1.2))),
      ],
      writes: run.writes && { ...run.writes, acknowledged: 47_002, unknown: 1 },
    },
    `${pipelineId}.1.back`,
    74,
  );
}

/** Returns the pipeline after both stages were rolled back. */
export const rolledBackPipeline = (): StageState =>
  staged(
    rollback(),
    [firstStage(), discardedMigration()],
    { stage: 0, direction: 'back', outcome: 'rolled-back' },
    ['rolled-back', 'rolled-back'],
  );

/** Returns the pipeline after the major upgrade was discarded and before the first stage is rolled back. */
export const pipelineBeforeRollback = (): StageState =>
  staged(discardedMigration(), [firstStage()], { stage: 1 }, ['completed', 'rolled-back']);

/** Returns the pipeline while the first stage is rolling back. */
export const rollingBackPipeline = (): StageState => {
  return staged(
    {
      ...rollback(),
      status: running('rolling-back'),
      step: 'replace/a-1',
      writes: undefined,
      resumeHint: 'rollgate watch orders',
    },
    [firstStage(), discardedMigration()],
    { stage: 0, direction: 'back' },
    ['completed', 'rolled-back'],
  );
};

/** Copies a run with a new ID, timestamps shifted by `seconds`, and the node names of the source cluster. */
function asStage<S extends RunState>(run: S, id: string, seconds: number): S {
  const text = JSON.stringify({ ...run, run: { ...run.run, id } })
    .replaceAll('pg-', 'a-')
    .replaceAll(/\d{4}-\d\d-\d\dT[\d:.]+Z/g, (time) =>
      new Date(Date.parse(time) + seconds * 1000).toISOString(),
    );
  return JSON.parse(text) as S;
}
