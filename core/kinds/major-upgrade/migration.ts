import type { ClusterSpec } from '../../spec.js';
import type { GroupId, NodeId, Obstacle, Position } from '../../view.js';

/** The two copies of a storage migration: A is the source, B the destination, whoever takes the writes. */
export type Side = 'source' | 'destination';

/** `forward`: A → B; `back`: B → A, once B has taken writes. */
export type Direction = 'forward' | 'back';

/** The side whose writes a direction carries to the other. */
export const senderOf = (direction: Direction): Side => (direction === 'forward' ? 'source' : 'destination');
export const receiverOf = (direction: Direction): Side =>
  direction === 'forward' ? 'destination' : 'source';
export const opposite = (direction: Direction): Direction => (direction === 'forward' ? 'back' : 'forward');

/** Both clusters: each migrates the database that its settings name. */
export interface Pair {
  readonly source: ClusterSpec;
  readonly destination: ClusterSpec;
}

/** One table as it is copied and compared; a partition counts as a table of its own. */
export interface TableSize {
  /** Schema and name, each quoted as the system wants it, e.g. `"public"."orders"`. */
  readonly table: string;
  /** Units of storage that a range is reported in (PostgreSQL: pages of 8 KiB); at the cut. */
  readonly pages: number;
  readonly bytes: number;
}

/** A part of a table by its place in storage: pages in [from, below); `below` absent: to the end. */
export interface TableRange {
  readonly table: string;
  readonly from: number;
  readonly below?: number;
}

/** What both sides are seen to be before anything is made; read-only. */
export interface MigrationView {
  readonly versions: Readonly<Record<Side, string>>;
  /** What forbids a migration, by name and with its remedy, on either side. */
  readonly obstacles: readonly Obstacle[];
  /** By the code of an obstacle: the version of the source from which on it is none. */
  readonly goneFrom?: Readonly<Record<string, string>>;
  readonly tables: readonly TableSize[];
  readonly sequences: number;
  /** The shortest time for which a fence pauses writes at the measured response times, ms. */
  readonly shortestWritePauseMs?: number;
  /** What a reader of the plan should know, and what forbids nothing. */
  readonly notes?: readonly string[];
  /** Further notes that need no attention. Plans show them only with `--verbose`. */
  readonly routineNotes?: readonly string[];
  /** Everything of ours that is there already, in the system's words. */
  readonly residue: Readonly<Record<Side, readonly string[]>>;
  /** ISO 8601. */
  readonly observedAt: string;
}

/**
 * A copy as it was at one logical position, kept by the server itself: the snapshot outlives every process of
 * ours until it is released.
 */
export interface HeldSnapshot {
  /** The name by which sessions of that server read the snapshot. */
  readonly id: string;
}

/** From here on every change is kept for B; everything before is in the snapshot. */
export interface ExportCut {
  readonly position: Position;
  readonly snapshot: HeldSnapshot;
  /** ISO 8601. */
  readonly at: string;
}

/** Both copies at exactly the same logical position. */
export interface Cut {
  /** A plain word, unique in the run, e.g. `before-cutover`. */
  readonly name: string;
  readonly position: Position;
  readonly snapshots: Readonly<Record<Side, HeldSnapshot>>;
  /** How long writers waited for the cut, ms; 0: nobody wrote to either side. */
  readonly writePauseMs: number;
  /** ISO 8601. */
  readonly at: string;
}

/** Indexes that a copy of files has brought along, and that its server may sort in another way. */
export interface IndexCheck {
  readonly checked: number;
  /** How many of them were built anew, and the first of these. */
  readonly rebuilt: number;
  readonly some: readonly string[];
}

/** Rows of a range of one side, and the sum of their hashes: order-independent, duplicates count. */
export interface RangeHash {
  readonly rows: number;
  /** Decimal; sums of ranges are added up. */
  readonly sum: string;
  /** The table was emptied or rewritten since the cut, so that its snapshot cannot be read: nothing is known of it. */
  readonly void?: boolean;
}

/** One row that is not the same on both sides. */
export interface Mismatch {
  readonly table: string;
  /** `missing`: only on the source; `extra`: only on the destination; `differs`: by key on both, with other values. */
  readonly kind: 'missing' | 'extra' | 'differs';
  /**
   * Column → value as text, of the replica identity; without one, of the whole row if values are asked for. They are
   * cut at 200 characters.
   */
  readonly key: Readonly<Record<string, string | null>>;
  /** The columns that differ, or all of a row that one side lacks; their values where they are asked for. */
  readonly columns: readonly {
    readonly name: string;
    readonly source?: string | null;
    readonly destination?: string | null;
  }[];
}

export interface TableDifference {
  readonly table: string;
  readonly rows: Readonly<Record<Side, number>>;
  /** The first mismatches, at most as many as were asked for. */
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
  /** The tables that differ. The list is truncated if many tables differ. */
  readonly differing: readonly TableDifference[];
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

/** A validation that found both copies equal. A cutover takes one as an argument: without it none compiles. */
export interface PassedValidation {
  readonly id: string;
  readonly cut: string;
  readonly position: Position;
  readonly [passed]: true;
}

/** The only way to a {@link PassedValidation}; `undefined`: it has found a difference, or compared nothing. */
export function passedFrom({
  id,
  cut,
  position,
  tables,
  differing,
  left = 0,
  mismatches,
}: Validation): PassedValidation | undefined {
  if (tables + left === 0 || mismatches > 0 || differing.length > 0) return undefined;
  return { id, cut, position } as PassedValidation;
}

declare const closed: unique symbol;

/** What must have been seen for a side to be closed. */
export interface SideFenceEvidence {
  readonly side: Side;
  /** Nothing that this side has acknowledged is after this position, and the other side has applied all. */
  readonly position: Position;
  /** The roles that may log in no more, to be let in again by whoever undoes the fence. */
  readonly closedTo: readonly string[];
  /** No session but ours was there, seen twice. */
  readonly sessionsGone: true;
  /** The other side has applied the last write. */
  readonly applied: true;
  /** When writers began to wait. ISO 8601. */
  readonly from: string;
  /** ISO 8601. */
  readonly at: string;
  /** Both copies at the fence, kept for the comparison afterwards. */
  readonly cut: Cut;
}

/** The proof that a side acknowledges no further write and the other one has every write of it. */
export interface SideFence extends SideFenceEvidence {
  readonly [closed]: true;
}

/** Called by a system's `migration.fence` alone, after it has seen every field of the evidence. */
export const sideFenceFrom = (evidence: SideFenceEvidence): SideFence => evidence as SideFence;

/** The source takes the writes again without the destination, which is lost. */
export interface Survival {
  /** The primary of the source. */
  readonly node: NodeId;
  /** Sequences whose next value the destination may have given already: nothing on the source tells. */
  readonly uncertain: readonly string[];
  /** ISO 8601, by the clock of the worker. */
  readonly at: string;
}

/** The other side takes the writes from now on. */
export interface Opening {
  readonly direction: Direction;
  /** The primary of the side that is open. */
  readonly node: NodeId;
  readonly sequences: number;
  /** ISO 8601, by the clock of the worker. */
  readonly at: string;
  /** The write gap: from the first writer that waited until the side was open, ms. */
  readonly writeGapMs: number;
}

declare const fenced: unique symbol;

/** What must have been observed on the old primary's host for a fence to exist. */
export interface FenceEvidence {
  readonly group: GroupId;
  /** The old primary. */
  readonly node: NodeId;
  readonly epoch: number;
  /** The last position of the stopped primary: nothing was or will be acknowledged after it. */
  readonly position: Position;
  /** The process is gone. */
  readonly stopped: true;
  /** The old primary shut down by itself and had shipped everything; a crash leaves no fence. */
  readonly clean: true;
  /** The guard that keeps a foreign start from making it a writable primary again, in one sentence. */
  readonly guard: string;
  /** ISO 8601. */
  readonly at: string;
}

/**
 * The proof that the old primary can acknowledge no further write, with the position at which it stopped.
 * Only {@link fenceFrom} makes one, and only from evidence: `promote` takes it as an argument, so that a
 * promotion without a fence does not compile.
 */
export interface Fence extends FenceEvidence {
  readonly [fenced]: true;
}

/** Called by a system's `switchover.fence` alone, after it has seen every field of the evidence. */
export const fenceFrom = (evidence: FenceEvidence): Fence => evidence as Fence;
