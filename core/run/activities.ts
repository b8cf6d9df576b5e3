import type { Asides } from '../aside.js';
import type { Gate, GateVerdict } from '../gates/gate.js';
import type { Soak } from '../gates/soak.js';
import type { Identities } from '../identity.js';
import type { FenceAudit } from '../kinds/major-upgrade/fence-audit.js';
import type {
  Cut,
  Direction,
  ExportCut,
  IndexCheck,
  Mismatch,
  Opening,
  Pair,
  PassedValidation,
  Side,
  SideFence,
  Survival,
  TableRange,
  TableSize,
} from '../kinds/major-upgrade/migration.js';
import type { PipelinePlan, Plan } from '../plan/plan.js';
import type { Backup, Done, Member, SeedSnapshot, StandaloneView } from '../ports/data-system.js';
import type { DataMode, ModeRecord } from '../ports/node/data.js';
import type { ProbePlace } from '../ports/probe.js';
import type { RoutingState } from '../ports/router.js';
import type { StandbyStart } from '../ports/standby-start.js';
import type { Calendar } from '../schedule/calendar.js';
import type {
  ClusterFormationSpec,
  ClusterSpec,
  FormationStage,
  NodeDrainSpec,
  RollingUpgradeSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from '../spec.js';
import type { Move } from '../switchover/next-step.js';
import type { BorrowRequest, ClusterView, GroupId, NodeId, Observed, Obstacle, Position } from '../view.js';
import type { BorrowedSetting, WriteLedger } from './ledger.js';
import type { NodeChangingActivities, NodeReadingActivities } from './node-activities.js';
import type { RunState, StageSpec, Stall, Takeover } from './state.js';
import type { Consumer, FollowUp } from '../ports/consumers.js';

/** Every activity gets the cluster and the run it works for; nothing else is shared. */
export interface Target {
  readonly cluster: ClusterSpec;
  readonly runId: string;
  readonly identities?: Identities | undefined;
}

/** Of the first change of a step that disturbs clients. */
export interface NotAfter {
  /** When its window closes, ms since 1970: from then on it refuses with `WINDOW_CLOSED`. Absent: it is never late. */
  readonly notAfter?: number;
}

/** Whether a step may begin now. `opens` absent: not within a year; `at` is ms since 1970, `text` for people. */
export type CalendarLook =
  | ({ readonly kind: 'open' } & NotAfter)
  | {
      readonly kind: 'closed';
      readonly why: string;
      readonly opens?: { readonly at: number; readonly text: string };
    };

/** `unnoticed`: no router has the node, and it hands nothing over, so its clients are where they were. */
export type Drained = 'unnoticed' | undefined;

export type GateWait = {
  readonly verdicts: readonly GateVerdict[];
  readonly view?: ClusterView;
  /** The soak until now, for the next wait for the same gates: without it every soak begins anew. */
  readonly held?: Soak;
  /** `ask-again`: a verdict differs from what was reported last, or this attempt has waited long enough. */
  readonly result: 'passed' | 'ask-again' | 'timed-out';
};

/** How long to look again while the members say nothing, or no single one leads; default: one look. */
export interface Patience {
  readonly patienceMs?: number;
}

/** A replication group, and the switchover that is wanted. */
export interface Settling extends Target {
  group: GroupId;
  /** `epoch`: in which `from` was seen as the primary. */
  move?: Move & { readonly epoch: number; readonly timeoutMs: number };
  /** Nodes that another step brings back. */
  leave?: readonly NodeId[];
  /** Nodes that never take over; absent: none. */
  asides?: Asides;
  stopMs: number;
  startMs: number;
  pollMs: number;
  /** `waiting` of the call before this one. */
  reported?: string;
  /** `refused` of an earlier call: the switchover has failed, and this call only continues to revert it. */
  refused?: SettledPrimary['refused'];
  /** After so long without a primary a call returns, also with no news; default: as late as an attempt may. */
  waitMs?: number;
}

/** What has become of a replication group and of the switchover that was wanted. */
export interface SettledPrimary {
  /** The node that takes writes; absent: none yet, `waiting` says why. */
  readonly primary?: NodeId;
  readonly epoch?: number;
  /** Why the group is not settled yet: the activity is to be called again. */
  readonly waiting?: string;
  /** Why the switchover failed. It has been reverted completely, unless `waiting` is set. */
  readonly refused?: { readonly code: string; readonly message: string; readonly remedy: string };
  /** When the former primary took no more writes, and where its log ends. */
  readonly fenced?: { readonly at: string; readonly position: Position };
  /** When the new primary was first seen to take writes, ISO 8601. */
  readonly promotedAt?: string;
  /** How long the clients of a router that holds them have waited at most. */
  readonly clientsWaitedMs?: number;
  readonly takeover?: Takeover;
  /** What was done to settle the group, in order. */
  readonly did: readonly Done[];
}

/** What a worker has done in place of one that fell silent. */
export type StoodIn = SettledPrimary & Takeover;

/** Each worker serves these on a task queue of its own. */
export interface StandByActivities {
  /**
   * Wait beside the `settlePrimary` that was called just before, and finish its switchover if its worker falls silent.
   * @returns what was done in its place; `undefined`: nothing
   */
  standBy(input: Settling): Promise<StoodIn | undefined>;
}

export interface LockScope {
  /** For a run that needs no host access: skip the hosts that are not accessible, and leave update timers running. */
  readonly accessibleOnly?: true;
}

/** A node whose lock could not be acquired or released, because its host is not accessible. */
export interface SkippedNode {
  readonly node: NodeId;
  readonly reason: string;
}

/** `unwatched`: neither the system nor its router says who waits. */
export type WatchedWriters =
  | { readonly kind: 'stalled'; readonly stall: Stall }
  | { readonly kind: 'pass' }
  | { readonly kind: 'unwatched' };

/** Activities that change nothing. */
export interface ReadingActivities extends NodeReadingActivities {
  /** `hosts`: with what the hosts of the nodes, its router and those who depend on it say against a run. */
  observeCluster(input: Target & { readonly hosts?: true }): Promise<ClusterView>;
  makePlan(input: Target & { upgrade: RollingUpgradeSpec }): Promise<Plan>;
  makeDrainPlan(input: Target & { drain: NodeDrainSpec }): Promise<Plan>;
  makeSwitchPlan(input: Target & { versionSwitch: VersionSwitchSpec }): Promise<Plan>;
  makePipelinePlan(input: Target & { stages: readonly StageSpec[] }): Promise<PipelinePlan>;
  /** Poll until every gate passes, a verdict changes, or `timeoutMs` are over. The only waiter for gates. */
  awaitGates(
    input: Target & {
      gates: readonly Gate[];
      /** The clusters of a migration, for gates about its streams. */
      pair?: Pair;
      /** Nodes that the run itself keeps out of routing. */
      drained: readonly NodeId[];
      timeoutMs: number;
      pollMs: number;
      maxAgeMs: number;
      reported: readonly GateVerdict[];
      /** `held` of the wait before this one. */
      held?: Soak;
    },
  ): Promise<GateWait>;
  /** Returns when writers have waited too long, when more is known of why, and when they go on. */
  watchWriters(input: Target & { known?: Stall }): Promise<WatchedWriters>;
  /** Returns when the probe's writes stall, or when the `known` stall changes. `unwatched`: the probe is not running. */
  watchProbe(input: {
    runId: string;
    place: ProbePlace;
    forMs: number;
    known?: Stall;
  }): Promise<WatchedWriters>;
  /** Writes to the scratch objects of each group. Returns a stall if a group does not acknowledge in time. */
  tryWrites(input: Target & { timeoutMs: number }): Promise<{ readonly stall?: Stall }>;
  /** The task queues of some workers that could stand by, the likeliest first; none where a worker is alone. */
  findStandBys(input: { runId: string }): Promise<readonly string[]>;
  /** By the clock of the worker, and its rules of time zones. */
  lookAtCalendars(input: { runId: string; calendars: readonly Calendar[] }): Promise<CalendarLook>;
  /** Returns who leads and who follows whom, in words, as soon as that is not what is `known`. */
  watchPrimaries(input: Target & { known?: string; pollMs: number }): Promise<string>;
  /** @returns `identities`, completed by those of the cluster's nodes that are not pinned yet */
  identifyNodes(input: Target & { accessibleOnly: boolean }): Promise<Identities>;
  /** See `ConsumersFacet.findStalled`. It may complete and archive WAL segments, and changes no data. */
  findStalledConsumers(
    input: Target & { consumers: readonly Consumer[]; accept: readonly string[]; timeoutMs: number },
  ): Promise<readonly string[]>;
  /** See `ConsumersFacet.findAbandoned`. */
  findAbandonedConsumers(
    input: Target & { nodes: readonly NodeId[]; accept: readonly string[] },
  ): Promise<readonly FollowUp[]>;
  verifyArtifact(input: Target & { node: NodeId; version: string }): Promise<GateVerdict>;
  /** What the router says of the node now. */
  readRouting(input: Target & { node: NodeId }): Promise<RoutingState>;
  readSetting(input: Target & { request: BorrowRequest }): Promise<{ formerValue: string | undefined }>;
  readWriteLedger(input: Target & { place?: ProbePlace }): Promise<WriteLedger>;
  /** One look at everything that a formation is decided from; `planFormation` and `nextStage` read it. */
  inspectFormation(input: Target & { formation: ClusterFormationSpec } & Patience): Promise<FormationView>;
  /** `joining`: nodes that are to become members. */
  observeMembers(input: Target & { joining: readonly NodeId[] } & Patience): Promise<MembersView>;
  makeFormationPlan(
    input: Target & { formation: ClusterFormationSpec; stages: readonly FormationStage[] },
  ): Promise<Plan>;
  /** The copies of all nodes at one cut. */
  compareCopies(input: Target & { readonly without?: ClusterSpec['nodes'] }): Promise<GateVerdict>;
}

/**
 * Activities that change something: each observes first, acts only if needed and verifies after.
 * A test looks whether every one of {@link changingActivities} is in a crash scenario.
 */
export interface ChangingActivities extends NodeChangingActivities {
  /** No run of another cluster name works on the same data from here on. */
  holdData(input: Target & LockScope): Promise<readonly SkippedNode[] | undefined>;
  /** `timersOnly`: the data stays the run's, and only the machines' own updates may run again. */
  releaseData(input: Target & LockScope & { timersOnly?: true }): Promise<readonly SkippedNode[] | undefined>;
  createScratch(input: Target): Promise<void>;
  dropScratch(input: Target): Promise<void>;
  /** `also`: a second cluster to which the writes may move; the probe follows them as an ordinary client. */
  startProbe(
    input: Target & { probe: RollingUpgradeSpec['probe']; also?: ClusterSpec; place?: ProbePlace },
  ): Promise<ProbePlace>;
  stopProbe(input: Target & { place?: ProbePlace }): Promise<void>;
  /** Writes a canary on `from`, reads it on each of `on`. */
  proveReplication(
    input: Target & { token: string; from: NodeId; on: readonly NodeId[]; timeoutMs: number; pollMs: number },
  ): Promise<GateVerdict>;
  /** @param input.timeoutMs for the node to hand over the further groups that it leads */
  drainNode(input: Target & { node: NodeId; timeoutMs?: number }): Promise<Drained>;
  /** @param input.staysOut it may lead again, and gets no clients */
  restoreNode(input: Target & { node: NodeId; staysOut?: true }): Promise<void>;
  borrowSetting(input: Target & { borrowed: BorrowedSetting }): Promise<void>;
  giveBackSetting(input: Target & { borrowed: BorrowedSetting }): Promise<void>;
  /** `accept`: windows that may open while the node is down. */
  stopNode(
    input: Target & { node: NodeId; accept: readonly string[]; timeoutMs: number; pollMs: number },
  ): Promise<void>;
  /** Node → the versions that it runs and is to run: both must be there before any node is touched. */
  fetchArtifacts(input: Target & { versions: Readonly<Record<NodeId, readonly string[]>> }): Promise<void>;
  installArtifact(input: Target & { node: NodeId; version: string }): Promise<void>;
  /**
   * `replica`: it starts as a replica of whoever is the primary then, or of `upstream` as long as that one is there.
   */
  startNode(input: Target & { node: NodeId; replica?: boolean; upstream?: NodeId }): Promise<void>;
  /** @returns the consumers that work on `from`, and the settings to override; workers of 0.1.0 return nothing */
  prepareSwitchover(
    input: Target & {
      from: NodeId;
      candidates: readonly NodeId[];
      staying?: readonly NodeId[];
      /** The acknowledged risks. If absent, new risks do not block. */
      accept?: readonly string[];
    },
  ): Promise<
    { readonly consumers?: readonly Consumer[]; readonly overrides?: readonly BorrowRequest[] } | undefined
  >;
  /**
   * Bring a group to one primary that is followed by everything that was stopped for a switchover; with
   * `move` to another primary, if a candidate can take over in time. Each call goes on from how things are.
   */
  settlePrimary(input: Settling): Promise<SettledPrimary>;
  /** Write the mode file of a node's data; refused unless its mode is one of `from` or `to` already. */
  writeMode(
    input: Target & {
      node: NodeId;
      to: DataMode;
      from: readonly DataMode[];
      checkpoint: string;
      resumeHint: string;
    },
  ): Promise<void>;
  stopStandalone(input: Target & { seed: NodeId; timeoutMs: number; pollMs: number }): Promise<void>;
  snapshotStandalone(input: Target & { seed: NodeId; version: string }): Promise<SeedSnapshot>;
  restoreSeed(
    input: Target & { seed: NodeId; version: string; snapshot: SeedSnapshot; token: string },
  ): Promise<void>;
  verifySeed(input: Target & { seed: NodeId; version: string; snapshot: SeedSnapshot }): Promise<GateVerdict>;
  finalizeSeed(input: Target & { seed: NodeId; version: string }): Promise<{ readonly kept: string }>;
  /**
   * Remove what a formation that was not finalized has made, and let the standalone be one again; with `start` it
   * returns when it answers.
   */
  restoreStandalone(
    input: Target & { seed: NodeId; start: boolean; timeoutMs: number; pollMs: number },
  ): Promise<void>;
  addLearner(input: Target & { node: NodeId }): Promise<void>;
  startMember(input: Target & { node: NodeId }): Promise<void>;
  promoteLearner(input: Target & { node: NodeId }): Promise<void>;
  removeMember(input: Target & { node: NodeId; timeoutMs: number; pollMs: number }): Promise<void>;
  startDowngrade(input: Target & { to: string }): Promise<void>;
  cancelDowngrade(input: Target): Promise<void>;
  /** Commit the one entry that changes the feature level, up or down, unless the level is there already. */
  changeLevel(input: Target & { to: string }): Promise<void>;
  /** `name` is a plain word, unique in the run. */
  saveBackup(input: Target & { name: string }): Promise<Backup>;
  writeReport(input: Target & { state: RunState }): Promise<{ directory: string }>;
}

/** Who is a member, and what the members say; a node that is none yet, or not any more, has nothing to say. */
export interface MembersView {
  /** The member list according to the primary. It is omitted if the cluster does not exist yet. */
  readonly members?: Observed<readonly Member[]>;
  /** The state that each member reports. */
  readonly view?: ClusterView;
  /** For each prospective member, whether its data directory is empty or missing. */
  readonly empty: Readonly<Record<NodeId, Observed<boolean>>>;
}

/** The observed state of a cluster formation. Values that could not be determined are reported as `unknown`. */
export interface FormationView extends MembersView {
  /**
   * The contents of rollgate's state file, `<data directory>.rollgate-mode.json`, on the node being
   * converted. An observed value of `undefined` means that the file does not exist, so the node is still
   * standalone.
   */
  readonly mode: Observed<ModeRecord | undefined>;
  /**
   * The state of the standalone node. This field is present until that node becomes a member of the new
   * cluster.
   */
  readonly standalone?: StandaloneView;
}

export type Activities = ReadingActivities &
  ChangingActivities &
  MigrationReadingActivities &
  MigrationChangingActivities;

/** The names of all changing activities; the compiler checks them against the interface. */
export const changingActivities = Object.keys({
  holdData: true,
  releaseData: true,
  createScratch: true,
  dropScratch: true,
  startProbe: true,
  stopProbe: true,
  proveReplication: true,
  drainNode: true,
  restoreNode: true,
  borrowSetting: true,
  giveBackSetting: true,
  stopNode: true,
  fetchArtifacts: true,
  installArtifact: true,
  startNode: true,
  prepareSwitchover: true,
  settlePrimary: true,
  writeMode: true,
  stopStandalone: true,
  snapshotStandalone: true,
  restoreSeed: true,
  verifySeed: true,
  finalizeSeed: true,
  restoreStandalone: true,
  addLearner: true,
  startMember: true,
  promoteLearner: true,
  removeMember: true,
  startDowngrade: true,
  cancelDowngrade: true,
  changeLevel: true,
  saveBackup: true,
  writeReport: true,
  clearNode: true,
  fillNode: true,
  startJoiner: true,
  admitNode: true,
  withdrawNode: true,
  noteProven: true,
  exportStorage: true,
  makeStorage: true,
  compareStorage: true,
  feedStorage: true,
  cutOverStorage: true,
  dropStorage: true,
} satisfies Record<keyof ChangingActivities, true>) as (keyof ChangingActivities)[];

export interface PairTarget {
  readonly pair: Pair;
  readonly runId: string;
  readonly identities?: Identities | undefined;
  /** Absent: the rows are copied. */
  readonly start?: 'standby';
}

/** The hash of a part of a table: sums of the same table and side are added up. */
export interface TableHash {
  readonly table: string;
  readonly side: Side;
  readonly rows: number;
  /** Decimal. */
  readonly sum: string;
  /** The snapshot cannot be read any more: nothing is known of the table. */
  readonly void: boolean;
}

/** Activities of a migration that change nothing. */
export interface MigrationReadingActivities {
  makeMigrationPlan(input: PairTarget & { migration: StorageMigrationSpec }): Promise<Plan>;
  /**
   * The tables from `from` on, as many as a message of Temporal may have. See `MigrationFacet.tables`.
   * @returns `next`: where the remaining tables begin, if there are any
   */
  listTables(
    input: PairTarget & { side: Side; direction?: Direction; from: number },
  ): Promise<{ readonly tables: readonly TableSize[]; readonly next?: number }>;
  /** Goes on, after a crash, at the range where it stopped. */
  hashRanges(
    input: PairTarget & { cut: Cut; side: Side; ranges: readonly TableRange[] },
  ): Promise<readonly TableHash[]>;
  locateMismatches(
    input: PairTarget & { cut: Cut; table: string; limit: number; values: boolean },
  ): Promise<readonly Mismatch[]>;
  compareDefinitions(input: PairTarget): Promise<GateVerdict>;
  /** What forbids that the writes move in this direction as things are now, without what the spec accepts. */
  findObstacles(
    input: PairTarget & { direction: Direction; migration: StorageMigrationSpec },
  ): Promise<readonly Obstacle[]>;
  /** Returns once a commit on the sender has waited for so long, with the reason as far as it is known. */
  awaitStall(input: PairTarget & { direction: Direction; forMs: number }): Promise<string>;
  /** `null`: there is nothing to audit. */
  auditFence(input: PairTarget & { side: Side }): Promise<FenceAudit | null>;
  /** Returns the first audit whose `auditKey` differs from `known`, or `null` if the system has no audit. */
  watchFence(input: PairTarget & { side: Side; known: string }): Promise<FenceAudit | null>;
  synchronousRequest(input: PairTarget & { direction: Direction }): Promise<BorrowRequest>;
  observeBackups(input: PairTarget): ReturnType<StandbyStart['copied']>;
  observeSides(input: PairTarget): Promise<Readonly<Record<Side, Observed<boolean>>>>;
}

/** Whether the clients of a router are sent to the side that opens. `clients` absent: no router can send them. */
export interface SentClients {
  /** `error`: why they are not sent there. */
  readonly clients?: { readonly error?: string };
}

/** Activities of a migration that change something: each observes first, acts only if needed and verifies after. */
export interface MigrationChangingActivities {
  prepareMigration(input: PairTarget): Promise<void>;
  exportSource(input: PairTarget): Promise<ExportCut>;
  createSchema(input: PairTarget): Promise<void>;
  copyRanges(
    input: PairTarget & { cut: ExportCut; ranges: readonly TableRange[] },
  ): Promise<{ readonly rows: number; readonly bytes: number }>;
  finishSchema(input: PairTarget): Promise<void>;
  startStream(input: PairTarget & { direction: Direction; synchronous: boolean }): Promise<void>;
  stopStream(input: PairTarget & { direction: Direction }): Promise<void>;
  makeCut(
    input: PairTarget & {
      name: string;
      direction?: Direction;
      export?: ExportCut;
      maxWritePauseMs: number;
      timeoutMs: number;
    },
  ): Promise<Cut>;
  releaseCut(input: PairTarget & { name: string }): Promise<void>;
  fenceSide(
    input: PairTarget & { direction: Direction; maxWritePauseMs: number; timeoutMs: number },
  ): Promise<SideFence>;
  unfenceSide(input: PairTarget & { direction: Direction }): Promise<{ readonly node: NodeId } & SentClients>;
  openSide(
    input: PairTarget & { direction: Direction; fence: SideFence; validation: PassedValidation },
  ): Promise<Opening & SentClients>;
  openSurvivor(input: PairTarget): Promise<Survival & SentClients>;
  acceptMigration(
    input: PairTarget & { without?: 'source'; compared?: boolean },
  ): Promise<readonly FollowUp[] | undefined>;
  /** `patienceMs`: after so long a side that does not answer is waited for no more. */
  discardMigration(input: PairTarget & { patienceMs: number }): Promise<void>;

  // See `StandbyStart`.
  followSource(input: PairTarget & { maxRate?: number | undefined }): Promise<readonly NodeId[]>;
  promoteStandby(input: PairTarget & { node: NodeId }): Promise<Position>;
  upgradeStandby(input: PairTarget & { node: NodeId; jobs: number }): Promise<readonly string[]>;
  startDestination(input: PairTarget & { node: NodeId }): Promise<void>;
  checkIndexes(input: PairTarget & { of: 'keys' | 'others' }): Promise<IndexCheck>;
  gatherStatistics(input: PairTarget): Promise<void>;
  addReplicas(input: PairTarget & { maxRate?: number | undefined }): Promise<string[]>;
}

/** The names of all changing activities of a migration; the compiler checks them against the interface. */
export const changingMigrationActivities = Object.keys({
  prepareMigration: true,
  exportSource: true,
  createSchema: true,
  copyRanges: true,
  finishSchema: true,
  startStream: true,
  stopStream: true,
  makeCut: true,
  releaseCut: true,
  fenceSide: true,
  unfenceSide: true,
  openSide: true,
  openSurvivor: true,
  acceptMigration: true,
  discardMigration: true,
  followSource: true,
  promoteStandby: true,
  upgradeStandby: true,
  startDestination: true,
  checkIndexes: true,
  gatherStatistics: true,
  addReplicas: true,
} satisfies Record<keyof MigrationChangingActivities, true>) as (keyof MigrationChangingActivities)[];
