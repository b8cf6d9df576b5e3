import { outOfService } from '../../core/kinds/rolling-upgrade/next-step.js';
import { isGoingBack, isPausedBy } from '../../core/run/pauses.js';
import type { NodeProgress } from '../../core/run/state.js';
import { isToPause } from '../../core/run/status.js';
import type { Run } from './run.js';

export const isOut = ({ status, withCaller }: NodeProgress): boolean =>
  withCaller !== undefined || outOfService.includes(status);

/** A person's pause holds whatever comes next. That of a program holds no rollback and no repair. */
export const isHeld = (run: Run): boolean => isPausedBy(run.state, undefined) || isHeldByOwner(run);

function isHeldByOwner({ state }: Run): boolean {
  const isHalfDone = state.nodes.some(isOut) || state.switchovers.at(-1)?.result === 'failed';
  return isToPause(state) && !isGoingBack(state) && !isHalfDone;
}
