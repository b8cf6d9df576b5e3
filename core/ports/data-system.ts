import type { ErrorCode } from '../errors.js';
import type { Verdict } from '../gates/gate.js';
import type { ServerIdentity } from '../identity.js';
import type { Fence } from '../kinds/major-upgrade/migration.js';
import type { Capabilities } from '../plan/capabilities.js';
import type { VersionRules } from '../plan/plan.js';
import type { ClusterSpec, NodeSpec } from '../spec.js';
import type { NodeState } from '../switchover/next-step.js';
import type {
  BorrowRequest,
  ClusterView,
  GroupId,
  NodeId,
  Observed,
  Obstacle,
  WaitingWriter,
} from '../view.js';
import type { EffectContext, SecretResolver } from './context.js';
import type { GrowthFacet } from './growth.js';
import type { DataMode } from './node/data.js';
import type { HostLookup, PortName } from './node/host.js';
import type { LaunchSpec } from './node/lifecycle.js';
import type { MigrationFacet } from './migration.js';
import type { ProbeFacet } from './probe.js';
import type { StandbyStart } from './standby-start.js';
import type { StorageFacet } from './storage.js';
import type { ConsumersFacet } from './consumers.js';

/**
 * The interface through which rollgate observes and controls a database or service. Related methods are
 * grouped into properties, such as `backup`, many of which are optional. A plan is refused if it requires a
 * property that the system does not implement.
 */
export interface DataSystem {
  /** The name of the system, such as `postgres`. */
  readonly name: string;
  /** The unit of replication positions and lag, such as `bytes`. */
  readonly positionUnit: string;
  /** The rules that determine which version changes are allowed. */
  readonly versionRules: VersionRules;
  /** Returns the optional ports that the host of every node must implement. The default is none. */
  requiredPorts?(cluster: ClusterSpec): readonly PortName[];
  /**
   * Returns the capabilities available for this cluster. rollgate calls this method during planning.
   * Implement it if capabilities depend on the user's configuration; otherwise, rollgate derives them from
   * the optional `DataSystem` properties that are present.
   */
  offers?(cluster: ClusterSpec, ctx: EffectContext): Promise<OfferedCapabilities>;
  /**
   * Queries the current state of every node. An unreachable node must be reported as `unknown` and must not
   * cause an error.
   */
  observe(cluster: ClusterSpec, ctx: EffectContext): Promise<ClusterView>;
  /**
   * Returns the identity of the server at the node's address, or `undefined` if no server responds. See
   * `EffectContext.identities`.
   */
  identify?(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<ServerIdentity | undefined>;
  /** Returns the information that the host needs to start and stop the node's server process. */
  launch(cluster: ClusterSpec, node: NodeId): LaunchSpec;
  /**
   * Configures a stopped node so that it starts as a replica and not as a primary. This method is idempotent.
   *
   * @param upstream The node to replicate from. If there is no primary, the value is `undefined` and the node
   * keeps its previous upstream.
   * @throws `HOST_UNKNOWN` or `SYSTEM_REFUSED`.
   */
  startAsReplica(
    cluster: ClusterSpec,
    node: NodeId,
    upstream: NodeId | undefined,
    ctx: EffectContext,
  ): Promise<void>;
  /**
   * Configures every reachable node in the group to replicate from the primary. Implement this method if
   * replicas do not discover the primary automatically (`Capabilities.attaches`). The method is idempotent,
   * and does nothing unless the group has exactly one primary.
   *
   * @param started The nodes that were just started. If one of these nodes reports the primary role, treat it
   * as a replica that is not yet configured.
   * @returns The actions performed.
   * @throws `SYSTEM_REFUSED` or `SYSTEM_UNREACHABLE`.
   */
  attach?(
    cluster: ClusterSpec,
    group: GroupId,
    started: readonly NodeId[],
    ctx: EffectContext,
  ): Promise<readonly Done[]>;
  /**
   * Reapplies a replica's upstream setting (the node that it replicates from) just before the replica stops,
   * so that the replica can save the setting for its next start. This method is idempotent.
   */
  keepUpstream?(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<void>;
  /**
   * Returns the services that are known to depend on this cluster. This method is read-only and is called
   * only during planning. If some information is unavailable, the method reports that in its result.
   *
   * @param targets The software versions that the planned operation will run on the cluster.
   */
  dependents?(cluster: ClusterSpec, targets: readonly string[], ctx: EffectContext): Promise<Dependents>;
  /**
   * Monitors other consumers of the primary's changes, such as archivers and subscribers. If omitted,
   * replicas are the only known consumers.
   */
  readonly consumers?: ConsumersFacet;
  /**
   * Runs preflight checks for stopping, modifying and starting nodes, and for creating rollgate's temporary
   * test tables or keys. Each check must use the same binary, user, host, file and login as the real
   * operation, but must not change anything.
   *
   * rollgate calls this method during planning, and again for each node immediately before taking that node
   * out of service.
   *
   * @returns The blockers found. A blocker that can be acknowledged with `--accept` does not stop a run that
   * has already started.
   */
  rehearse?(cluster: ClusterSpec, of: Rehearsed, ctx: EffectContext): Promise<readonly Obstacle[]>;
  /**
   * Returns the client sessions whose writes are currently blocked. rollgate calls this method several times
   * per second throughout a run, so it must be inexpensive. It must be read-only and must not throw if a node
   * fails. If the method is omitted, rollgate does not query the system for blocked writers.
   */
  waiting?(cluster: ClusterSpec, ctx: EffectContext): Promise<readonly WaitingWriter[]>;
  /** Manages the temporary tables or keys that store canary writes and probe writes. */
  readonly scratch: ScratchFacet;
  /** Reads and changes the server settings that a run overrides temporarily. */
  readonly settings: SettingsFacet;
  /** The switchover method: either fencing followed by promotion, or a leadership transfer. */
  readonly switchover?: Switchover;
  /** Transfers the leadership of additional groups that a node leads, such as per-stream Raft groups. */
  readonly leadership?: LeadershipFacet;
  /** Performs the writes and reads of the write probe. */
  readonly probe?: ProbeFacet;
  /** Changes the feature level of a cluster. */
  readonly versionSwitch?: VersionSwitchFacet;
  /** Takes a backup of a cluster. */
  readonly backup?: BackupFacet;
  /** Lists and changes the members of a cluster. */
  readonly membership?: MembershipFacet;
  /** Converts a standalone node to a cluster. */
  readonly formation?: FormationFacet;
  /** Implements replication, validation and cutover for a major upgrade. */
  readonly migration?: MigrationFacet;
  /** Creates the target cluster of a major upgrade from a physical standby of the source. */
  readonly standbyStart?: StandbyStart;
  /** Adds nodes and rebuilds replicas. */
  readonly growth?: GrowthFacet;
  /** Moves a node's data to new storage. */
  readonly storage?: StorageFacet;
}

/** Of nodes that lead further groups than their own, such as the raft groups of streams or ranges (`NodeView.leads`). */
export interface LeadershipFacet {
  /**
   * Let a node hand over all of them, and see that it leads none. One that does not answer is left alone. Idempotent.
   * @throws GATE_HELD when it leads some still after `timeoutMs`
   */
  handOver(cluster: ClusterSpec, node: NodeId, timeoutMs: number, ctx: EffectContext): Promise<void>;
  /** Let it lead again. Idempotent. @throws SYSTEM_REFUSED, SYSTEM_UNREACHABLE */
  allow(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<void>;
}

/** What a run is going to do, for a rehearsal of it. */
export interface Rehearsed {
  /** The nodes that it takes down and starts again. */
  readonly nodes: readonly NodeId[];
  /** The versions that they are to run. What is on their machines of these is tried with their data and settings. */
  readonly versions: readonly string[];
}

/** Of those whose work depends on a cluster: what whoever changes it should know, and what forbids that. */
export interface Dependents {
  readonly notes: readonly string[];
  readonly obstacles: readonly Obstacle[];
}

/** What there is for a plan. */
export interface OfferedCapabilities extends Capabilities {
  readonly versionRules: VersionRules;
}

/** Objects of ours inside the system: where canaries and the write ledger live. */
export interface ScratchFacet {
  /** On the primary; returns when it is on every replica that is in sync. Idempotent. */
  create(cluster: ClusterSpec, ctx: EffectContext): Promise<void>;
  /** Removes it all, idempotent. */
  drop(cluster: ClusterSpec, ctx: EffectContext): Promise<void>;
  /** What `drop` cannot remove, in words; absent, or `undefined`: nothing. */
  kept?(cluster: ClusterSpec, ctx: EffectContext): Promise<string | undefined>;
  /**
   * Write `token` on `from` and read it on each of `on`.
   * @returns the nodes that showed it within `timeoutMs`, and how long it took on the slowest; `why`: what was said last
   * of those that could not be read.
   */
  prove(
    cluster: ClusterSpec,
    canary: { token: string; from: NodeId; on: readonly NodeId[]; timeoutMs: number; pollMs: number },
    ctx: EffectContext,
  ): Promise<{ readonly seenOn: readonly NodeId[]; readonly ms: number; readonly why?: string }>;
}

export interface SettingsFacet {
  /** The value as set now (not merely in effect); `undefined` when it is not set. */
  read(cluster: ClusterSpec, node: NodeId, setting: string, ctx: EffectContext): Promise<string | undefined>;
  /** Set it (or unset it with `undefined`) and verify that it is in effect. Idempotent. */
  write(
    cluster: ClusterSpec,
    node: NodeId,
    setting: string,
    value: string | undefined,
    ctx: EffectContext,
  ): Promise<void>;
}

export interface Promotion {
  readonly group: GroupId;
  readonly node: NodeId;
  readonly epoch: number;
  readonly at: string;
  /** An error that was reported although the primary has moved. The transfer may have skipped its last steps. */
  readonly warning?: string;
}

/** By a fence, or by a committed operation of the system that is a fence itself. */
export type Switchover = FencedSwitchover | TransferSwitchover;

/** Also the failure of a step, and so of the error catalogue. */
export interface RehearsalObstacle extends Obstacle {
  readonly code: ErrorCode;
}

/** A change made to a node. It becomes an event in the run's timeline. */
export interface Done {
  readonly node: NodeId;
  /** Completes a sentence that starts with the node's name, unless `isSentence` is set. */
  readonly text: string;
  /** Whether `text` is a complete event text, such as "Promoted pg-2 to primary". */
  readonly isSentence?: true;
  /** When the change completed, in ISO 8601 format. Defaults to the time at which the call returned. */
  readonly at?: string;
}

/** How long an effect on a node's process may take, and how often it is looked at, ms. */
export interface Limits {
  readonly timeoutMs: number;
  readonly pollMs: number;
}

/**
 * The old primary is stopped and guarded before another node is promoted. Which of these comes next is decided by
 * `selectStep` from how the nodes stand; each is idempotent and looks again directly before it acts.
 */
export interface FencedSwitchover {
  readonly kind: 'fence';
  /**
   * How every node of the group stands now. Never throws for a node: what cannot be learned is `unknown`.
   * @param options.quick nobody takes writes: a server that does not answer at once is judged by its host
   * @param options.known seen a moment ago: the host of a replica is not asked while it answers as one, and a primary
   * that was closed just now is not asked at all
   */
  look(
    cluster: ClusterSpec,
    group: GroupId,
    options: { readonly quick: boolean; readonly known?: readonly NodeState[] },
    ctx: EffectContext,
  ): Promise<readonly NodeState[]>;
  /**
   * Everything that can be done while the primary still serves, so that the fence is short: flush, make what
   * the other replicas will need on each candidate.
   * @param staying here and below: replicas that go on following whom they follow, whoever the primary is
   */
  prepare(
    cluster: ClusterSpec,
    from: NodeId,
    candidates: readonly NodeId[],
    ctx: EffectContext,
    staying?: readonly NodeId[],
  ): Promise<void>;
  /**
   * Try what a switchover will need and an observation cannot see, while the primary serves, and change nothing. Asked when
   * a plan is made, and again directly before each switchover; never by gates.
   * @param heirs the nodes that may become the primary
   * @returns what would fail. One that can be accepted by name is no reason to end a run that has begun: it was accepted,
   * or only keeps something from being tried
   */
  rehearse?(
    cluster: ClusterSpec,
    heirs: readonly NodeId[],
    ctx: EffectContext,
    staying?: readonly NodeId[],
  ): Promise<readonly Obstacle[]>;
  /** What a fence needs, and may take long: done before clients wait for it. Idempotent. */
  makeReady?(cluster: ClusterSpec, primary: NodeId, heir: NodeId, ctx: EffectContext): Promise<void>;
  /** What only makes the switchover shorter, and ends by itself: done before `makeReady`. It does not fail. */
  quicken?(cluster: ClusterSpec, ctx: EffectContext): Promise<readonly Done[]>;
  /** `fence` calls its `beforeStop`, so that clients need not wait for its checks. Absent: they wait from before it. */
  readonly callsBeforeStop?: true;
  /**
   * Re-read role and identity, guard the primary against a foreign start, stop it cleanly, read its final position.
   * Returns when it can acknowledge nothing more, whether or not its process has gone.
   * @param options.heir noted in the guard, because clients wait when it is asked to take over
   * @param options.beforeStop the last thing before the primary is stopped; where it throws, the primary is left as it was
   * @throws NOT_PRIMARY, PRIMARY_MOVED, IDENTITY_CHANGED, FENCE_UNCLEAN, HOST_STOP_TIMED_OUT, HOST_UNKNOWN
   */
  fence(
    cluster: ClusterSpec,
    primary: NodeId,
    options: Limits & { epoch: number; heir: NodeId; beforeStop?: () => Promise<void> },
    ctx: EffectContext,
  ): Promise<Fence>;
  /**
   * Verify the fence on the old primary's host and the candidate's exact position, note the candidate in the guard,
   * promote by the system's own operation, wait until it takes writes, re-point the other replicas.
   * @param options.begun its promotion was cut short: the beginning of its epoch may lie behind the fence
   * @throws FENCE_VOID, CANDIDATE_BEHIND, PRIMARY_MOVED, PROMOTION_UNVERIFIED
   */
  promote(
    cluster: ClusterSpec,
    candidate: NodeId,
    fence: Fence,
    options: Limits & { readonly begun: boolean; readonly staying?: readonly NodeId[] },
    ctx: EffectContext,
  ): Promise<Promotion>;
  /** Where the cluster's own manager is to move the primary; absent, or `undefined`: by fence and promotion. */
  handover?(cluster: ClusterSpec): Handover | undefined;
  /** End a guarded primary whose shutdown does not end within its time, however: it recovers when it starts. */
  abandon(cluster: ClusterSpec, node: NodeId, options: Limits, ctx: EffectContext): Promise<void>;
  /** Start a candidate whose promotion was cut short again, as a replica that can be promoted. */
  revive(cluster: ClusterSpec, node: NodeId, options: Limits, ctx: EffectContext): Promise<void>;
  /**
   * Let a node that was the primary take writes again, without its guard.
   * @throws PRIMARY_MOVED, HOST_UNKNOWN when another node is, or may be, a primary
   */
  resume(cluster: ClusterSpec, node: NodeId, options: Limits, ctx: EffectContext): Promise<void>;
  /**
   * The last primary has died, or others have stopped it. Where a switchover keeps the cluster's own manager from caring for
   * that, do it in its place, or let it. Idempotent.
   */
  recover?(cluster: ClusterSpec, node: NodeId, options: Limits, ctx: EffectContext): Promise<void>;
  /** Stop a replica, under a guard: a promotion that it was asked for cannot come any more. */
  restrain(cluster: ClusterSpec, node: NodeId, options: Limits, ctx: EffectContext): Promise<void>;
  /** Make a node a running replica of `upstream`, without a guard. */
  rejoin(
    cluster: ClusterSpec,
    node: NodeId,
    upstream: NodeId,
    options: Limits & { stopMs: number; staying?: readonly NodeId[] },
    ctx: EffectContext,
  ): Promise<void>;
  /**
   * Remove what a former role, or a switchover that was prepared, has left on a replica and would do harm there
   * (PostgreSQL: slots that nobody uses keep WAL for ever). Idempotent.
   */
  tidy(cluster: ClusterSpec, node: NodeId, ctx: EffectContext, staying?: readonly NodeId[]): Promise<void>;
  /** Update what else refers to the primary, such as a failover manager's metadata, once all replicas follow it. Idempotent. */
  reconcile?(cluster: ClusterSpec, primary: NodeId, ctx: EffectContext): Promise<readonly Done[]>;
  /** The settings to override from before the fence until the switchover is verified. Changes nothing. */
  overrides?(cluster: ClusterSpec, primary: NodeId, ctx: EffectContext): Promise<readonly BorrowRequest[]>;
}

/**
 * Ask the manager of the cluster once to move the primary from `from` to `heir`, and return when that one takes writes.
 * Whatever is answered, what has become of it is for the next `look` to say.
 * @param options.epoch in which `from` was seen as the primary: in a later one it is not asked again
 * @throws CANDIDATE_BEHIND, PRIMARY_MOVED when it was not asked; PROMOTION_UNVERIFIED
 */
export type Handover = (
  from: NodeId,
  options: Limits & { readonly epoch: number; readonly heir: NodeId },
  ctx: EffectContext,
) => Promise<void>;

/**
 * For systems that move their primary by one committed operation (raft): the epoch that it begins keeps the old
 * primary from acknowledging anything, so the old primary goes on as a replica and is not stopped.
 */
export interface TransferSwitchover {
  readonly kind: 'transfer';
  /**
   * Move the primary from `from` to the first of `candidates` that has every entry, and verify it by asking every
   * node. Called again after a crash it finds the transfer done.
   * @param options.epoch the epoch in which `from` was seen as the primary
   * @throws CANDIDATE_BEHIND, PRIMARY_MOVED when a node that is no candidate leads, PROMOTION_UNVERIFIED, SYSTEM_UNREACHABLE
   */
  transfer(
    cluster: ClusterSpec,
    from: NodeId,
    options: {
      candidates: readonly NodeId[];
      group: GroupId;
      epoch: number;
      timeoutMs: number;
      pollMs: number;
    },
    ctx: EffectContext,
  ): Promise<Promotion>;
}

/** How the nodes change their behaviour by one committed entry (R-SWITCH). */
export type VersionSwitchFacet = SelfRaisingSwitch | CommandedSwitch;

/** The system raises its feature level by itself when its last node changes. */
export interface SelfRaisingSwitch {
  readonly kind: 'by-last-node';
  /**
   * Tell the group to go to the feature level before its own, which the nodes can be downgraded to then. Validated by the
   * system first; returns when it is under way. Idempotent.
   * @throws SYSTEM_REFUSED with what the system said
   */
  lower(cluster: ClusterSpec, to: string, ctx: EffectContext): Promise<void>;
  /** Withdraw a downgrade under way; the system then raises its feature level again when all nodes allow it. Idempotent. */
  cancel(cluster: ClusterSpec, ctx: EffectContext): Promise<void>;
}

/** The feature level is what a command has made it. What came of one is seen by `observe`, whatever it answers. */
export interface CommandedSwitch {
  readonly kind: 'by-command';
  /**
   * Commit the entry by which all nodes go to a feature level that each of them understands. Idempotent: a level that
   * holds is not committed again.
   * @throws SYSTEM_REFUSED with what the system said, SYSTEM_UNREACHABLE when the outcome is unknown
   */
  raise(cluster: ClusterSpec, to: string, ctx: EffectContext): Promise<void>;
  /** The same for the way back; absent: there is none, and the switch is the point of no return. */
  lower?(cluster: ClusterSpec, to: string, ctx: EffectContext): Promise<void>;
}

export interface Backup {
  /** On the worker's host. */
  readonly path: string;
  readonly sha256: string;
  readonly bytes: number;
  /** What it holds, in the system's words, e.g. `revision 1042`. */
  readonly content: string;
}

export interface Comparison {
  readonly verdict: Verdict;
  readonly observed: string;
  readonly required: string;
  /** Of what all copies held, where they are equal: another one after each write. Absent: the system does not say it. */
  readonly digest?: string;
}

export interface BackupFacet {
  /**
   * Save everything to `path` (absent before, or by an earlier call of the same). Where the system offers it, restore it
   * into a scratch directory and compare what came of it. Idempotent.
   * @throws BACKUP_UNVERIFIED
   */
  save(cluster: ClusterSpec, path: string, ctx: EffectContext): Promise<Backup>;
  /**
   * What `save` would fail for, now and with these versions, as far as that is told without saving. Asked when a plan is made.
   * Changes nothing in the cluster. Absent: nothing is looked for.
   */
  rehearse?(
    cluster: ClusterSpec,
    versions: readonly string[],
    ctx: EffectContext,
  ): Promise<readonly Obstacle[]>;
  /**
   * Compare the copies of all nodes at one cut. An error or a difference in what was compared is `unknown`.
   * @param without nodes that are made anew: they are not in `cluster`, and may still be in the system's own list
   */
  compare(cluster: ClusterSpec, ctx: EffectContext, without?: readonly NodeSpec[]): Promise<Comparison>;
}

/** An entry in the member list that the database or service reports. */
export interface Member {
  /** The member ID that the database or service assigned. */
  readonly id: string;
  /** The node in the cluster file with the same peer address, or `undefined` if no node matches. */
  readonly node: NodeId | undefined;
  readonly role: 'voter' | 'learner';
  /** Whether the member's process has ever joined the cluster. */
  readonly started: boolean;
}

/** The member list, and the ways to change it (R-ROLL 11, R-FORM 4). */
export interface MembershipFacet {
  /** Why one of these nodes could not join as a new member, for the plan of an upgrade. Changes nothing. */
  obstacles?(cluster: ClusterSpec, nodes: readonly NodeId[]): readonly Obstacle[];
  /** As the primary has it. @throws SYSTEM_UNREACHABLE */
  members(cluster: ClusterSpec, ctx: EffectContext): Promise<readonly Member[]>;
  /** Enter `node` as a learner unless it is a member; verified. Idempotent. @throws SYSTEM_REFUSED */
  addLearner(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<void>;
  /**
   * Start an added node on an empty data directory; one that has joined already is only started. What lies in the
   * directory from an earlier membership is moved aside first, never removed.
   * @throws SYSTEM_REFUSED when `node` is no member, HOST_START_FAILED, HOST_UNKNOWN
   */
  startMember(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<void>;
  /** Give a learner its vote; verified in the list and on the node itself. Idempotent. @throws SYSTEM_REFUSED */
  promoteLearner(cluster: ClusterSpec, node: NodeId, ctx: EffectContext): Promise<void>;
  /**
   * Take `node` out of the list; verified in the primary's list, and that its process serves nobody any more. Its data
   * stays; that of one that never had a vote is moved aside, so that it can be added again. Idempotent. @throws NOT_PRIMARY when it leads, SYSTEM_REFUSED
   */
  removeMember(
    cluster: ClusterSpec,
    node: NodeId,
    options: { timeoutMs: number; pollMs: number },
    ctx: EffectContext,
  ): Promise<void>;
}

/** What a standalone's data directory holds, read without changing it. */
export interface StandaloneView {
  readonly mode: DataMode;
  readonly running: Observed<boolean>;
  /** The version that its data was last written by, as far as the data says: a series. */
  readonly series: Observed<string>;
  /** Members that its data names, itself included. */
  readonly members: Observed<readonly string[]>;
  /** Whether its data could be read whole: `known(true)`, or why not. */
  readonly coherent: Observed<boolean>;
  readonly bytes: Observed<number>;
  /** Free on the disk of the data directory. */
  readonly freeBytes: Observed<number>;
  /** What it holds, in the system's words. */
  readonly content: Observed<string>;
}

export interface SeedSnapshot extends Backup {
  /** A hash over everything it holds that a restored copy must have as well. */
  readonly hash: string;
}

/**
 * From a standalone to the first member of a cluster (R-FORM). All work is done on copies in a directory of ours
 * beside the data; the standalone's own data is untouched until `finalize`.
 */
export interface FormationFacet {
  inspect(cluster: ClusterSpec, seed: NodeId, ctx: EffectContext): Promise<StandaloneView>;
  /** The standalone must be stopped. Every write that it has acknowledged is in the snapshot. Idempotent. */
  snapshot(cluster: ClusterSpec, seed: NodeId, version: string, ctx: EffectContext): Promise<SeedSnapshot>;
  /** Restore the snapshot as the data of a new one-member cluster with the token `token`. Idempotent. */
  restore(
    cluster: ClusterSpec,
    seed: NodeId,
    options: { version: string; snapshot: SeedSnapshot; token: string },
    ctx: EffectContext,
  ): Promise<void>;
  /** Start the restored seed where no client reaches it, compare it with the snapshot, stop it. */
  verify(
    cluster: ClusterSpec,
    seed: NodeId,
    options: { version: string; snapshot: SeedSnapshot },
    ctx: EffectContext,
  ): Promise<{ verdict: Verdict; observed: string; required: string }>;
  /** Put the seed in the standalone's place; the standalone's data is kept beside it. Idempotent. */
  finalize(
    cluster: ClusterSpec,
    seed: NodeId,
    version: string,
    ctx: EffectContext,
  ): Promise<{ readonly kept: string }>;
  /** Remove what the above made, as long as it has not been finalized. Idempotent. */
  discard(cluster: ClusterSpec, seed: NodeId, ctx: EffectContext): Promise<void>;
}

export type { BorrowRequest };

export interface SystemDependencies {
  readonly host: HostLookup;
  /** Resolves the secret references in a cluster file. */
  readonly secrets: SecretResolver;
  /**
   * Returns the context of the current operation, if that operation makes changes. The system must reject the
   * operation if a newer one has started.
   */
  readonly effect?: () => EffectContext | undefined;
  /** Receives a description of any call that nearly exceeded its timeout. */
  readonly onSlow?: (what: string) => void;
}
