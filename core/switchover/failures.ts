import type { ErrorCode, RollgateError } from '../errors.js';
import type { ReconcileResult, ReconcileInput } from '../run/activities.js';
import type { NodeId } from '../view.js';
import type { Move, NodeState } from './next-step.js';

export type SwitchoverFailure = NonNullable<ReconcileResult['refused']>;

export const failureFrom = ({ code, message, remedy }: RollgateError): SwitchoverFailure => ({
  code,
  message,
  remedy,
});

const routingCodes: readonly ErrorCode[] = ['CLIENTS_NOT_HELD', 'ROUTER_UNREACHABLE', 'ROUTER_REFUSED'];

export const isRoutingError = ({ code }: RollgateError): boolean => routingCodes.includes(code);

export const splitBrain = (primaries: readonly NodeId[]): SwitchoverFailure => ({
  code: 'PRIMARY_MOVED',
  message: `multiple nodes are accepting writes: ${primaries.join(', ')}`,
  remedy:
    'Keep the node that clients have written to as the primary, and rebuild any other primary as its replica. Then retry the step.',
});

/** `neededMs` is estimated from `checkMs`, the duration of one status check. */
export const tooSlow = (
  { from }: Move,
  checkMs: number,
  neededMs: number,
  leftMs: number,
): SwitchoverFailure => ({
  code: 'SWITCHOVER_TIMED_OUT',
  message: `the switchover from ${from} was not started because it would take about ${Math.round(neededMs)} ms and only ${Math.max(0, Math.round(leftMs))} ms of timeouts.switchover is left (one status check of the nodes took ${Math.round(checkMs)} ms)`,
  remedy:
    'Writes were not interrupted. Retry the step when the nodes respond faster, or start a new run with a higher `timeouts.switchover`.',
});

/** The part of the switchover state that explains a failure. */
interface Evidence {
  /** The latest observation. A replica has a `position` only if it responds. */
  readonly nodes: readonly NodeState[];
  /** Set if the primary was observed to be fenced, which means that writes were interrupted. */
  readonly observedFence?: ReconcileResult['fenced'];
  /**
   * The latest reason to wait, such as a node in an unknown state or, after the fence, lagging candidates.
   */
  readonly candidateBlocker?: string;
  /** The latest error from stopping the primary or promoting a candidate. */
  readonly switchoverError?: string;
}

/** Explains why the primary did not change, using the most specific evidence available. */
export function notSwitchedOver(
  { from, candidates, timeoutMs }: NonNullable<ReconcileInput['move']>,
  { nodes, observedFence, candidateBlocker, switchoverError }: Evidence,
): SwitchoverFailure {
  const hasCandidate = nodes.some((n) => candidates.includes(n.node) && n.kind === 'replica' && n.position);
  if (!observedFence && !hasCandidate) {
    return {
      code: 'CANDIDATE_BEHIND',
      message: `primary ${from} was not stopped because no promotion candidate (${candidates.join(', ')}) is responding as a replica`,
      remedy: 'Make sure that at least one promotion candidate is running as a replica, then retry the step.',
    };
  }
  if (!observedFence && candidateBlocker !== undefined) {
    return {
      code: 'HOST_UNKNOWN',
      message: `primary ${from} was not stopped: ${candidateBlocker}`,
      remedy: 'Make sure that the worker can reach every node and its host, then retry the step.',
    };
  }
  if (candidateBlocker !== undefined) {
    return {
      code: 'CANDIDATE_BEHIND',
      message: candidateBlocker,
      remedy: `${from} is accepting writes again. Find out why its last writes did not reach the promotion candidates, then retry the step.`,
    };
  }
  if (switchoverError !== undefined) {
    return {
      code: 'PROMOTION_UNVERIFIED',
      message: `could not promote a replica to replace primary ${from}: ${switchoverError}`,
      remedy: `${from} is accepting writes again. Check the server log on ${candidates.join(', ')}, then retry the step.`,
    };
  }
  return {
    code: 'SWITCHOVER_TIMED_OUT',
    message: `the switchover from ${from} did not complete within ${timeoutMs} ms`,
    remedy: `${from} is accepting writes again. Retry the step when the load is lower, or start a new run with a higher \`timeouts.switchover\`.`,
  };
}
