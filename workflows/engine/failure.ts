import { ActivityFailure, ApplicationFailure } from '@temporalio/workflow';
import type { RunFailure } from '../../core/run/status.js';
import type { NodeId } from '../../core/view.js';

/** Workflow time: the sandbox's clock, the same on every replay. */
export const now = (): string => new Date().toISOString();

/** A step that cannot go on, with what an operator needs to know. */
export class StepFailure extends Error {
  override readonly name = 'StepFailure';
  constructor(readonly failure: RunFailure) {
    super(failure.message);
  }
}

/** The operator asked for a rollback or an abort while a step was waiting. */
export class Interrupted extends Error {
  override readonly name = 'Interrupted';
}

/** What was decided does not fit what the gates saw: the loop observes and decides again. Nothing was changed. */
export class Overtaken extends Error {
  override readonly name = 'Overtaken';
}

/** The step has not begun, because of its window or a pause. It has a message where the timeline does not say why already. */
export class Deferred extends Overtaken {}

export function failStep(code: string, message: string, remedy: string, node?: NodeId): never {
  throw new StepFailure({ code, message, remedy, node, at: now() });
}

/** The failure behind whatever a step threw. */
export function failureOf(error: unknown, node?: NodeId): RunFailure {
  if (error instanceof StepFailure) return error.failure;
  const cause = error instanceof ActivityFailure ? error.cause : error;
  if (cause instanceof ApplicationFailure) {
    const details = cause.details?.[0] as { remedy?: string } | undefined;
    return {
      code: cause.type ?? 'INTERNAL',
      message: cause.message,
      remedy: details?.remedy ?? 'Fix the problem and retry the step, or roll back or abort the run.',
      node,
      at: now(),
    };
  }
  const activity = error instanceof ActivityFailure ? ` (in activity ${error.activityType})` : '';
  return {
    code: 'INTERNAL',
    message: `${cause instanceof Error ? cause.message : String(cause)}${activity}`,
    remedy:
      'Retry the step, or roll back or abort the run. The last operation may or may not have completed, so rollgate checks the cluster before it continues.',
    node,
    at: now(),
  };
}

/** Fails the step because the run state violates an invariant. */
export const failInternal = (message: string): never =>
  failStep('INTERNAL', message, 'Report this as a bug in rollgate.');
