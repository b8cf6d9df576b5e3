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

/** The observed nodes of a group, and what the current attempt knows in addition. */
export interface GroupSituation {
  readonly nodes: readonly NodeState[];
  /** The switchover to pursue. Absent if none was requested, or if it was given up. */
  readonly move?: Move;
  /** Stopped nodes that another step of the run will start. */
  readonly leave?: readonly NodeId[];
  /** Replicas that are never promoted. Some of them replicate from another replica. */
  readonly asides?: Asides;
  /** Whether to wait for the preferred candidate even though another one is ready. */
  readonly withinPreferenceWindow?: boolean;
  /** Whether to stop waiting for a candidate whose promotion was interrupted. */
  readonly candidateDeadlinePassed?: boolean;
  /** Whether the most recent primary has repeatedly failed to start. */
  readonly primaryCannotStart?: boolean;
  /** Whether it is certain that no promotion was requested, even though the guard names a candidate. */
  readonly promotionNotRequested?: boolean;
}

/**
 * Selects the next safe step toward a group with one primary from which the other nodes replicate. The same rules
 * cover a switchover, crash recovery and rollback. Restoring writes takes priority over repairing replicas.
 */
export function selectStep(input: GroupSituation): SwitchoverStep {
  const primaries = input.nodes.filter((n) => n.kind === 'primary');
  const [primary] = primaries;
  if (primaries.length > 1) return { kind: 'split', primaries: primaries.map((n) => n.node) };
  return primary ? withPrimary(primary, input) : withoutPrimary(input);
}

const wait = (reason: string): SwitchoverStep => ({ kind: 'wait', reason });

function withPrimary(
  primary: Primary,
  { nodes, move, leave = [], asides = {} }: GroupSituation,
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
  nodes.some(isOurs) && !['done', 'wait', 'split'].includes(selectStep({ nodes }).kind);

const isOurs = (n: NodeState): boolean => n.guard !== undefined || ('ours' in n && n.ours);

const isReady = (nodes: readonly NodeState[], id: NodeId): boolean =>
  nodes.some((n) => n.node === id && n.kind === 'replica' && n.position !== undefined);

function withoutPrimary(situation: GroupSituation): SwitchoverStep {
  const { nodes } = situation;
  const closing = nodes.find((n) => n.kind === 'closing');
  if (closing) return { kind: 'abandon', node: closing.node };
  const unknown = nodes.find((n) => n.kind === 'unknown');
  if (unknown) return wait(`cannot rule out that ${unknown.node} is accepting writes: ${unknown.reason}`);
  const last = lastPrimary(nodes);
  if (!last) return wait('no node is accepting writes, and the most recent primary could not be identified');
  if (!isPartOfSwitchover(last, nodes)) {
    const reason = `the most recent primary, ${last.node}, crashed or was stopped outside rollgate`;
    return { kind: 'wait', reason, lost: last.node };
  }
  const selectedId = situation.promotionNotRequested ? undefined : last.guard?.heir;
  const selected = nodes.find((n) => n.node === selectedId);
  if (selectedId !== undefined && !selected) {
    return wait(
      `${selectedId} was selected to replace primary ${last.node} but is not listed in the cluster file`,
    );
  }
  // Without a clean shutdown there is no final position, so no replica is known to have every write.
  const replacement = last.kind === 'closed' ? replacePrimary(situation, last, selected) : undefined;
  const step = replacement ?? { kind: 'resume', node: last.node };
  // A requested promotion can still take effect, so stop that candidate before making another node writable.
  const choosesAnother = step.kind === 'resume' || (step.kind === 'promote' && step.node !== selectedId);
  return selected && mayBePromoted(selected) && choosesAnother
    ? { kind: 'restrain', node: selected.node }
    : step;
}

/**
 * Whether rollgate fenced this primary or requested its promotion. The host's record of stopping the node is not
 * sufficient, because an operator may have started and stopped it since.
 */
function isPartOfSwitchover(primary: NodeState, nodes: readonly NodeState[]): boolean {
  // A guard is outdated if its node has since replicated from this primary.
  const hasRejoined = (n: NodeState): boolean =>
    n.kind === 'replica' && 'epoch' in primary && (n.latest ?? 0) >= primary.epoch;
  return primary.guard !== undefined || nodes.some((n) => n.guard?.heir === primary.node && !hasRejoined(n));
}

/**
 * Returns the next step toward promoting a replica, or `undefined` if the fenced primary should be restored.
 * @param selected The candidate whose promotion may already have been requested.
 */
function replacePrimary(
  situation: GroupSituation,
  old: Closed,
  selected: NodeState | undefined,
): SwitchoverStep | undefined {
  const { nodes, move, asides = {} } = situation;
  const wasInterrupted = selected !== undefined && (selected.latest ?? 0) > old.epoch;
  if (wasInterrupted && !situation.candidateDeadlinePassed) return finishPromotion(selected, old);
  const replicas = nodes.filter((n) => n.kind === 'replica').map((n) => n.node);
  if (move?.from === old.node) {
    const node = caughtUpCandidate(situation, old, move.candidates);
    if (node !== undefined) return { kind: 'promote', begun: false, node, old };
    return move.candidates.some((id) => replicas.includes(id)) ? wait(behind(nodes, old, move)) : undefined;
  }
  if (!wasInterrupted && !situation.primaryCannotStart) return undefined;
  // The fenced primary cannot start, or the selected candidate is on a later epoch and could not replicate from it.
  const others = replicas.filter((id) => id !== selected?.node && !asides[id]);
  const node = caughtUpCandidate(situation, old, others);
  return node === undefined ? undefined : { kind: 'promote', begun: true, node, old };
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

/** Returns the first candidate that has every write of the fenced primary. */
function caughtUpCandidate(
  { nodes, withinPreferenceWindow }: GroupSituation,
  old: Closed,
  candidates: readonly NodeId[],
): NodeId | undefined {
  const responding = candidates.filter((id) => isReady(nodes, id));
  const eligible = withinPreferenceWindow ? responding.slice(0, 1) : responding;
  return eligible.find((id) => positionOf(nodes, id)?.offset === old.position.offset);
}

const positionOf = (nodes: readonly NodeState[], id: NodeId): Position | undefined => {
  const found = nodes.find((n) => n.node === id);
  return found?.kind === 'replica' ? found.position : undefined;
};

function behind(nodes: readonly NodeState[], last: Closed, move: Move): string {
  const seen = move.candidates.map((id) => `${id}: ${positionOf(nodes, id)?.text ?? 'not responding'}`);
  return `no promotion candidate is at position ${last.position.text}, where primary ${last.node} stopped (${seen.join(', ')})`;
}

const mayBePromoted = (heir: NodeState): boolean =>
  heir.kind === 'replica' || (heir.kind === 'down' && heir.startsAs === 'primary');
