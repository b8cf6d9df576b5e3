import type { Code, RiskName } from './codes.js';

/* Observations are stored in workflow histories, so their properties cannot be renamed. */

/**
 * An observed value, or the reason that it could not be determined. An unknown value is never replaced with a
 * default, and never passes a gate.
 */
export type Observed<T> =
  { readonly kind: 'known'; readonly value: T } | { readonly kind: 'unknown'; readonly reason: string };

export const known = <T>(value: T): Observed<T> => ({ kind: 'known', value });
export const unknown = (reason: string): { kind: 'unknown'; reason: string } => ({ kind: 'unknown', reason });

/** Use this only for display and for comparisons that fail closed. */
export function valueOf<T>(observed: Observed<T>): T | undefined {
  return observed.kind === 'known' ? observed.value : undefined;
}

export type NodeId = string;
export type GroupId = string;
export type Role = 'primary' | 'replica' | 'learner';

/**
 * A position in the replication log, such as an LSN or Raft index. `offset` is in the system's
 * `positionUnit`.
 */
export interface Position {
  readonly offset: number;
  /** The system's own notation, e.g. `0/3000148`. */
  readonly text: string;
}

/** A request to override a server setting temporarily, for example so that a node can be stopped. */
export interface OverrideRequest {
  readonly node: NodeId;
  readonly setting: string;
  readonly value: string;
  /**
   * The risk name (`acceptAs`) of a blocker that the override causes. Gates ignore that blocker during the
   * override.
   */
  readonly opens?: RiskName;
  /** The command that restores the setting manually, if it needs a special one. */
  readonly restoreBy?: string;
}

/**
 * The system's assessment of whether a node can be stopped now. `window` describes a risk that allows the
 * stop if the operator acknowledges it by name, and the temporary overrides (`borrow`) that the stop then
 * requires.
 */
export interface StopSafety {
  readonly verdict: 'pass' | 'hold' | 'unknown';
  /** A one-sentence description of the observed state. */
  readonly evidence: string;
  /**
   * Set if the primary reports that commits currently depend on the node, even if the worker cannot reach the
   * node. Without this flag, the last check before a stop ignores `verdict` if the role is unknown.
   */
  readonly acknowledgesWrites?: true;
  readonly window?: {
    readonly name: RiskName;
    readonly risk: string;
    readonly borrow: readonly OverrideRequest[];
  };
}

/** Such a replica is upgraded after the other replicas, is never promoted, and does not have to be in sync. */
export interface SpecialReplica {
  /** The reason, as a phrase that follows the node's name, such as `applies with a delay of 1 h`. */
  readonly reason: string;
  /** The upstream node of a cascading replica, which a switchover does not change. */
  readonly follows?: NodeId;
  /**
   * Set if the replica receives or applies changes with a delay. Plans then do not require a known lag, and
   * its upgrade does not wait for a test write to reach it.
   */
  readonly late?: true;
}

export interface NodeView {
  readonly id: NodeId;
  readonly group: GroupId;
  readonly address: string;
  /** Whether the node responded to this observation. */
  readonly reachable: Observed<boolean>;
  readonly role: Observed<Role>;
  /** The version that the running server reports. */
  readonly version: Observed<string>;
  /** Whether the node accepts sessions and, if it is the primary, writes. */
  readonly serving: Observed<boolean>;
  readonly position: Observed<Position>;
  /**
   * The replication lag, in the system's `positionUnit`. The primary's position is read first, so 0 means
   * that the node has applied everything that the primary had when the observation started.
   */
  readonly lag: Observed<number>;
  /**
   * Whether the system considers the node a current replica: streaming from the primary in PostgreSQL, or a
   * voter within the lag limit in etcd. It does not imply synchronous replication or zero lag.
   */
  readonly inSync: Observed<boolean>;
  /** The node from which this node replicates, or `undefined` for a primary. */
  readonly upstream: Observed<NodeId | undefined>;
  readonly epoch: Observed<number>;
  /** The identifier of the cluster to which the data belongs, such as PostgreSQL's system identifier. */
  readonly identity: Observed<string>;
  /** The number of open client transactions and the age of the oldest. */
  readonly inFlight: Observed<{
    readonly count: number;
    readonly oldestMs: number;
    /** `false` if the system does not count transactions and relies on a clean shutdown to finish them. */
    readonly counted?: false;
  }>;
  /** The start time of the server process, in ISO 8601 format. */
  readonly startedAt: Observed<string>;
  readonly stop: StopSafety;
  /**
   * The number of additional consensus groups that the node leads and must transfer before it stops, if the
   * system has any.
   */
  readonly leads?: Observed<number>;
  /** A warning that is set if the node's response nearly timed out. */
  readonly slow?: string;
  /** Set if the node is sealed and `DataSystem.attach` can unseal it. A run then does so even while it waits for gates. */
  readonly needsUnseal?: true;
  readonly aside?: SpecialReplica;
  /** The node's feature level, if the system has one. In etcd, this is the cluster and storage version. */
  readonly featureLevel?: Observed<string>;
  /** The feature levels that the running version supports, if the system reports them. */
  readonly understands?: Observed<readonly string[]>;
  /**
   * The log position at which the current feature level took effect, if the system reports it. It is the same
   * on every node.
   */
  readonly levelSince?: Observed<Position>;
}

/** One committed log entry changes the feature level of a group. See R-SWITCH in test/RULES.md. */
export interface FeatureLevelView {
  readonly active: Observed<string>;
  /** The target level of a downgrade in progress, or `undefined` if there is none. */
  readonly downgrade: Observed<string | undefined>;
}

export interface GroupView {
  readonly id: GroupId;
  /** The nodes that report the primary role and accept writes. More than one indicates a split brain. */
  readonly primaries: readonly NodeId[];
  readonly epoch: Observed<number>;
  /** Whether a write is acknowledged only after other nodes have it (`quorum`), or by the primary alone. */
  readonly durability: Observed<'quorum' | 'asynchronous'>;
  /** Omitted if the system has no feature levels. */
  readonly featureLevel?: FeatureLevelView;
  readonly nodes: readonly NodeView[];
}

/** If `acceptAs` is set, an operator can acknowledge the risk under that name. */
export interface Obstacle {
  readonly code: Code;
  readonly node?: NodeId;
  readonly message: string;
  readonly remedy: string;
  readonly acceptAs?: RiskName;
  /** Distinguishes the cases of one code, so that programs need not match the message. */
  readonly cause?: string;
  /** The name of the replication slot, setting or other object concerned. */
  readonly subject?: string;
  /** The value that the setting in `subject` needs. Of several such blockers, the plan shows the highest. */
  readonly minimum?: number;
  /** Set if the blocker does not apply to a run without a switchover. */
  readonly switchoverOnly?: true;
  /** Set if a rolling restart resolves the blocker, so that it does not apply to a maintenance run. */
  readonly resolvedByRestart?: true;
  /** Unless acknowledged, this risk also blocks a switchover if it appears after the plan. */
  readonly blocksSwitchover?: true;
  /** The task that remains for the operator if a maintenance run incurs this risk. */
  readonly followUp?: { readonly what: string; readonly command: string };
  /**
   * Set if the remedy uses `ALTER SYSTEM`, so that a major upgrade can adapt it for a node that Patroni
   * manages.
   */
  readonly usesAlterSystem?: true;
}

const notTriedCode = 'NOT_TRIED';

/** Returns the blocker for preflight checks that could not run because the node did not respond. */
export const notTried = (node: NodeId, reason: string): Obstacle => ({
  code: notTriedCode,
  node,
  message: `could not run the preflight checks on ${node}: ${reason}`,
  remedy:
    'Fix any error that the message names, and run the plan again. If the host is overloaded, wait until its load is lower.',
});

/** The phrase with which a host reports that it could not run a script. */
export const hostCommandFailure = 'could not run commands on the host';

export const isNotTried = ({ code }: Obstacle): boolean => code === notTriedCode;

/** A client whose write is currently blocked. */
export interface WaitingWriter {
  /**
   * Identifies this wait. A later write by the same client has a new key. A condition that blocks all writes
   * has one key.
   */
  readonly key: string;
  /** A description of the wait, such as `commits on pg-2 wait for ANY 1 (pg-1, pg-3)`. */
  readonly what: string;
  /** The node that receives these writes, if there is one and it is known. */
  readonly node?: NodeId;
  /**
   * The temporary overrides (`borrow`) that would unblock the writes, and a description of their cost
   * (`price`).
   */
  readonly relief?: { readonly borrow: readonly OverrideRequest[]; readonly price: string };
}

/**
 * The blocker code for a node whose address reaches a different server than the one that its host would stop.
 */
export const otherServer = 'OTHER_SERVER';

/**
 * The blocker code for a cluster file that assigns nodes to the wrong groups, which invalidates the other
 * checks.
 */
export const wrongGroup = 'WRONG_GROUP';

export const otherServerAt = (node: NodeId, message: string): Obstacle => ({
  code: otherServer,
  node,
  message,
  remedy: `Correct the address, directory or dataDir of ${node} in the cluster file.`,
});

/** The observed state of a cluster at one point in time. */
export interface ClusterView {
  readonly cluster: string;
  readonly system: string;
  /** The time at which the observation finished according to the observer's clock, in ISO 8601 format. */
  readonly observedAt: string;
  /** The unit of replication positions and lag, such as `bytes`. */
  readonly positionUnit: string;
  /** Set if a node's stop must be preceded by `DataSystem.retention`, so that the node can catch up afterward. */
  readonly needsRetention?: true;
  /** The replication groups and their nodes. */
  readonly groups: readonly GroupView[];
  /** The observed conditions that can block a run. */
  readonly obstacles: readonly Obstacle[];
}

export const nodesOf = (view: ClusterView): readonly NodeView[] => view.groups.flatMap((g) => g.nodes);

export function findNode(view: ClusterView, id: NodeId): NodeView | undefined {
  return nodesOf(view).find((n) => n.id === id);
}
