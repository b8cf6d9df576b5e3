import { outOfService } from '../../core/kinds/rolling-upgrade/next-step.js';
import { isGoingBack, isPausedBy } from '../../core/run/pauses.js';
import type { NodeProgress } from '../../core/run/state.js';
import { isToPause } from '../../core/run/status.js';
import type { NodeId } from '../../core/view.js';
import type { Run } from './run.js';

const isOut = ({ status, withCaller }: NodeProgress): boolean =>
  withCaller !== undefined || status === 'joining' || outOfService.includes(status);

/** Rollbacks, and steps that finish what has begun, wait for no window. */
export const cannotWait = (run: Run, node: NodeId | undefined): boolean =>
  isGoingBack(run.state) ||
  run.procedure.isHalfDone?.(run) === true ||
  run.state.nodes.some((n) => n.id === node && isOut(n));

/** A person's pause holds whatever comes next. */
export const isHeld = (run: Run): boolean => isPausedBy(run.state, undefined) || isHeldByOwner(run);

/** That of a program holds no rollback and no repair. */
export function isHeldByOwner(run: Run): boolean {
  const { state } = run;
  const isOwned = isToPause(state) && state.pauses?.some((pause) => pause.owner !== undefined) === true;
  const isHalfDone = state.nodes.some(isOut) || state.switchovers.at(-1)?.result === 'failed';
  return isOwned && !isHalfDone && !cannotWait(run, undefined);
}
