import { workflowInfo } from '@temporalio/workflow';
import { kindOfSpec, nameOfKind } from '../core/kinds/registry.js';
import { asChapter } from '../core/pipeline/chapter.js';
import { nextStage } from '../core/pipeline/next-stage.js';
import type { PipelineState } from '../core/pipeline/state.js';
import { documentOf } from '../core/run/documents.js';
import type { PipelineInput } from '../core/run/input.js';
import type { RunState, StageRunState, StageSpec, UndoableRunState } from '../core/run/state.js';
import { actToPlan } from './engine/activities.js';
import { installControls } from './engine/controls.js';
import { finish } from './engine/finish.js';
import { outcome } from './engine/outcome.js';
import { planChanged } from './engine/prepare.js';
import { type Run, runOf } from './engine/run.js';
import type { Stage } from './engine/stage.js';
import { setFailure } from './engine/status.js';
import { upgradeStage } from './rolling-upgrade/rolling-upgrade.js';
import { migrationStage } from './major-upgrade/major-upgrade.js';
import { switchStage } from './version-switch/version-switch.js';

/**
 * Stages in order as one run: each plans anew from what it finds. A stage that does not complete ends the pipeline;
 * where the spec says so, the stages before it are undone, newest first. Returns the state of the stage that ran last,
 * with those before it as its chapters.
 */
export async function pipeline(input: PipelineInput): Promise<RunState> {
  const { pipeline: spec, stages, cluster, expectPlan } = input;
  const carry = (state: StageRunState): PipelineInput => ({ cluster, pipeline: spec, stages, state });

  let state = input.state ?? stateOf(stages, begin(input), 0);
  if (input.state === undefined && expectPlan !== undefined) {
    const what = { cluster, runId: workflowInfo().firstExecutionRunId, stages };
    const { hash } = await actToPlan('makePipelinePlan', `Plan the stages of pipeline ${spec.name}`, what);
    if (hash !== expectPlan) return refused(runOf(state, stageOf(state).procedure, carry), hash, expectPlan);
  }
  for (;;) {
    await runStage(state, carry);
    const next = nextStage(state);
    const { pipeline: progress } = state;
    if (!next || !progress) return outcome(state);
    progress.direction = next.direction;
    progress.stage = next.stage;
    const fresh =
      next.direction === 'forward' ? stateOf(stages, progress, next.stage) : again(next.done, progress);
    const { pauses = [], calendars, tokens } = state;
    state = {
      ...fresh,
      ...(calendars && { calendars }),
      ...(tokens && { tokens }),
      chapters: [...(state.chapters ?? []), asChapter(state)],
      // A pause that came too late for this stage counts for the next one.
      ...(pauses.length > 0 && { pauses }),
      status: { kind: 'running', work: 'planning', pauseRequested: pauses.length > 0 },
    };
  }
}

/** Every kind of run that may be a stage. */
const kinds: { readonly [K in StageRunState['kind']]: Stage<Extract<StageRunState, { kind: K }>> } = {
  RollingUpgrade: upgradeStage,
  VersionSwitch: switchStage,
  StorageMigration: migrationStage,
};

const nameOfStage = (spec: StageSpec): StageRunState['kind'] => nameOfKind(spec) as StageRunState['kind'];

// The table has under each name the kind of that name.
const stageOf = ({ kind }: Pick<StageRunState, 'kind'>): Stage => kinds[kind];

async function runStage(state: StageRunState, carry: (state: StageRunState) => PipelineInput): Promise<void> {
  const { procedure, run: whole, undo } = stageOf(state);
  const run = runOf(state, procedure, carry);
  const undone = state.pipeline?.direction === 'back' && state.direction === 'forward';
  await (undone && undo ? undo : whole)(run);
}

function begin({ pipeline: spec, stages }: PipelineInput): PipelineState {
  const { firstExecutionRunId: runId } = workflowInfo();
  return {
    name: spec.name,
    runId,
    onFailure: spec.onFailure,
    stage: 0,
    direction: 'forward',
    stages: stages.map((stage, i) => ({
      name: documentOf(stage).name,
      kind: nameOfStage(stage),
      to: kindOfSpec(stage).stage?.to(stage) ?? '',
      runId: `${runId}.${i + 1}`,
    })),
  };
}

/** A stage at its start, under a name of its own in scratch objects. */
function stateOf(stages: readonly StageSpec[], pipeline: PipelineState, index: number): StageRunState {
  const [spec, id] = [stages[index], pipeline.stages[index]?.runId];
  if (!spec || id === undefined) throw new RangeError(`the pipeline has no stage ${index + 1}`);
  const fresh = freshState(spec);
  return { ...fresh, run: { ...fresh.run, id }, pipeline };
}

const freshState = (spec: StageSpec): StageRunState => stageOf({ kind: nameOfStage(spec) }).begin(spec);

/** A stage that completed, to be undone by its plan: a run of its own, which asks for no approval again. */
function again(
  { run, spec, plan, nodes, approved }: UndoableRunState,
  pipeline: PipelineState,
): StageRunState {
  const fresh = freshState(spec);
  return {
    ...fresh,
    run: { ...fresh.run, id: `${run.id}.back` },
    plan,
    approved,
    pipeline,
    nodes: nodes.map((n) => ({ ...n, swappedAt: undefined, startedAt: undefined, endedAt: undefined })),
  };
}

/** End a run whose stages are not those that were read; nothing was changed. */
async function refused(run: Run, hash: string, expected: string): Promise<RunState> {
  installControls(run);
  setFailure(run.state, planChanged(hash, expected, 'plan'));
  await finish(run, 'failed');
  return outcome(run.state);
}
