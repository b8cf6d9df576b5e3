import type { Asides } from '../aside.js';
import type { NodeId, Position } from '../view.js';

/**
 * What rollgate leaves with the data of a node that it stops around a switchover. Whoever starts the node gets a
 * replica, and whoever goes on after a crash learns from it what was under way.
 */
export interface Guard {
  readonly runId: string;
  /** What the node was when it was stopped. */
  readonly was: 'primary' | 'replica';
  /** The successor of a former primary, which takes over or has been asked to. */
  readonly heir?: NodeId;
  /** ISO 8601. */
  readonly at: string;
}

/** How a node stands in its replication group, by its server and its host together. */
export type NodeState = {
  readonly node: NodeId;
  readonly guard?: Guard;
  /** The latest epoch that it knows of, where it has noted one; a node that is promoted notes its own first. */
  readonly latest?: number;
} & (
  | { readonly kind: 'primary'; readonly epoch: number }
  | {
      readonly kind: 'replica';
      /** The position that it has applied; absent: its server is silent, but its data is a replica's. */
      readonly position?: Position;
      /** The node of the group that it is set to follow, as far as it is one. */
      readonly upstream?: NodeId;
    }
  /** A primary that was shut down: its log ends at `position`, and it takes no write any more. */
  | {
      readonly kind: 'closed';
      readonly epoch: number;
      readonly position: Position;
      /** Rollgate has stopped it, and not started it since. */
      readonly ours: boolean;
    }
  /** A node whose process is gone, and that was not shut down as a primary. */
  | {
      readonly kind: 'down';
      readonly was: 'primary' | 'replica';
      /** What the node would be if somebody started it now. */
      readonly startsAs: 'primary' | 'replica';
      readonly epoch: number;
      readonly ours: boolean;
    }
  /** A node whose shutdown under our guard has begun, and does not end. */
  | { readonly kind: 'closing' }
  | { readonly kind: 'unknown'; readonly reason: string }
);

/** A switchover that is wanted. */
export interface Move {
  readonly from: NodeId;
  /** The preferred first. */
  readonly candidates: readonly NodeId[];
}

export type SwitchoverStep =
  /** One node takes writes, and everything that was stopped for a switchover follows it. */
  | { readonly kind: 'done'; readonly primary: NodeId; readonly epoch: number }
  /** Stop the primary for good. */
  | { readonly kind: 'fence'; readonly node: NodeId; readonly epoch: number; readonly heir: NodeId }
  /** `begun`: the node has been promoted before, and its promotion was cut short. */
  | { readonly kind: 'promote'; readonly node: NodeId; readonly old: Closed; readonly begun: boolean }
  /** Start a candidate again whose promotion was cut short: it can follow nobody else any more. */
  | { readonly kind: 'revive'; readonly node: NodeId }
  /** End a primary whose shutdown does not end. */
  | { readonly kind: 'abandon'; readonly node: NodeId }
  /** Let a former primary take writes again. */
  | { readonly kind: 'resume'; readonly node: NodeId }
  /** Stop a candidate that may still become a primary because it was asked to. */
  | { readonly kind: 'restrain'; readonly node: NodeId }
  /** Make a node a running replica of the primary. */
  | { readonly kind: 'rejoin'; readonly node: NodeId; readonly upstream: NodeId }
  /** `lost`: the last primary, which died or was stopped by others. Whoever runs the cluster restores it. */
  | { readonly kind: 'wait'; readonly reason: string; readonly lost?: NodeId }
  /** Several take writes. Whose writes are to stay is for people to say: nothing is done. */
  | { readonly kind: 'split'; readonly primaries: readonly NodeId[] };

export type Closed = Extract<NodeState, { kind: 'closed' }>;
type Primary = Extract<NodeState, { kind: 'primary' }>;

/**
 * The next safe step towards a group with one primary that everything follows, from how its nodes stand *here*: a
 * switchover, its repair after a crash and the way back are all this. Writes come first.
 *
 * @param move the switchover that is wanted; absent: none, or its time is over
 * @param patient the first candidate is still waited for when another one is ready
 * @param leave nodes that are down and that somebody else brings back
 * @param hopeless a candidate whose promotion was cut short is not waited for any more
 * @param unstartable the last primary cannot be started
 * @param unasked no candidate has been asked to take over yet, whatever the guard says
 * @param asides nodes that never take over, of which some go on following another replica
 */
export function nextSwitchoverStep(input: {
  readonly nodes: readonly NodeState[];
  readonly move?: Move;
  readonly patient?: boolean;
  readonly leave?: readonly NodeId[];
  readonly hopeless?: boolean;
  readonly unstartable?: boolean;
  readonly unasked?: boolean;
  readonly asides?: Asides;
}): SwitchoverStep {
  const primaries = input.nodes.filter((n) => n.kind === 'primary');
  const [primary] = primaries;
  if (primaries.length > 1) return { kind: 'split', primaries: primaries.map((n) => n.node) };
  return primary ? withPrimary(primary, input) : withoutPrimary(input);
}

const wait = (reason: string): SwitchoverStep => ({ kind: 'wait', reason });

function withPrimary(
  primary: Primary,
  { nodes, move, leave = [], asides = {} }: Parameters<typeof nextSwitchoverStep>[0],
): SwitchoverStep {
  if (move?.from === primary.node) {
    const heir = move.candidates.find((id) => isReady(nodes, id));
    // While one node may be a primary, no other is promoted. With this one fenced too, nobody could write.
    const dark = nodes.find((n) => n.kind === 'unknown');
    if (heir !== undefined && dark?.kind === 'unknown') {
      return wait(`cannot promote a replica while the state of ${dark.node} is unknown: ${dark.reason}`);
    }
    // A candidate that does not answer now would not answer after the fence either, when nobody can write.
    if (heir !== undefined) return { kind: 'fence', node: primary.node, epoch: primary.epoch, heir };
  }
  // The guard of a fence that went no further is still there: with it the next start makes a replica.
  if (primary.guard) return { kind: 'resume', node: primary.node };
  const answers = (id: NodeId): boolean =>
    nodes.some((n) => n.node === id && (n.kind === 'primary' || n.kind === 'replica'));
  const isGone = (id: NodeId): boolean =>
    !answers(id) && !leave.includes(id) && !nodes.some((n) => n.node === id && n.kind === 'unknown');
  const mayFollow = (node: NodeId, upstream: NodeId): boolean => {
    const { follows, late } = asides[node] ?? {};
    // One that receives late may not have been told of the new primary yet.
    return upstream === primary.node || ((upstream === follows || late === true) && !isGone(upstream));
  };
  const astray = nodes.find(
    (n) =>
      n.node !== primary.node &&
      ((isOurs(n) && !leave.includes(n.node)) ||
        (n.kind === 'replica' && n.upstream !== undefined && !mayFollow(n.node, n.upstream))),
  );
  if (astray) {
    const follows = asides[astray.node]?.follows;
    const upstream = follows !== undefined && answers(follows) ? follows : primary.node;
    return { kind: 'rejoin', node: astray.node, upstream };
  }
  return { kind: 'done', primary: primary.node, epoch: primary.epoch };
}

/** Whether a run has ended in the middle of a change, so that the next one has to go on with it. */
export const isCutOff = (nodes: readonly NodeState[]): boolean =>
  nodes.some(isOurs) && !['done', 'wait', 'split'].includes(nextSwitchoverStep({ nodes }).kind);

const isOurs = (n: NodeState): boolean => n.guard !== undefined || ('ours' in n && n.ours);

const isReady = (nodes: readonly NodeState[], id: NodeId): boolean =>
  nodes.some((n) => n.node === id && n.kind === 'replica' && n.position !== undefined);

function withoutPrimary({
  nodes,
  move,
  patient,
  hopeless,
  unstartable,
  unasked,
  asides = {},
}: Parameters<typeof nextSwitchoverStep>[0]): SwitchoverStep {
  const closing = nodes.find((n) => n.kind === 'closing');
  if (closing) return { kind: 'abandon', node: closing.node };
  const dark = nodes.find((n) => n.kind === 'unknown');
  if (dark?.kind === 'unknown')
    return wait(`cannot rule out that ${dark.node} is accepting writes: ${dark.reason}`);
  const last = lastPrimary(nodes);
  if (!last) return wait('no node is accepting writes, and the most recent primary could not be identified');
  // A former primary that has followed since was brought back by others: the request of its guard is over.
  const followed = (n: NodeState): boolean =>
    n.kind === 'replica' && 'epoch' in last && (n.latest ?? 0) >= last.epoch;
  const wasAsked = nodes.some((n) => n.guard?.heir === last.node && !followed(n));
  // The host's record alone is not enough to make a primary: others may have started and stopped it since.
  if (last.guard === undefined && !wasAsked) {
    const reason = `the most recent primary, ${last.node}, crashed or was stopped outside rollgate`;
    return { kind: 'wait', reason, lost: last.node };
  }
  const named = unasked === true ? undefined : last.guard?.heir;
  const heir = nodes.find((n) => n.node === named);
  if (named !== undefined && !heir) {
    return wait(
      `${named} was selected to replace primary ${last.node} but is not listed in the cluster file`,
    );
  }
  const begun = heir !== undefined && last.kind === 'closed' && (heir.latest ?? 0) > last.epoch;
  if (begun && hopeless !== true) return finishPromotion(heir, last);
  // A successor that has begun a later epoch cannot follow the last primary: another node leads, if any can.
  const anyone = (begun || unstartable === true) && {
    from: last.node,
    candidates: nodes.map((n) => n.node).filter((id) => id !== heir?.node && !asides[id]),
  };
  const wish = move?.from === last.node ? move : anyone || undefined;
  const found = wish && last.kind === 'closed' ? successorOf(nodes, last, wish, patient) : 'none';
  if (found === 'not-yet' && wish === move) return wait(behind(nodes, last, move));
  const next = found === 'not-yet' ? 'none' : found;
  // While the successor may still become the primary, nobody else is made one.
  if (heir && mayBePromoted(heir) && (next === 'none' || next.node !== heir.node)) {
    return { kind: 'restrain', node: heir.node };
  }
  return next === 'none'
    ? { kind: 'resume', node: last.node }
    : { kind: 'promote', begun: wish !== move, ...next };
}

/** The successor's epoch has begun, without a write: its promotion only has to go on. */
function finishPromotion(heir: NodeState, old: Closed): SwitchoverStep {
  if (heir.kind === 'down') return { kind: 'revive', node: heir.node };
  const position = heir.kind === 'replica' ? heir.position : undefined;
  if (position && position.offset >= old.position.offset) {
    return { kind: 'promote', node: heir.node, old, begun: true };
  }
  return wait(`${heir.node} is still recovering from an interrupted promotion`);
}

/** The node whose log has everything that was ever acknowledged: the primary of the latest epoch. */
function lastPrimary(nodes: readonly NodeState[]): NodeState | undefined {
  const were = nodes.filter(
    (n) => n.kind === 'closed' || (n.kind === 'down' && n.was === 'primary') || n.guard?.was === 'primary',
  );
  const epochOf = (n: NodeState): number => ('epoch' in n ? n.epoch : 0);
  return were.sort((a, b) => epochOf(b) - epochOf(a))[0];
}

/** The candidate that has every write of the old primary; `none`: there will not be one. */
function successorOf(
  nodes: readonly NodeState[],
  old: Closed,
  { candidates }: Move,
  patient = false,
): { readonly node: NodeId; readonly old: Closed } | 'not-yet' | 'none' {
  const running = candidates.filter((id) => nodes.some((n) => n.node === id && n.kind === 'replica'));
  const there = running.filter((id) => positionOf(nodes, id)?.offset === old.position.offset);
  const [first] = there;
  if (first === undefined) return running.length === 0 ? 'none' : 'not-yet';
  const preferred = patient ? running.find((id) => isReady(nodes, id)) : first;
  return preferred === first ? { node: first, old } : 'not-yet';
}

const positionOf = (nodes: readonly NodeState[], id: NodeId): Position | undefined => {
  const found = nodes.find((n) => n.node === id);
  return found?.kind === 'replica' ? found.position : undefined;
};

function behind(nodes: readonly NodeState[], last: NodeState, move: Move | undefined): string {
  const end = last.kind === 'closed' ? last.position.text : '';
  const seen = (move?.candidates ?? []).map(
    (id) => `${id}: ${positionOf(nodes, id)?.text ?? 'not responding'}`,
  );
  return `no promotion candidate is at position ${end}, where primary ${last.node} stopped (${seen.join(', ')})`;
}

const mayBePromoted = (heir: NodeState): boolean =>
  heir.kind === 'replica' || (heir.kind === 'down' && heir.startsAs === 'primary');
