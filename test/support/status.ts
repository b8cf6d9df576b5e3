import type { AwaitedApproval, Ending, RunFailure, RunState, RunStatus, Work } from '../../core/index.js';

/* Builders and accessors for the status of a run. */

export const running = (work: Work = 'rolling'): RunStatus => ({
  kind: 'running',
  work,
  pauseRequested: false,
});

export const blocked = (failure: RunFailure, work: Work = 'rolling'): RunStatus => ({
  kind: 'blocked',
  work,
  pauseRequested: false,
  failure,
});

export const awaitingApproval = (approval: AwaitedApproval, work: Work = 'rolling'): RunStatus => ({
  kind: 'waiting-for-approval',
  work,
  pauseRequested: false,
  approval,
});

/** Returns a copy of `state` that has ended with `outcome`. */
export const withOutcome = <S extends RunState>(
  state: S,
  outcome: Ending,
  at = '2026-01-01T00:00:09.000Z',
  failure?: RunFailure,
): S => ({ ...state, status: { kind: 'ended', outcome, at, ...(failure && { failure }) } });

/** The failure of a blocked run. `failedWith` also returns it earlier, while the step is being undone and `retry` is still rejected. */
export const blockedBy = ({ status }: RunState): RunFailure | undefined =>
  status.kind === 'blocked' ? status.failure : undefined;
