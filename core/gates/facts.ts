import type { Direction } from '../kinds/major-upgrade/migration.js';
import type { StreamView } from '../ports/migration.js';
import type { RoutingState } from '../ports/router.js';
import { type ClusterView, type NodeId, type NodeView, type Observed, type Role, valueOf } from '../view.js';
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

/**
 * Checks one observed fact, and returns `undefined` only if the fact is known and acceptable.
 *
 * @param subject Completes the message "could not determine …".
 * @param whyInvalid Returns the reason that a known value is unacceptable, or `undefined`.
 */
export function whyUnmet<T>(
  fact: Observed<T>,
  subject: string,
  whyInvalid: (value: T) => string | undefined,
): Finding | undefined {
  if (fact.kind === 'unknown') return notKnown(`could not determine ${subject}: ${fact.reason}`);
  const reason = whyInvalid(fact.value);
  return reason === undefined ? undefined : hold(reason);
}

/** All objections as one finding. `hold` is named before `unknown`, because it is the surer one; neither passes. */
export function objecting(objections: readonly Finding[]): Finding | undefined {
  const first = objections.find((o) => o.verdict === 'hold') ?? objections[0];
  return first && { verdict: first.verdict, observed: objections.map((o) => o.observed).join('; ') };
}

/** What speaks against one node, fact by fact; `undefined` when nothing does. */
export type Objection = Finding | undefined;

export const whyUnreachable = (node: NodeView): Objection =>
  whyUnmet(node.reachable, `whether ${node.id} is reachable`, (isReachable) =>
    isReachable ? undefined : `${node.id} is unreachable`,
  );

export const whyRoleUnknown = (node: NodeView): Objection =>
  whyUnmet(node.role, `the role of ${node.id}`, () => undefined);

export const whyWrongRole = (node: NodeView, expected: Role): Objection =>
  whyUnmet(node.role, `the role of ${node.id}`, (role) =>
    role === expected ? undefined : `${node.id} is a ${role}`,
  );

export const whyNotReplica = (node: NodeView): Objection => whyWrongRole(node, 'replica');

const whyNotServing = (node: NodeView): Objection =>
  whyUnmet(node.serving, `whether ${node.id} is serving requests`, (isServing) =>
    isServing ? undefined : `${node.id} is not serving requests`,
  );

/**
 * What speaks against the health of a node: it answers, says its role, and serves. This is the only definition;
 * whatever asks for a healthy node asks here.
 */
export const whyUnhealthy = (node: NodeView): Objection =>
  whyUnreachable(node) ?? whyRoleUnknown(node) ?? whyNotServing(node);

export const whyNotInSync = (node: NodeView): Objection =>
  whyUnmet(node.inSync, `whether ${node.id} is in sync`, (isInSync) =>
    isInSync ? undefined : `${node.id} is not in sync`,
  );

/** A negative lag is no distance: the node may have what the primary never had. */
export function whyLagExceeds(node: NodeView, most: number, unit: string): Objection {
  if (node.lag.kind === 'known' && !isDistance(node.lag.value)) {
    return notKnown(`${node.id} reports an invalid replication lag of ${node.lag.value} ${unit}`);
  }
  return whyUnmet(node.lag, `the replication lag of ${node.id}`, (lag) =>
    lag <= most ? undefined : `${node.id} is ${lag} ${unit} behind`,
  );
}

export const isDistance = (lag: number): boolean => Number.isFinite(lag) && lag >= 0;

export const whyNotReplicatingFrom = (node: NodeView, primary: NodeId): Objection =>
  whyUnmet(node.upstream, `the upstream node of ${node.id}`, (upstream) => {
    if (upstream === undefined) return `${node.id} is not replicating from ${primary}`;
    return upstream === primary
      ? undefined
      : `${node.id} is replicating from ${upstream} instead of ${primary}`;
  });

/** What speaks against the upstream of a replica: the primary, or any node where it stands aside for following another. */
export const whyWrongUpstream = (node: NodeView, primary: NodeId): Objection =>
  node.aside?.follows === undefined
    ? whyNotReplicatingFrom(node, primary)
    : whyUnmet(node.upstream, `the upstream node of ${node.id}`, (upstream) =>
        upstream === undefined ? `${node.id} is not replicating from any node` : undefined,
      );

export const whyWrongVersion = (node: NodeView, allowed: readonly string[]): Objection =>
  whyUnmet(node.version, `the version of ${node.id}`, (version) =>
    allowed.includes(version) ? undefined : `${node.id} is running version ${version}`,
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

/** Returns the running version of a node, or `undefined` if the node was not observed or did not report one. */
export const reportedVersion = (node: NodeView | undefined): string | undefined =>
  node && valueOf(node.version);
