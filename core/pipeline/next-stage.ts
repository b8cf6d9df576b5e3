import { kindNamed, kindOf } from '../kinds/registry.js';
import { isRollingBack } from '../run/pauses.js';
import type { RunState } from '../run/state.js';
import type { StageRunState } from './types.js';
import { outcomeOf } from '../run/status.js';
import { capitalized } from '../format.js';
import { chaptersOf, isOver, findChapterStage } from './chapter.js';
import type { PipelineState } from './state.js';

type NextStage =
  | { readonly direction: 'forward'; readonly stage: number }
  /** `done` is the final state of the stage to roll back. */
  | { readonly direction: 'back'; readonly stage: number; readonly done: StageRunState };

/**
 * Returns the action after a finished stage, or `undefined` if the pipeline is finished.
 *
 *   direction  result of the stage        next
 *   forward    completed                  run the following stage
 *   forward    failed, but `leftNothing`  undo an earlier stage with `onFailure: rollback`; else finish
 *   back       rolled back                undo an earlier stage
 *   either     any other                  finish
 */
export function nextStage(state: RunState): NextStage | undefined {
  const { pipeline } = state;
  const outcome = outcomeOf(state);
  if (!pipeline) return undefined;
  if (pipeline.direction === 'back')
    return outcome === 'rolled-back' ? stageToUndo(state, pipeline) : undefined;
  if (outcome === 'completed') {
    const stage = pipeline.stage + 1;
    return stage < pipeline.stages.length ? { direction: 'forward', stage } : undefined;
  }
  return pipeline.onFailure === 'rollback' && leftNothing(state) ? stageToUndo(state, pipeline) : undefined;
}

/** Whether the stage was rolled back, or its plan was refused before it changed anything. */
const leftNothing = (state: RunState): boolean =>
  (outcomeOf(state) === 'rolled-back' && !kindOf(state).stage?.blocksRollback?.(state)) ||
  (outcomeOf(state) === 'failed' && state.plan?.kind === 'refused' && state.leftUndone.length === 0);

/** A completed stage whose plan was not `possible` had nothing to do. */
const isUndoable = (state: RunState): state is StageRunState =>
  state.plan?.kind === 'possible' && kindOf(state).stage?.isUndoable(state.plan) === true;

/**
 * Returns the latest earlier stage that made changes, or `undefined` if there is none after the point of no
 * return.
 */
function stageToUndo(
  { chapters = [] }: RunState,
  { stage, stages, pointOfNoReturn }: PipelineState,
): NextStage | undefined {
  for (let before = stage - 1; before >= 0; before--) {
    const { name, runId } = stages[before] ?? {};
    if (name === pointOfNoReturn) return undefined;
    const done = chapters.find((c) => c.run.id === runId);
    if (done && isUndoable(done)) return { direction: 'back', stage: before, done };
  }
  return undefined;
}

/** Returns `undefined` if the run is not part of a pipeline. */
export function stageText(state: RunState): string | undefined {
  const { pipeline } = state;
  if (!pipeline) return undefined;
  const { stage: index = pipeline.stage, rollback } = findChapterStage(state, pipeline);
  const stage = pipeline.stages[index];
  if (!stage) return undefined;
  // The targets of these kinds are actions.
  const separator = kindNamed(stage.kind)?.plan.heading[1] === ' to' ? ' to' : ':';
  const before = chaptersOf(state)
    .slice(0, -1)
    .map((chapter) => `${chapterName(chapter, pipeline)} ${outcomeOf(chapter)}`);
  return [
    `${rollback ? 'rollback of ' : ''}stage ${index + 1} of ${pipeline.stages.length} in pipeline ${pipeline.name}: ${stage.name} (${kindNamed(stage.kind)?.title ?? stage.kind}${separator} ${stage.to})`,
    ...(before.length > 0 ? [`earlier stages: ${before.join(', ')}`] : []),
  ].join('; ');
}

export function chapterName(chapter: RunState, pipeline: PipelineState): string {
  const { stage, rollback } = findChapterStage(chapter, pipeline);
  const name = (stage === undefined ? undefined : pipeline.stages[stage]?.name) ?? chapter.run.name;
  return rollback ? `rollback of ${name}` : name;
}

/** Returns `undefined` if there is nothing to roll back. See R-SAGA 6 in test/RULES.md. */
export function describePipelineRollback(state: RunState): string | undefined {
  const { pipeline } = state;
  if (!pipeline || isOver(state) || state.status.kind === 'ended') return undefined;
  const text = kindOf(state).stage?.undo?.(state);
  return text === 'none'
    ? undefined
    : `${capitalized(text ?? defaultUndoText(state))}${earlierStagesText(state, pipeline)}`;
}

const defaultUndoText = (state: RunState): string =>
  isRollingBack(state) ? 'this stage is being rolled back' : 'a rollback reverts this stage';

function earlierStagesText(state: RunState, pipeline: PipelineState): string {
  const further = simulateRollback(state);
  if (further.length > 0)
    return `. The pipeline then also rolls back ${further.join(', followed by ')} (onFailure: rollback).`;
  const done = pipeline.stages.slice(0, pipeline.stage).map((s) => s.name);
  if (done.length === 0 || pipeline.direction === 'back') return '. The pipeline then ends.';
  if (pipeline.pointOfNoReturn !== undefined) {
    return `. Earlier stages are not rolled back because stage ${pipeline.pointOfNoReturn} is past its point of no return.`;
  }
  return pipeline.onFailure === 'stay'
    ? `. Earlier stages (${done.join(', ')}) are not rolled back because the pipeline sets onFailure: stay.`
    : `. Earlier stages (${done.join(', ')}) made no changes that a rollback undoes.`;
}

/**
 * Lists the stages that would be rolled back after this one, latest first, by simulating {@link nextStage}.
 */
function simulateRollback(state: RunState): string[] {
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
