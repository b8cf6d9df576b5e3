import type { Pause, RunState } from './state.js';
import { isToPause } from './status.js';

/** Who has paused the run, oldest first. */
export function pausesOf(state: Pick<RunState, 'status' | 'pauses'>): readonly Pause[] {
  const { pauses = [] } = state;
  return pauses.length === 0 && isToPause(state) ? [{ by: 'an operator', reason: '' }] : pauses;
}

/** @param owner `undefined`: a person */
export const isPausedBy = (state: RunState, owner: string | undefined): boolean =>
  pausesOf(state).some((pause) => pause.owner === owner);

/** `ann (lunch)`; of a pause that has an owner, its name. */
export const whosePause = ({ owner, by, reason }: Pause): string =>
  `${owner ?? by}${reason === '' ? '' : ` (${reason})`}`;

/** Whether the run takes back what it, or a stage before it, has done. */
export const isGoingBack = ({ direction, pipeline }: RunState): boolean =>
  direction === 'back' || pipeline?.direction === 'back';
