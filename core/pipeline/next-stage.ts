import { kindNamed, kindOf } from '../kinds/registry.js';
import { isGoingBack } from '../run/pauses.js';
import type { RunState, UndoableRunState } from '../run/state.js';
import { outcomeOf } from '../run/status.js';
import { capitalized } from '../format.js';
import { chaptersOf, isOver, placeOf } from './chapter.js';
import type { PipelineState } from './state.js';

/** Where a pipeline goes when a stage of it has ended. */
type NextStage =
  | { readonly direction: 'forward'; readonly stage: number }
  /** `done`: that stage as it had ended, which is to be undone. */
  | { readonly direction: 'back'; readonly stage: number; readonly done: UndoableRunState };

/**
 * What comes after the stage whose final state this is; `undefined`: the pipeline is over. A stage that did not
 * complete leads back over the ones before it only when the spec says so, and nothing of itself is left.
 */
export function nextStage(state: RunState): NextStage | undefined {
  const { pipeline } = state;
  const outcome = outcomeOf(state);
  if (!pipeline) return undefined;
  if (pipeline.direction === 'back') return outcome === 'rolled-back' ? backFrom(state, pipeline) : undefined;
  if (outcome === 'completed') {
    const stage = pipeline.stage + 1;
    return stage < pipeline.stages.length ? { direction: 'forward', stage } : undefined;
  }
  return pipeline.onFailure === 'rollback' && leftNothing(state) ? backFrom(state, pipeline) : undefined;
}

/** It has gone back; or it was refused, before it had changed anything. */
const leftNothing = (state: RunState): boolean =>
  outcomeOf(state) === 'rolled-back' ||
  (outcomeOf(state) === 'failed' && state.plan?.kind === 'refused' && state.leftUndone.length === 0);

const isUndoable = (state: RunState): state is UndoableRunState => kindOf(state).stage?.isUndoable === true;

/** The newest stage before this one that changed something, as far as stages can be undone. */
function backFrom(
  { chapters = [] }: RunState,
  { stage, stages, pointOfNoReturn }: PipelineState,
): NextStage | undefined {
  for (let before = stage - 1; before >= 0; before--) {
    const { name, runId } = stages[before] ?? {};
    if (name === pointOfNoReturn) return undefined;
    const done = chapters.find((c) => c.run.id === runId);
    if (done && isUndoable(done) && done.plan?.kind === 'possible')
      return { direction: 'back', stage: before, done };
  }
  return undefined;
}

/**
 * Where a pipeline stands, in one line: `stage 2 of 2 in pipeline orders-18: orders-to-18 (major upgrade to
 * orders-18); earlier stages: orders-17.10 completed`. `undefined`: the run is no stage.
 */
export function stageText(state: RunState): string | undefined {
  const { pipeline } = state;
  if (!pipeline) return undefined;
  const { stage: index = pipeline.stage, rollback } = placeOf(state, pipeline);
  const stage = pipeline.stages[index];
  if (!stage) return undefined;
  const before = chaptersOf(state)
    .slice(0, -1)
    .map((chapter) => `${chapterName(chapter, pipeline)} ${outcomeOf(chapter)}`);
  return [
    `${rollback ? 'rollback of ' : ''}stage ${index + 1} of ${pipeline.stages.length} in pipeline ${pipeline.name}: ${stage.name} (${kindNamed(stage.kind)?.title ?? stage.kind} to ${stage.to})`,
    ...(before.length > 0 ? [`earlier stages: ${before.join(', ')}`] : []),
  ].join('; ');
}

/** `orders-17.10`, `rollback of orders-17.10`. */
export function chapterName(chapter: RunState, pipeline: PipelineState): string {
  const { stage, rollback } = placeOf(chapter, pipeline);
  const name = (stage === undefined ? undefined : pipeline.stages[stage]?.name) ?? chapter.run.name;
  return rollback ? `rollback of ${name}` : name;
}

/**
 * What a rollback from here means for this stage and the ones before it (R-SAGA 6), in one sentence; `undefined` where
 * there is nothing to roll back.
 */
export function undoAcrossStages(state: RunState): string | undefined {
  const { pipeline } = state;
  if (!pipeline || isOver(state) || state.status.kind === 'ended') return undefined;
  const own = kindOf(state).stage?.undo?.(state);
  return own === 'none' ? undefined : `${capitalized(own ?? undoing(state))}${undoneBefore(state, pipeline)}`;
}

const undoing = (state: RunState): string =>
  isGoingBack(state) ? 'this stage is being rolled back' : 'a rollback reverts this stage';

function undoneBefore(state: RunState, pipeline: PipelineState): string {
  const further = undoneWith(state);
  if (further.length > 0)
    return `. The pipeline then also rolls back ${further.join(', followed by ')} (onFailure: rollback).`;
  const done = pipeline.stages.slice(0, pipeline.stage).map((s) => s.name);
  if (done.length === 0 || pipeline.direction === 'back') return '. The pipeline then ends.';
  if (pipeline.pointOfNoReturn !== undefined) {
    return `. Earlier stages are not rolled back because stage ${pipeline.pointOfNoReturn} is past its point of no return.`;
  }
  return pipeline.onFailure === 'stay'
    ? `. Earlier stages (${done.join(', ')}) are not rolled back because the pipeline sets onFailure: stay.`
    : `. Earlier stages (${done.join(', ')}) made no changes that need to be rolled back.`;
}

/** The stages that would be undone after this one, newest first: by the same rule that undoes them. */
function undoneWith(state: RunState): string[] {
  const names: string[] = [];
  let ended: RunState = { ...state, status: { kind: 'ended', outcome: 'rolled-back', at: '' } };
  for (;;) {
    const next = nextStage(ended);
    const { pipeline } = ended;
    if (!pipeline || next?.direction !== 'back') return names;
    names.push(pipeline.stages[next.stage]?.name ?? next.done.run.name);
    ended = { ...ended, pipeline: { ...pipeline, direction: 'back', stage: next.stage } };
  }
}
