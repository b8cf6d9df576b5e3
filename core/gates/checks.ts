import type { Direction } from '../kinds/major-upgrade/migration.js';
import type { StreamView } from '../ports/migration.js';
import type { RoutingState } from '../ports/router.js';
import { type ClusterView, type NodeId, type NodeView, type Observed, type Role, valueOf } from '../view.js';
import type { Verdict } from './gate.js';
import { isCascadingReplica } from './node-traits.js';

/* Each `why…` function returns `undefined` if its check passes, so checks can be chained with `??`. */

export interface Finding {
  readonly verdict: Verdict;
  readonly observed: string;
}

export const pass = (observed: string): Finding => ({ verdict: 'pass', observed });
export const hold = (observed: string): Finding => ({ verdict: 'hold', observed });
export const notKnown = (observed: string): Finding => ({ verdict: 'unknown', observed });

/** @param subject Completes the message "could not determine …". */
export function whyUnmet<T>(
  fact: Observed<T>,
  subject: string,
  whyInvalid: (value: T) => string | undefined,
): Finding | undefined {
  if (fact.kind === 'unknown') return notKnown(`could not determine ${subject}: ${fact.reason}`);
  const reason = whyInvalid(fact.value);
  return reason === undefined ? undefined : hold(reason);
}

/** The verdict `hold` takes precedence over `unknown`, because it is definite. */
export function mergeObjections(objections: readonly Finding[]): Finding | undefined {
  const first = objections.find((o) => o.verdict === 'hold') ?? objections[0];
  return first && { verdict: first.verdict, observed: objections.map((o) => o.observed).join('; ') };
}

/** A failed check, or `undefined` if the check passed. */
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

/** All gates and plans share this definition of a healthy node. */
export const whyUnhealthy = (node: NodeView): Objection =>
  whyUnreachable(node) ?? whyRoleUnknown(node) ?? whyNotServing(node);

export const whyNotInSync = (node: NodeView): Objection =>
  whyUnmet(node.inSync, `whether ${node.id} is in sync`, (isInSync) =>
    isInSync ? undefined : `${node.id} is not in sync`,
  );

/** A negative lag counts as unknown, because the node may have diverged from the primary. */
export function whyLagExceeds(node: NodeView, maxLag: number, unit: string): Objection {
  if (node.lag.kind === 'known' && !isNonNegative(node.lag.value)) {
    return notKnown(`${node.id} reports an invalid replication lag of ${node.lag.value} ${unit}`);
  }
  return whyUnmet(node.lag, `the replication lag of ${node.id}`, (lag) =>
    lag <= maxLag ? undefined : `${node.id} is ${lag} ${unit} behind`,
  );
}

export const isNonNegative = (lag: number): boolean => Number.isFinite(lag) && lag >= 0;

export const whyNotReplicatingFrom = (node: NodeView, primary: NodeId): Objection =>
  whyUnmet(node.upstream, `the upstream node of ${node.id}`, (upstream) => {
    if (upstream === undefined) return `${node.id} is not replicating from ${primary}`;
    return upstream === primary
      ? undefined
      : `${node.id} is replicating from ${upstream} instead of ${primary}`;
  });

/** A cascading replica may replicate from any node. */
export const whyWrongUpstream = (node: NodeView, primary: NodeId): Objection =>
  !isCascadingReplica(node)
    ? whyNotReplicatingFrom(node, primary)
    : whyUnmet(node.upstream, `the upstream node of ${node.id}`, (upstream) =>
        upstream === undefined ? `${node.id} is not replicating from any node` : undefined,
      );

export const whyWrongVersion = (node: NodeView, allowed: readonly string[]): Objection =>
  whyUnmet(node.version, `the version of ${node.id}`, (version) =>
    allowed.includes(version) ? undefined : `${node.id} is running version ${version}`,
  );

export interface Observation extends ClusterView {
  /** The replication streams of a major upgrade. Only the streams that a gate refers to are observed. */
  readonly streams?: Readonly<Partial<Record<Direction, Observed<StreamView>>>>;
}

export interface GateContext {
  /** The time of the evaluation, in ISO 8601 format. */
  readonly now: string;
  /** An observation is stale if its timestamp differs from `now` by more than this, in either direction. */
  readonly maxAgeMs: number;
  /** The nodes that this run has removed from client routing. */
  readonly drained: readonly NodeId[];
  /** The routing state that the proxy reports for each node. A missing entry counts as unknown. */
  readonly routing?: Readonly<Record<NodeId, RoutingState>>;
  /** The time since which each node has been continuously healthy and in sync, in ISO 8601 format. */
  readonly heldSince?: Readonly<Record<NodeId, string>>;
  /** The error message, if the observation failed. */
  readonly failure?: string;
}

export const reportedVersion = (node: NodeView | undefined): string | undefined =>
  node && valueOf(node.version);
