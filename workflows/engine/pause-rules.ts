import { patched, workflowInfo } from '@temporalio/workflow';
import { kindOf } from '../../core/kinds/registry.js';
import type { RunMark } from '../../core/train/state.js';
import { outOfService } from '../../core/kinds/rolling-upgrade/next-step.js';
import { isRollingBack, isPausedBy } from '../../core/run/pauses.js';
import type { NodeProgress } from '../../core/run/state.js';
import { isPauseRequested } from '../../core/run/status.js';
import type { NodeId } from '../../core/view.js';
import type { Run } from './run.js';

/*
 * Windows and automation must not leave a cluster degraded for hours, so they yield to unfinished changes. An
 * operator's pause (owner `undefined`) always applies.
 *
 *   situation                                        window applies  owner's pause applies
 *   rollback, or the operation reports `isHalfDone`  no              no
 *   the step's node is out of service                no              no
 *   another node is, or a switchover is unresolved   yes             no
 *   otherwise                                        yes             yes
 */

const isOutOfService = ({ status, withCaller }: NodeProgress): boolean =>
  withCaller !== undefined || status === 'joining' || outOfService.includes(status);

/**
 * Returns whether the step must ignore maintenance windows, because it rolls back or completes a partial
 * change.
 */
export const cannotWait = (run: Run, node: NodeId | undefined): boolean =>
  isRollingBack(run.state) ||
  run.procedure.isHalfDone?.(run) === true ||
  run.state.nodes.some((n) => n.id === node && isOutOfService(n));

export const mustPause = (run: Run): boolean => isPausedBy(run.state, undefined) || mustPauseForOwner(run);

/** An owner's pause never delays a rollback or the completion of a partial change. */
export function mustPauseForOwner(run: Run): boolean {
  const { state } = run;
  const hasOwnerPause =
    isPauseRequested(state) && state.pauses?.some((pause) => pause.owner !== undefined) === true;
  // A `failed` switchover has an unknown outcome, which the run must resolve first.
  const isHalfDone = state.nodes.some(isOutOfService) || state.switchovers.at(-1)?.result === 'failed';
  return hasOwnerPause && !isHalfDone && !cannotWait(run, undefined) && !isApproachingHold(run);
}

/** Returns the name of the release train for which the run has yet to pause before its finalization. */
export const trainToAwait = ({ state }: Run): string | undefined =>
  kindOf(state).train?.finalStep === undefined || state.finalizationHold
    ? undefined
    : (workflowInfo().memo?.['train'] as RunMark | undefined)?.train;

/** A halt must not leave a new version without statistics or a backup. The run still stops before it deletes data. */
const isApproachingHold = (run: Run): boolean =>
  trainToAwait(run) !== undefined &&
  kindOf(run.state).isIrreversible?.(run.state) === true &&
  patched('trains-hold-finalization');
