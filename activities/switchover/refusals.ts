import {
  listed,
  type Move,
  type NodeId,
  type NodeState,
  type SettledPrimary,
  type Settling,
} from '../../core/index.js';

export type Refusal = NonNullable<SettledPrimary['refused']>;

export const split = (primaries: readonly NodeId[]): Refusal => ({
  code: 'PRIMARY_MOVED',
  message: `${primaries.join(' and ')} take writes at the same time`,
  remedy: 'Find out which one clients have written to, rebuild the other as its replica, then retry.',
});

export const tooSlow = ({ from }: Move, checkMs: number, neededMs: number, leftMs: number): Refusal => ({
  code: 'SWITCHOVER_TIMED_OUT',
  message: `${from} was not fenced: checking the nodes takes ${Math.round(checkMs)} ms, so the switchover would need about ${Math.round(neededMs)} ms, and ${Math.max(0, Math.round(leftMs))} ms of timeouts.switchover remain`,
  remedy:
    'Writes were not interrupted. Retry when the cluster responds faster, or start again with a higher timeouts.switchover.',
});

/** Why the time went by without a new primary. */
export function notMoved(
  { from, candidates, timeoutMs }: NonNullable<Settling['move']>,
  nodes: readonly NodeState[],
  fenced: SettledPrimary['fenced'],
  waitedFor: string | undefined,
  cause?: string,
): Refusal {
  const answers = nodes.some((n) => candidates.includes(n.node) && n.kind === 'replica' && n.position);
  if (!fenced && !answers) {
    return {
      code: 'CANDIDATE_BEHIND',
      message: `none of ${candidates.join(', ')} answers as a replica, so ${from} was not stopped`,
      remedy: 'Bring a candidate back, then retry.',
    };
  }
  if (!fenced && waitedFor !== undefined) {
    return {
      code: 'HOST_UNKNOWN',
      message: `${from} was not stopped: ${waitedFor}`,
      remedy: 'Bring back what does not answer, then retry.',
    };
  }
  if (waitedFor !== undefined) {
    return {
      code: 'CANDIDATE_BEHIND',
      message: waitedFor,
      remedy: `${from} takes writes again. Find out why replication did not deliver the last records, then retry.`,
    };
  }
  if (cause !== undefined) {
    return {
      code: 'PROMOTION_UNVERIFIED',
      message: `no candidate has taken over from ${from}: ${cause}`,
      remedy: `${from} takes writes again. Look at the logs of ${candidates.join(', ')}, then retry.`,
    };
  }
  return {
    code: 'SWITCHOVER_TIMED_OUT',
    message: `the switchover from ${from} took longer than ${timeoutMs} ms`,
    remedy: `${from} takes writes again. Retry at a calmer time, or raise timeouts.switchover.`,
  };
}

/**
 * That no candidate for a primary that is closed answers, though the host of one says that it runs. One that has begun its own epoch
 * is coming back, and is waited for until that is hopeless.
 */
export function silenceOf(
  nodes: readonly NodeState[],
  candidates: readonly NodeId[],
  hopeless: boolean,
): string | undefined {
  const closed = nodes.find((n) => n.kind === 'closed' && n.guard?.was === 'primary');
  const left = nodes.filter((n) => n.kind === 'replica' && candidates.includes(n.node));
  if (closed?.kind !== 'closed' || left.length === 0) return undefined;
  const isAwaited = (n: NodeState): boolean =>
    (n.kind === 'replica' && n.position !== undefined) || (!hopeless && (n.latest ?? 0) > closed.epoch);
  if (left.some(isAwaited)) return undefined;
  return `${listed(left.map((n) => n.node))} did not answer any more`;
}
