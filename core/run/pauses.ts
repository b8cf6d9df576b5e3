import type { Pause, RunState } from './state.js';
import { isPauseRequested } from './status.js';

/* A run can be paused independently by an operator and by applications (owners), such as a release train. */

/** State from earlier releases has only a flag, which counts as an operator's pause. */
export function pausesOf(state: Pick<RunState, 'status' | 'pauses'>): readonly Pause[] {
  const { pauses = [] } = state;
  return pauses.length === 0 && isPauseRequested(state) ? [{ by: 'an operator', reason: '' }] : pauses;
}

/** An `owner` of `undefined` means an operator. */
export const isPausedBy = (state: RunState, owner: string | undefined): boolean =>
  pausesOf(state).some((pause) => pause.owner === owner);

export const describePause = ({ owner, by, reason }: Pause): string =>
  `${owner ?? by}${reason === '' ? '' : ` (${reason})`}`;

export const isRollingBack = ({ direction, pipeline }: RunState): boolean =>
  direction === 'back' || pipeline?.direction === 'back';
