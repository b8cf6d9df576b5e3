import type { ClusterSpec } from '../../spec.js';
import type { MovedSlot } from '../../slots.js';
import type { GroupId, NodeId, Obstacle, Position } from '../../view.js';

/*
 * The branded types, including the `Fence` of an ordinary switchover, make the compiler enforce the order of
 * safety-critical operations. All times are in ISO 8601 format.
 */

/** The names do not change at the cutover. */
export type Side = 'source' | 'destination';

/** The direction of replication or of a cutover. `forward` is from the source to the target. */
export type Direction = 'forward' | 'back';

export const senderOf = (direction: Direction): Side => (direction === 'forward' ? 'source' : 'destination');
export const receiverOf = (direction: Direction): Side =>
  direction === 'forward' ? 'destination' : 'source';
export const opposite = (direction: Direction): Direction => (direction === 'forward' ? 'back' : 'forward');

/** The settings of each cluster name the main database. */
export interface Pair {
  readonly source: ClusterSpec;
  readonly destination: ClusterSpec;
}

/** The size of a table to copy and compare. Each partition counts as a separate table. */
export interface TableSize {
  /** The quoted, schema-qualified name, such as `"public"."orders"`. With several databases, the database comes first. */
  readonly table: string;
  /** The number of storage pages (8 KiB in PostgreSQL) at the time of the snapshot. */
  readonly pages: number;
  readonly bytes: number;
}

/** A chunk of a table, with the pages in [from, below). Without `below`, the chunk extends to the end. */
export interface TableRange {
  readonly table: string;
  readonly from: number;
  readonly below?: number;
}

export interface MigrationView {
  readonly versions: Readonly<Record<Side, string>>;
  readonly obstacles: readonly Obstacle[];
  /** Maps a blocker's code to the first source version to which the blocker no longer applies. */
  readonly goneFrom?: Readonly<Record<string, string>>;
  /** The databases to migrate in addition to the configured one. Absent if the upgrade is limited to that one. */
  readonly databases?: readonly string[];
  readonly tables: readonly TableSize[];
  readonly sequences: number;
  /** The data types that get other identifiers on the target. Clients may have cached the current ones. */
  readonly changedTypes?: readonly string[];
  /** The minimum write pause of a cutover, estimated from the latency and the data that is not replicated. */
  readonly shortestWritePauseMs?: number;
  /** How well the target can protect its commits without the source. Absent if it does not run yet. */
  readonly target?:
    | {
        readonly isSynchronous: boolean;
        /** The reason if asynchronous reverse replication would not survive a failover of the target. */
        readonly whyNoSlotSync?: string | undefined;
      }
    | undefined;
  /** Information for the operator that does not block the run. */
  readonly notes?: readonly string[];
  /** Further notes that need no attention. Plans show them only with `--verbose`. */
  readonly routineNotes?: readonly string[];
  /** Descriptions of the objects that an earlier major upgrade left on each cluster. */
  readonly residue: Readonly<Record<Side, readonly string[]>>;
  readonly observedAt: string;
}

/** The work of a major upgrade, extrapolated from short measurements on its servers. */
export interface MeasuredWork {
  readonly walBytesPerSecond: number;
  /** The assumed rate at which the target applies the source's WAL. A plan cannot measure it. */
  readonly applyBytesPerSecond: number;
  /** The most WAL that the source would retain for the target, if there is a known limit. */
  readonly walLimitBytes?: number | undefined;
  /** The time to copy or upgrade the schema, including all work that does not depend on the data size. */
  readonly schemaMs: number;
  /** The time for the row copy, or for one base backup. */
  readonly copyMs: number;
  readonly indexMs: number;
  /** The time for one comparison of all rows. */
  readonly validationMs: number;
  /** The disk space that each target node needs. */
  readonly targetBytes: number;
}

/** The estimated duration and disk space of a blue/green major upgrade, up to its cutover. */
export interface UpgradeEstimate {
  /** The durations by step ID. The step `dual-write` has none if replication may not keep up. */
  readonly steps: readonly { readonly step: string; readonly ms?: number }[];
  /** The sum of the known durations. It excludes waits for approvals and maintenance windows. */
  readonly totalMs: number;
  /** How long the source retains WAL before replication starts. */
  readonly retentionMs: number;
  readonly walBytesPerSecond: number;
  /** The WAL that the source has retained when replication starts. */
  readonly retainedWalBytes: number;
  /** The most WAL that the source would retain for the target, if there is a known limit. */
  readonly walLimitBytes?: number | undefined;
  /** The disk space that each target node needs. */
  readonly targetBytes: number;
}

/** A snapshot that the server keeps open until it is released, even if every worker exits. */
export interface HeldSnapshot {
  /** The ID with which other sessions import the snapshot. */
  readonly id: string;
}

/**
 * The starting point of the initial copy. The snapshot has all earlier changes, and the source retains all
 * later ones.
 */
export interface ExportCut {
  readonly position: Position;
  readonly snapshot: HeldSnapshot;
  /** The exports of `MigrationView.databases`, in the same order. */
  readonly additional?: readonly ExportCut[];
  readonly at: string;
}

export interface Cut {
  /** A name that is unique within the run, such as `before-cutover-1`. */
  readonly name: string;
  readonly position: Position;
  readonly snapshots: Readonly<Record<Side, HeldSnapshot>>;
  /** The cuts of `MigrationView.databases`, in the same order. */
  readonly additional?: readonly Cut[];
  /** How long writes were paused to take the snapshots, or 0 if no pause was needed. */
  readonly writePauseMs: number;
  readonly at: string;
}

/** The result of checking physically copied indexes whose collation may sort differently on the target. */
export interface IndexCheck {
  readonly checked: number;
  /** The number of rebuilt indexes. `some` names the first few. */
  readonly rebuilt: number;
  readonly some: readonly string[];
}

/** The row count and sum of row hashes of a chunk. The sum ignores row order but reflects duplicates. */
export interface RangeHash {
  readonly rows: number;
  /** A decimal integer. The sums of a table's chunks are added together. */
  readonly sum: string;
  /** Whether the result is invalid because the table was truncated or rewritten after the snapshot. */
  readonly void?: boolean;
  /** Whether the table is a partition that was dropped after the snapshot, so that nothing is left to compare. */
  readonly dropped?: boolean;
}

export interface Mismatch {
  readonly table: string;
  /**
   * Whether the row is only on the source (`missing`), only on the target (`extra`), or has different values.
   */
  readonly kind: 'missing' | 'extra' | 'differs';
  /**
   * The replica identity columns, with values truncated to 200 characters. For a table without a replica
   * identity, the key is the whole row if `validation.values` is set.
   */
  readonly key: Readonly<Record<string, string | null>>;
  /** The differing columns, or all columns of a missing or extra row. Values require `validation.values`. */
  readonly columns: readonly {
    readonly name: string;
    readonly source?: string | null;
    readonly destination?: string | null;
  }[];
}

export interface TableDifference {
  readonly table: string;
  readonly rows: Readonly<Record<Side, number>>;
  /** The first mismatches, up to the `validation.mismatches` limit. Wide rows can reduce their number. */
  readonly mismatches: readonly Mismatch[];
}

/**
 * The result of comparing the source and target tables of a major upgrade in a pair of matching snapshots,
 * which should contain the same data. A comparison that fails or times out produces no result.
 */
export interface Validation {
  /** The identifier of the validation, in the form `<cut>@<position>`. */
  readonly id: string;
  /** The name of the pair of snapshots that were compared. */
  readonly cut: string;
  /** The replication position (LSN) at which the snapshots were taken. */
  readonly position: Position;
  /** The number of tables compared. */
  readonly tables: number;
  /**
   * The tables that differ. The list is truncated if many tables differ, and can be emptied after later validations
   * have found many mismatches.
   */
  readonly differing: readonly TableDifference[];
  /** Set if a table, which `differing` may omit, has more rows on the target than on the source. */
  readonly hasExtraRows?: true;
  /**
   * The number of tables that were truncated or rewritten after the snapshot was exported. These tables are
   * compared in the next validation.
   */
  readonly left?: number;
  /** The number of rows in the source tables. */
  readonly rows: number;
  /** The number of mismatches reported. Each table that differs counts at least once. */
  readonly mismatches: number;
  /** How long writes were paused to take the snapshots, in milliseconds. */
  readonly writePauseMs: number;
  /** The start time, in ISO 8601 format. */
  readonly startedAt: string;
  /** The end time, in ISO 8601 format. */
  readonly endedAt: string;
}

declare const passed: unique symbol;

/** A validation that found no differences. A cutover requires this type, so it cannot skip validation. */
export interface PassedValidation {
  readonly id: string;
  readonly cut: string;
  readonly position: Position;
  readonly [passed]: true;
}

export function passedFrom(validation: Validation): PassedValidation | undefined {
  const { id, cut, position, tables, differing, left: deferredTables = 0, mismatches } = validation;
  if (tables + deferredTables === 0 || mismatches > 0 || differing.length > 0) return undefined;
  return { id, cut, position } as PassedValidation;
}

declare const closed: unique symbol;

export interface SideFenceEvidence {
  readonly side: Side;
  /**
   * The final position. The fenced cluster acknowledged nothing later, and the other has applied everything.
   */
  readonly position: Position;
  /** The roles whose login was disabled. Lifting the fence enables them again. */
  readonly closedTo: readonly string[];
  /** The databases that are fenced in addition to the configured one. */
  readonly databases?: readonly string[];
  /** Two checks found no sessions other than rollgate's. */
  readonly sessionsGone: true;
  /** The other cluster has applied the last write. */
  readonly applied: true;
  /** The time at which the write pause started. */
  readonly from: string;
  /** The time at which the fence was complete. */
  readonly at: string;
  /** Snapshots of both clusters at the fence, which are compared after the cutover. */
  readonly cut: Cut;
}

/** Proof that a cluster can acknowledge no more writes and that the other cluster has all of its writes. */
export interface SideFence extends SideFenceEvidence {
  readonly [closed]: true;
}

/** Only `MigrationFacet.fence` may call this, after verifying all the evidence. */
export const sideFenceFrom = (evidence: SideFenceEvidence): SideFence => evidence as SideFence;

/** The result of enabling writes on the source again after the target was permanently lost. */
export interface SourceRecovery {
  /** The primary of the source. */
  readonly node: NodeId;
  /** The sequences whose next value the target may already have issued. The source cannot determine this. */
  readonly uncertain: readonly string[];
  /** The number of such sequences, if `uncertain` may be truncated. */
  readonly uncertainCount?: number;
  /** Describes the data that is not replicated, and therefore lacks all changes since the cutover. */
  readonly unreplicated?: string | undefined;
  /** The time according to the worker's clock. */
  readonly at: string;
}

/** The result of enabling writes on the receiving cluster in a cutover or rollback. */
export interface CutoverResult {
  readonly direction: Direction;
  /** The primary that now accepts writes. */
  readonly node: NodeId;
  readonly sequences: number;
  /** The time according to the worker's clock. */
  readonly at: string;
  /** The time from the start of the write pause until writes were enabled. */
  readonly writeGapMs: number;
  /** The replication slots of change data capture consumers, if there are any. */
  readonly slots?: readonly MovedSlot[];
}

declare const fenced: unique symbol;

/** The observations on the old primary's host that prove that it is fenced for a switchover. */
export interface FenceEvidence {
  readonly group: GroupId;
  /** The old primary. */
  readonly node: NodeId;
  readonly epoch: number;
  /** The final position of the stopped primary. No later write was or will be acknowledged. */
  readonly position: Position;
  /** The server has stopped. */
  readonly stopped: true;
  /** The server shut down cleanly and sent all its changes. A crash does not count as a fence. */
  readonly clean: true;
  /** A description of the guard that prevents the node from being restarted as a writable primary. */
  readonly guard: string;
  readonly at: string;
}

/**
 * Proof that the old primary can acknowledge no more writes. Only {@link fenceFrom} creates this type and
 * `promote` requires it, so a promotion without a fence does not compile.
 */
export interface Fence extends FenceEvidence {
  readonly [fenced]: true;
}

/** Only `FencedSwitchover.fence` may call this, after verifying all the evidence. */
export const fenceFrom = (evidence: FenceEvidence): Fence => evidence as Fence;

/** The hash of part of a table. The sums for the same table and cluster are added together. */
export interface TableHash {
  readonly table: string;
  readonly side: Side;
  readonly rows: number;
  /** A decimal integer. */
  readonly sum: string;
  /** Whether the result is invalid because the table can no longer be read in the snapshot. */
  readonly void: boolean;
  /** Whether the table is a partition that was dropped after the snapshot, so that nothing is left to compare. */
  readonly dropped?: boolean;
}
