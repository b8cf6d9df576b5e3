import type { Direction } from '../kinds/major-upgrade/migration.js';
import type { StreamView } from '../ports/migration.js';
import type { RoutingState } from '../ports/router.js';
import type { ClusterView, NodeId, NodeView, Observed } from '../view.js';
import type { Verdict } from './gate.js';

/** What one gate found; the rest of a verdict is added around it. */
export interface Finding {
  readonly verdict: Verdict;
  /** A plain sentence with node names and figures. */
  readonly observed: string;
}

export const pass = (observed: string): Finding => ({ verdict: 'pass', observed });
export const hold = (observed: string): Finding => ({ verdict: 'hold', observed });
export const notKnown = (observed: string): Finding => ({ verdict: 'unknown', observed });

/** What speaks against a fact: nothing when it is known and as it should be. */
export function objectionTo<T>(
  fact: Observed<T>,
  what: string,
  holds: (value: T) => boolean,
  say: (value: T) => string,
): Finding | undefined {
  if (fact.kind === 'unknown') return notKnown(`could not determine ${what}: ${fact.reason}`);
  return holds(fact.value) ? undefined : hold(say(fact.value));
}

/** All objections as one finding. `hold` is named before `unknown`, because it is the surer one; neither passes. */
export function objecting(objections: readonly Finding[]): Finding | undefined {
  const first = objections.find((o) => o.verdict === 'hold') ?? objections[0];
  return first && { verdict: first.verdict, observed: objections.map((o) => o.observed).join('; ') };
}

/** What speaks against one node, fact by fact; `undefined` when nothing does. */
type Objection = Finding | undefined;

export const whyUnreachable = (node: NodeView): Objection =>
  objectionTo(
    node.reachable,
    `whether ${node.id} is reachable`,
    (r) => r,
    () => `${node.id} is unreachable`,
  );

export const whyRoleUnknown = (node: NodeView): Objection =>
  objectionTo(
    node.role,
    `the role of ${node.id}`,
    () => true,
    () => '',
  );

export const whyNotReplica = (node: NodeView): Objection =>
  objectionTo(
    node.role,
    `the role of ${node.id}`,
    (r) => r === 'replica',
    (r) => `${node.id} is a ${r}`,
  );

const whyNotServing = (node: NodeView): Objection =>
  objectionTo(
    node.serving,
    `whether ${node.id} is serving requests`,
    (s) => s,
    () => `${node.id} is not serving requests`,
  );

/**
 * What speaks against the health of a node: it answers, says its role, and serves. This is the only definition;
 * whatever asks for a healthy node asks here.
 */
export const whyUnhealthy = (node: NodeView): Objection =>
  whyUnreachable(node) ?? whyRoleUnknown(node) ?? whyNotServing(node);

export const whyNotInSync = (node: NodeView): Objection =>
  objectionTo(
    node.inSync,
    `whether ${node.id} is in sync`,
    (s) => s,
    () => `${node.id} is not in sync`,
  );

/** A negative lag is no distance: the node may have what the primary never had. */
export function whyLagExceeds(node: NodeView, most: number, unit: string): Objection {
  if (node.lag.kind === 'known' && !isDistance(node.lag.value)) {
    return notKnown(`${node.id} reports an invalid replication lag of ${node.lag.value} ${unit}`);
  }
  return objectionTo(
    node.lag,
    `the replication lag of ${node.id}`,
    (lag) => lag <= most,
    (lag) => `${node.id} is ${lag} ${unit} behind`,
  );
}

export const isDistance = (lag: number): boolean => Number.isFinite(lag) && lag >= 0;

export const whyNotReplicatingFrom = (node: NodeView, primary: NodeId): Objection =>
  objectionTo(
    node.upstream,
    `the upstream node of ${node.id}`,
    (upstream) => upstream === primary,
    (upstream) =>
      upstream === undefined
        ? `${node.id} is not replicating from ${primary}`
        : `${node.id} is replicating from ${upstream} instead of ${primary}`,
  );

/** What speaks against the upstream of a replica: the primary, or any node where it stands aside for following another. */
export const whyWrongUpstream = (node: NodeView, primary: NodeId): Objection =>
  node.aside?.follows === undefined
    ? whyNotReplicatingFrom(node, primary)
    : objectionTo(
        node.upstream,
        `the upstream node of ${node.id}`,
        (upstream) => upstream !== undefined,
        () => `${node.id} is not replicating from any node`,
      );

export const whyWrongVersion = (node: NodeView, allowed: readonly string[]): Objection =>
  objectionTo(
    node.version,
    `the version of ${node.id}`,
    (version) => allowed.includes(version),
    (version) => `${node.id} is running version ${version}`,
  );

/** What gates are judged by. */
export interface Observation extends ClusterView {
  /** Streams of a migration, as far as a gate asks for them. */
  readonly streams?: Readonly<Partial<Record<Direction, Observed<StreamView>>>>;
}

/** What a gate is given beside the observation. */
export interface GateContext {
  /** ISO 8601, when the verdict is made. */
  readonly now: string;
  /** An observation older than this is stale, ms. So is one from further in the future than this. */
  readonly maxAgeMs: number;
  /** Nodes that the run itself keeps out of routing. */
  readonly drained: readonly NodeId[];
  /** What the router says of each node; a node that is absent is unknown. */
  readonly routing?: Readonly<Record<NodeId, RoutingState>>;
  /** Since when the waiter has seen each node healthy and in sync without interruption, ISO 8601. */
  readonly heldSince?: Readonly<Record<NodeId, string>>;
  /** Why there is no observation. */
  readonly failure?: string;
}
