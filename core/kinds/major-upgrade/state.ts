import type { NodeId, Position } from '../../view.js';
import type { FenceAudit } from './fence-audit.js';
import type { Cut, Direction, ExportCut, Side, SideFence, Validation } from './migration.js';

export const migrationPhases = [
  'preflight',
  'exporting',
  'bootstrapping',
  'validating-export',
  'dual-writing',
  'validating-cutover',
  'awaiting-approval',
  'cutting-over',
  'observing',
  'accepted',
  'cut-back',
  'discarded',
] as const;

export type MigrationPhase = (typeof migrationPhases)[number];

/** One change of the side that takes the writes. */
export interface SideSwitch {
  readonly direction: Direction;
  /** The validation by which it was allowed. */
  readonly validation: string;
  readonly startedAt: string;
  position?: Position;
  openedAt?: string;
  /** The write gap as the effects saw it: from the first writer that waited until the other side was open. */
  writeGapMs?: number;
  result: 'in-progress' | 'done' | 'undone';
}

/** How much of something that takes long is done. */
export interface Progress {
  readonly ranges: number;
  done: number;
  rows: number;
  bytes: number;
  readonly totalBytes: number;
  /** The expected work of all ranges, and of those that are done: their pages, and a least amount for each. */
  readonly work: number;
  worked: number;
  readonly startedAt: string;
  endedAt?: string;
}

/** How far a destination is that is made of a standby of the source. */
export interface FromStandby {
  /** Whose standby becomes the primary of B. */
  readonly node: NodeId;
  /** Who goes on following A until B has been compared. */
  readonly untouched?: NodeId | undefined;
  reached: 'following' | 'upgraded' | 'flowing' | 'checked' | 'compared';
  /** The upgrade of its files has failed once. */
  wasRefused?: true;
  readonly indexes: { checked: number; rebuilt: number };
}

/** Where a migration is going. */
export type Course =
  /** To the destination. */
  | { readonly kind: 'forward' }
  /**
   * The source takes the writes again. `discard`: after that nothing of the migration stays. `silent`: the side that
   * could not be asked when the writes were to move back.
   */
  | { readonly kind: 'back'; readonly discard: boolean; readonly silent?: Side }
  /** An operator has declared one side lost: the other one goes on without it. */
  | { readonly kind: 'alone'; readonly lost: Side; readonly discard: boolean }
  /** The source is being retired, or has been: there is no rollback. */
  | { readonly kind: 'retiring' };

/** Where a migration stands. */
export interface MigrationState {
  phase: MigrationPhase;
  phases: { readonly phase: MigrationPhase; readonly at: string }[];
  /** The side that takes the writes, as the run has made it. */
  authority: Side;
  export?: ExportCut;
  copy?: Progress;
  /** In place of both where B is made of a standby. */
  standby?: FromStandby;
  /** How far the copies of files are that are being taken. */
  backups?: { readonly bytes: number; readonly totalBytes: number } | undefined;
  /** The comparison in progress, or the last one. */
  comparison?: Progress & { readonly cut: string };
  validations: Validation[];
  switches: SideSwitch[];
  /** The fence of a move whose outcome is not known yet: the other side may have been opened with it. */
  fence?: SideFence;
  /** Both copies at the fence of the last move, to be compared while the destination is observed. */
  fenceCut?: Cut;
  /** The latest audit of the fenced cluster. */
  fenceAudit?: FenceAudit;
  /** Every table that an audit has reported, including those that an operator has repaired since. */
  foreignWrites?: Partial<Record<Side, readonly string[]>>;
  /** How finalization verified that no write exists only on the source. Absent: it did not. */
  sourceVerifiedBy?: 'audit' | 'comparison';
  /** Since when B confirms writes without A, because commits had waited too long for it. ISO 8601. */
  asynchronousSince?: string;
  /** When the time of observation began, and when it was over. ISO 8601. */
  observedSince?: string;
  observedUntil?: string;
  course: Course;
}

/** Whether there is no rollback any more. With the source lost there is none either. */
export const isRetiring = ({ course }: Pick<MigrationState, 'course'>): boolean =>
  course.kind === 'retiring' || (course.kind === 'alone' && course.lost === 'source');

/** The side that an operator has declared lost. */
export const lostSide = ({ course }: Pick<MigrationState, 'course'>): Side | undefined =>
  course.kind === 'alone' ? course.lost : undefined;

/** The side that could not be asked when the writes were to move back. */
export const silentSide = ({ course }: Pick<MigrationState, 'course'>): Side | undefined =>
  course.kind === 'back' ? course.silent : undefined;

/** Whether nothing of the migration is to stay, once the source takes the writes. */
export const isToDiscard = ({ course }: Pick<MigrationState, 'course'>): boolean =>
  (course.kind === 'back' || course.kind === 'alone') && course.discard;

/** What has become of the indexes of a destination that is made of a standby; `undefined`: not all are checked yet. */
export const checkedIndexes = ({
  standby,
}: Pick<MigrationState, 'standby'>): FromStandby['indexes'] | undefined =>
  standby?.reached === 'checked' || standby?.reached === 'compared' ? standby.indexes : undefined;
