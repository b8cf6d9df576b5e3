import type { SpecialReplicas } from '../special-replicas.js';
import type { NodeId, Position } from '../view.js';

/*
 * A switchover from A (epoch 1) to B passes through these states:
 *
 *   A                       B                               step
 *   primary                 responding replica              fence A
 *   closed, guard names B   replica behind A's position     wait
 *   closed, guard names B   replica at A's position         promote B
 *   closed, guard names B   primary                         rejoin A
 *   replica of B, no guard  primary                         done
 *
 * After an interruption, or when `move` was given up:
 *
 *   closing                 replica                         abandon A
 *   closed, guard names B   down or replica, `latest` is 2  revive B if down, then promote it
 *   closed, guard names B   replica, `latest` is 1          without `move`: restrain B, then resume A
 *   down, guard names B     replica                         restrain B, then resume A
 *   stopped, no guard       replica                         wait, with A as `lost`
 */

/**
 * A record that rollgate stores with the data of a node that it stops. The guard makes the node restart as a
 * replica, and tells a retry which switchover was in progress.
 */
export interface Guard {
  readonly runId: string;
  /** The node's role when it was stopped. */
  readonly was: 'primary' | 'replica';
  /** The promotion candidate that replaces this primary. Its promotion may already have been requested. */
  readonly heir?: NodeId;
  /** When the guard was created, in ISO 8601 format. */
  readonly at: string;
}

/** A node's state in its replication group, combined from its server and its host. */
export type NodeState = {
  readonly node: NodeId;
  readonly guard?: Guard;
  /** The latest epoch that the node has recorded, if known. A promotion records the new epoch first. */
  readonly latest?: number;
} & (
  | { readonly kind: 'primary'; readonly epoch: number }
  | {
      readonly kind: 'replica';
      /** The applied position. Absent if the server is not responding but its data is that of a replica. */
      readonly position?: Position;
      /** The configured upstream, if it is a node of this group. */
      readonly upstream?: NodeId;
    }
  /** A cleanly stopped primary, whose last write ends at `position`. */
  | {
      readonly kind: 'closed';
      readonly epoch: number;
      readonly position: Position;
      /** Whether rollgate stopped the node and has not started it since. */
      readonly ours: boolean;
    }
  /** A node that is not running and was not cleanly stopped as a primary. */
  | {
      readonly kind: 'down';
      readonly was: 'primary' | 'replica';
      /** The role that the node would have if it were started now. */
      readonly startsAs: 'primary' | 'replica';
      readonly epoch: number;
      readonly ours: boolean;
    }
  /** A guarded primary whose shutdown has started but not completed. */
  | { readonly kind: 'closing' }
  | { readonly kind: 'unknown'; readonly reason: string }
);

/** A requested switchover. */
export interface Move {
  readonly from: NodeId;
  /** The promotion candidates, in order of preference. */
  readonly candidates: readonly NodeId[];
}

export type SwitchoverStep =
  /** One node accepts writes, and every node that was stopped for a switchover replicates from it. */
  | { readonly kind: 'done'; readonly primary: NodeId; readonly epoch: number }
  /** Stop the primary and prevent it from restarting as one. */
  | { readonly kind: 'fence'; readonly node: NodeId; readonly epoch: number; readonly heir: NodeId }
  /** Promote a replica. `begun` means that an earlier promotion may have started a new epoch. */
  | { readonly kind: 'promote'; readonly node: NodeId; readonly old: StoppedPrimary; readonly begun: boolean }
  /**
   * Restart a candidate whose promotion was interrupted, because it can no longer replicate from another
   * node.
   */
  | { readonly kind: 'revive'; readonly node: NodeId }
  /** Force a primary to stop because its shutdown hangs. */
  | { readonly kind: 'abandon'; readonly node: NodeId }
  /** Make the previous primary accept writes again. */
  | { readonly kind: 'resume'; readonly node: NodeId }
  /** Stop a candidate whose requested promotion could still take effect. */
  | { readonly kind: 'restrain'; readonly node: NodeId }
  /** Make a node a running replica of the primary. */
  | { readonly kind: 'rejoin'; readonly node: NodeId; readonly upstream: NodeId }
  /**
   * No step is safe yet. `lost` names a primary that crashed or was stopped outside rollgate, which the
   * operator or the cluster manager must restore.
   */
  | { readonly kind: 'wait'; readonly reason: string; readonly lost?: NodeId }
  /** Several nodes accept writes (split brain). An operator must decide which writes to keep. */
  | { readonly kind: 'split'; readonly primaries: readonly NodeId[] };

export type StoppedPrimary = Extract<NodeState, { kind: 'closed' }>;
type Primary = Extract<NodeState, { kind: 'primary' }>;

/** The observed nodes of a group, and what the current attempt knows in addition. */
export interface GroupSituation {
  readonly nodes: readonly NodeState[];
  /** The switchover to pursue. Absent if none was requested, or if it was given up. */
  readonly move?: Move;
  /** Stopped nodes that another step of the run will start. */
  readonly leave?: readonly NodeId[];
  /** Replicas that are never promoted. Some of them replicate from another replica. */
  readonly asides?: SpecialReplicas;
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
    const candidate = move.candidates.find((id) => isReady(nodes, id));
    // No replica is promoted while another node may be a primary, so fencing now would leave writes blocked.
    const unknown = nodes.find((n) => n.kind === 'unknown');
    if (candidate !== undefined && unknown?.kind === 'unknown') {
      return wait(
        `cannot promote a replica while the state of ${unknown.node} is unknown: ${unknown.reason}`,
      );
    }
    // Fence only if a candidate is responding. Otherwise, writes would be blocked while waiting for one.
    if (candidate !== undefined)
      return { kind: 'fence', node: primary.node, epoch: primary.epoch, heir: candidate };
  }
  // An aborted fence left its guard, which would turn the primary into a replica at its next start.
  if (primary.guard) return { kind: 'resume', node: primary.node };
  const isUp = (id: NodeId): boolean =>
    nodes.some((n) => n.node === id && (n.kind === 'primary' || n.kind === 'replica'));
  const isGone = (id: NodeId): boolean =>
    !isUp(id) && !leave.includes(id) && !nodes.some((n) => n.node === id && n.kind === 'unknown');
  const mayFollow = (node: NodeId, upstream: NodeId): boolean => {
    const { follows, late } = asides[node] ?? {};
    // A delayed (`late`) replica may not have learned of the new primary yet.
    return upstream === primary.node || ((upstream === follows || late === true) && !isGone(upstream));
  };
  const detached = nodes.find(
    (n) =>
      n.node !== primary.node &&
      ((isStoppedByRollgate(n) && !leave.includes(n.node)) ||
        (n.kind === 'replica' && n.upstream !== undefined && !mayFollow(n.node, n.upstream))),
  );
  if (detached) {
    const follows = asides[detached.node]?.follows;
    const upstream = follows !== undefined && isUp(follows) ? follows : primary.node;
    return { kind: 'rejoin', node: detached.node, upstream };
  }
  return { kind: 'done', primary: primary.node, epoch: primary.epoch };
}

/** Returns whether a run ended in the middle of a change that the next run must complete. */
export const isInterrupted = (nodes: readonly NodeState[]): boolean =>
  nodes.some(isStoppedByRollgate) && !['done', 'wait', 'split'].includes(selectStep({ nodes }).kind);

const isStoppedByRollgate = (n: NodeState): boolean => n.guard !== undefined || ('ours' in n && n.ours);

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
  old: StoppedPrimary,
  selected: NodeState | undefined,
): SwitchoverStep | undefined {
  const { nodes, move, asides = {} } = situation;
  const wasInterrupted = selected !== undefined && (selected.latest ?? 0) > old.epoch;
  if (wasInterrupted && !situation.candidateDeadlinePassed) return finishPromotion(selected, old);
  const replicas = nodes.filter((n) => n.kind === 'replica').map((n) => n.node);
  if (move?.from === old.node) {
    const node = caughtUpCandidate(situation, old, move.candidates);
    if (node !== undefined) return { kind: 'promote', begun: false, node, old };
    return move.candidates.some((id) => replicas.includes(id))
      ? wait(describeLag(nodes, old, move))
      : undefined;
  }
  if (!wasInterrupted && !situation.primaryCannotStart) return undefined;
  // The fenced primary cannot start, or the selected candidate is on a later epoch and could not replicate from it.
  const others = replicas.filter((id) => id !== selected?.node && !asides[id]);
  const node = caughtUpCandidate(situation, old, others);
  // `begun` lets this replica skip an epoch that the selected candidate has already used.
  return node === undefined ? undefined : { kind: 'promote', begun: true, node, old };
}

/** Continues the promotion of a candidate that has started a new epoch but has not accepted writes yet. */
function finishPromotion(candidate: NodeState, old: StoppedPrimary): SwitchoverStep {
  if (candidate.kind === 'down') return { kind: 'revive', node: candidate.node };
  const position = candidate.kind === 'replica' ? candidate.position : undefined;
  if (position && position.offset >= old.position.offset) {
    return { kind: 'promote', node: candidate.node, old, begun: true };
  }
  return wait(`${candidate.node} is still recovering from an interrupted promotion`);
}

/** Returns the primary of the latest epoch, which has every acknowledged write. */
function lastPrimary(nodes: readonly NodeState[]): NodeState | undefined {
  const primaries = nodes.filter(
    (n) => n.kind === 'closed' || (n.kind === 'down' && n.was === 'primary') || n.guard?.was === 'primary',
  );
  const epochOf = (n: NodeState): number => ('epoch' in n ? n.epoch : 0);
  return primaries.sort((a, b) => epochOf(b) - epochOf(a))[0];
}

/** Returns the first candidate that has every write of the fenced primary. */
function caughtUpCandidate(
  { nodes, withinPreferenceWindow }: GroupSituation,
  old: StoppedPrimary,
  candidates: readonly NodeId[],
): NodeId | undefined {
  const responding = candidates.filter((id) => isReady(nodes, id));
  const eligible = withinPreferenceWindow ? responding.slice(0, 1) : responding;
  return eligible.find((id) => positionOf(nodes, id)?.offset === old.position.offset);
}

const positionOf = (nodes: readonly NodeState[], id: NodeId): Position | undefined => {
  const node = nodes.find((n) => n.node === id);
  return node?.kind === 'replica' ? node.position : undefined;
};

function describeLag(nodes: readonly NodeState[], last: StoppedPrimary, move: Move): string {
  const positions = move.candidates.map((id) => `${id}: ${positionOf(nodes, id)?.text ?? 'not responding'}`);
  return `no promotion candidate is at position ${last.position.text}, where primary ${last.node} stopped (${positions.join(', ')})`;
}

const mayBePromoted = (candidate: NodeState): boolean =>
  candidate.kind === 'replica' || (candidate.kind === 'down' && candidate.startsAs === 'primary');
