/**
 * A fact that an observation tried to learn. What could not be learned is `unknown` with the reason;
 * it is never replaced by a default, and no gate passes on it.
 */
export type Observed<T> =
  { readonly kind: 'known'; readonly value: T } | { readonly kind: 'unknown'; readonly reason: string };

export const known = <T>(value: T): Observed<T> => ({ kind: 'known', value });
export const unknown = (reason: string): { kind: 'unknown'; reason: string } => ({ kind: 'unknown', reason });

/** The value where it is known, otherwise `undefined`: for display and for comparisons that fail closed. */
export function valueOf<T>(observed: Observed<T>): T | undefined {
  return observed.kind === 'known' ? observed.value : undefined;
}

export type NodeId = string;
export type GroupId = string;
export type Role = 'primary' | 'replica' | 'learner';

/** A place in the replication log. `offset` is in the log's own unit (PostgreSQL: bytes of WAL). */
export interface Position {
  readonly offset: number;
  /** The system's own notation, e.g. `0/3000148`. */
  readonly text: string;
}

/** A setting that must change for a while so that a node can be stopped, see {@link StopSafety}. */
export interface BorrowRequest {
  readonly node: NodeId;
  readonly setting: string;
  /** The value while it is borrowed. */
  readonly value: string;
  /** What `acceptAs` of an obstacle says that comes with that value, so that it holds no gate meanwhile. */
  readonly opens?: string;
  /** How an operator restores the setting, if that takes a command of its own. */
  readonly restoreBy?: string;
}

/**
 * What the system itself says about stopping one node now. A `window` names the risk under which the stop
 * would still be possible: only a spec that accepts this name may open it.
 */
export interface StopSafety {
  readonly verdict: 'pass' | 'hold' | 'unknown';
  /** What was seen, in one sentence. */
  readonly evidence: string;
  /** The primary reports that commits depend on the node now, whether or not the node answers the worker. */
  readonly acknowledgesWrites?: true;
  readonly window?: {
    readonly name: string;
    readonly risk: string;
    readonly borrow: readonly BorrowRequest[];
  };
}

/** A replica that is replaced after the others and never promoted; nobody waits for it to be in sync. */
export interface Aside {
  /** Why, in words that go on from the name of the node: `applies with a delay of 1 h`. */
  readonly reason: string;
  /** The node that it goes on following, whoever the primary is; absent: it follows the primary. */
  readonly follows?: NodeId;
  /** It applies, or even receives, what the primary writes only some time later. Absent: at once. */
  readonly late?: true;
}

export interface NodeView {
  readonly id: NodeId;
  readonly group: GroupId;
  readonly address: string;
  /** Whether the node answered this observation. */
  readonly reachable: Observed<boolean>;
  readonly role: Observed<Role>;
  /** The version the running node itself reports. */
  readonly version: Observed<string>;
  /** Whether it serves clients: accepts sessions and, for a primary, writes. */
  readonly serving: Observed<boolean>;
  readonly position: Observed<Position>;
  /**
   * Distance to the primary's position as read directly before this node's own: 0 means that the node has
   * applied everything the primary had when the observation began. In the log's own unit.
   */
  readonly lag: Observed<number>;
  readonly inSync: Observed<boolean>;
  /** The node it replicates from, by id; `undefined` for a primary. */
  readonly upstream: Observed<NodeId | undefined>;
  readonly epoch: Observed<number>;
  /** Which cluster the node's data belongs to (PostgreSQL: system identifier). */
  readonly identity: Observed<string>;
  /** Client transactions in progress: how many, and the age of the oldest in ms. */
  readonly inFlight: Observed<{
    readonly count: number;
    readonly oldestMs: number;
    /** Nobody counts them: a stop is said to let them end. */
    readonly counted?: false;
  }>;
  /** When the running server process started, ISO 8601. */
  readonly startedAt: Observed<string>;
  readonly stop: StopSafety;
  /** How many groups it leads beside its own, which it has to hand over before it stops; absent: there is nothing to hand over. */
  readonly leads?: Observed<number>;
  /** That its answer took nearly as long as is allowed, in words; absent: it came in good time. */
  readonly slow?: string;
  /** Absent: it is a replica like others, or the primary. */
  readonly aside?: Aside;
  /** The feature level of behaviour that this node itself is on (etcd: cluster and storage version); absent: it has none. */
  readonly featureLevel?: Observed<string>;
  /** The feature levels that its running release understands; absent: the system does not say. */
  readonly understands?: Observed<readonly string[]>;
  /** The entry of the log at which the feature level became this one, the same on every node; absent: the system does not say. */
  readonly levelSince?: Observed<Position>;
}

/** What all nodes of a group have agreed to behave as; it changes by one committed entry (R-SWITCH). */
export interface FeatureLevelView {
  readonly active: Observed<string>;
  /** The lower level that the group has been told to go to, as long as it is under way. */
  readonly downgrade: Observed<string | undefined>;
}

export interface GroupView {
  readonly id: GroupId;
  /** Nodes that say they are primary and take writes; more than one is a split brain. */
  readonly primaries: readonly NodeId[];
  readonly epoch: Observed<number>;
  /** `quorum`: a write is acknowledged only when others have it; `asynchronous`: the primary alone decides. */
  readonly durability: Observed<'quorum' | 'asynchronous'>;
  /** Absent: the system has no feature levels. */
  readonly featureLevel?: FeatureLevelView;
  readonly nodes: readonly NodeView[];
}

/** Something in the cluster that forbids a run, by name. `acceptAs` is the name a spec may accept it under. */
export interface Obstacle {
  readonly code: string;
  readonly node?: NodeId;
  readonly message: string;
  readonly remedy: string;
  readonly acceptAs?: string;
  /** Distinguishes the cases of one code, so that programs need not match the message. */
  readonly cause?: string;
  /** The name of the replication slot, setting or other object concerned. */
  readonly subject?: string;
  /** It does not apply to a growth that leaves the primary in place. */
  readonly switchoverOnly?: true;
  /** Unless acknowledged, this risk also blocks a switchover if it appears after the plan. */
  readonly blocksSwitchover?: true;
  /** The remedy changes a server setting directly, which a cluster manager may require to be done in another way. */
  readonly usesAlterSystem?: true;
}

const untried = 'NOT_TRIED';

/** What a run will need of a node could not be tried, because the node did not answer then. */
export const notTried = (node: NodeId, why: string): Obstacle => ({
  code: untried,
  node,
  message: `could not run the preflight checks on ${node}: ${why}`,
  remedy: 'Run the plan again. If the host is overloaded, wait until its load is lower.',
});

/** The phrase with which a host reports that it could not run a script. */
export const machineUnasked = 'could not run commands on the host';

export const isNotTried = ({ code }: Obstacle): boolean => code === untried;

/** Somebody who writes, and does not go on at this moment. */
export interface WaitingWriter {
  /** Of this one wait: whoever writes again after it has another. What no write can pass has one key for all. */
  readonly key: string;
  /** Who waits for what, e.g. `commits on pg-2 wait for ANY 1 (pg-1, pg-3)`. */
  readonly what: string;
  /** The node that takes these writes; absent: none does, or it is not known. */
  readonly node?: NodeId;
  /** By which settings writes would pass without it, at the price that `price` names. Absent: by none. */
  readonly relief?: { readonly borrow: readonly BorrowRequest[]; readonly price: string };
}

/** The obstacle of every system: what answers at the address of a node is not what its host would stop. */
export const otherServer = 'OTHER_SERVER';

/** The obstacle of a cluster file whose groups are not those of the nodes: whatever else is seen of them follows from that. */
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
  /** The replication groups and their nodes. */
  readonly groups: readonly GroupView[];
  /** The observed conditions that can block a run. */
  readonly obstacles: readonly Obstacle[];
}

export const nodesOf = (view: ClusterView): readonly NodeView[] => view.groups.flatMap((g) => g.nodes);

export function findNode(view: ClusterView, id: NodeId): NodeView | undefined {
  return nodesOf(view).find((n) => n.id === id);
}
