import type { Capabilities } from '../core/plan/capabilities.js';
import type { OfferedCapabilities } from '../core/ports/data-system.js';
import {
  type GroupSituation,
  type NodeState,
  selectStep,
  type SwitchoverStep,
} from '../core/switchover/next-step.js';
import type { GrowthRunState } from '../core/kinds/cluster-growth/types.js';
import type { SwitchRunState } from '../core/kinds/version-switch/types.js';
import type { UpgradeRunState } from '../core/kinds/rolling-upgrade/types.js';
import { type CheckedActivities, type Activities, checksByActivity } from '../core/run/all-activities.js';
import {
  type MigrationChangingActivities,
  type MigrationReadingActivities,
  migrationChanges,
  type RedirectResult,
} from '../core/kinds/major-upgrade/activities.js';

/* Aliases for names that earlier releases exported from `rollgate/core`. */

/** @deprecated Use `Capabilities`. */
export type Means = Capabilities;
/** @deprecated Use `OfferedCapabilities`. */
export type Offers = OfferedCapabilities;
/** @deprecated Use `NodeState`. */
export type Standing = NodeState;
/** @deprecated Use `SwitchoverStep`. */
export type PrimaryStep = SwitchoverStep;
/** Selects the next safe switchover step. This is `selectStep` with the released names of its options. */
export function nextSwitchoverStep(
  input: Pick<GroupSituation, 'nodes' | 'move' | 'leave' | 'asides'> & {
    readonly patient?: boolean;
    readonly hopeless?: boolean;
    readonly unstartable?: boolean;
    readonly unasked?: boolean;
  },
): SwitchoverStep {
  return selectStep({
    ...input,
    withinPreferenceWindow: input.patient,
    candidateDeadlinePassed: input.hopeless,
    primaryCannotStart: input.unstartable,
    promotionNotRequested: input.unasked,
  });
}
/**
 * @deprecated Use `selectStep`.
 * @alias
 */
export const nextForPrimary = nextSwitchoverStep;

export {
  /** @deprecated Use `SpecialReplica`. */
  type SpecialReplica as Aside,
  /** @deprecated Use `SpecialReplicas`. */
  type SpecialReplicas as Asides,
  /** @deprecated Use `OverrideRequest`. */
  type OverrideRequest as BorrowRequest,
  /** @deprecated Use `TemporaryChange`. */
  type TemporaryChange as BorrowedSetting,
  /** @deprecated Use `CalendarStatus`. */
  type CalendarStatus as CalendarLook,
  /** @deprecated Use `ChapterStage`. */
  type ChapterStage as ChapterPlace,
  /** @deprecated Use `StoppedPrimary`. */
  type StoppedPrimary as Closed,
  /** @deprecated Use `NodeChange`. */
  type NodeChange as Done,
  /** @deprecated Use `DrainResult`. */
  type DrainResult as Drained,
  /** @deprecated Use `Watchdog`. */
  type Watchdog as Errand,
  /** @deprecated Use `StandbyProgress`. */
  type StandbyProgress as FromStandby,
  /** @deprecated Use `GrowthPreflight`. */
  type GrowthPreflight as GrowthProspect,
  /** @deprecated Use `CommonInput`. */
  type CommonInput as InputOfEvery,
  /** @deprecated Use `CutoverResult`. */
  type CutoverResult as Opening,
  /** @deprecated Use `RetryPeriod`. */
  type RetryPeriod as Patience,
  /** @deprecated Use `ProbeLocation`. */
  type ProbeLocation as ProbePlace,
  /** @deprecated Use `QuickackResult`. */
  type QuickackResult as Quickened,
  /** @deprecated Use `QuickackRequest`. */
  type QuickackRequest as Quickening,
  /** @deprecated Use `PreflightObstacle`. */
  type PreflightObstacle as RehearsalObstacle,
  /** @deprecated Use `PreflightScope`. */
  type PreflightScope as Rehearsed,

  /** @deprecated Use `ReconcileResult`. */
  type ReconcileResult as SettledPrimary,
  /** @deprecated Use `ReconcileInput`. */
  type ReconcileInput as Settling,
  /** @deprecated Use `BackupWorkerActivities`. */
  type BackupWorkerActivities as StandByActivities,
  /** @deprecated Use `TakeoverResult`. */
  type TakeoverResult as StoodIn,
  /** @deprecated Use `StoragePreflight`. */
  type StoragePreflight as StorageProspect,
  /** @deprecated Use `SourceRecovery`. */
  type SourceRecovery as Survival,
  /** @deprecated Use `GrowthRequest`. */
  type GrowthRequest as WantedGrowth,
  /** @deprecated Use `specialReplicasOf`. */
  specialReplicasOf as asidesOf,
  /** @deprecated Use `declaredSpecialReplicas`. */
  declaredSpecialReplicas as declaredAside,
  /** @deprecated Use `drainedNode`. */
  drainedNode as drainedIn,
  /** @deprecated Use `currentFailure`. */
  currentFailure as failedWith,
  /** @deprecated Use `isLockConflict`. */
  isLockConflict as isAnothers,
  /** @deprecated Use `isInterrupted`. */
  isInterrupted as isCutOff,
  /** @deprecated Use `shouldDiscard`. */
  shouldDiscard as isToDiscard,
  /** @deprecated Use `isPauseRequested`. */
  isPauseRequested as isToPause,
  /** @deprecated Use `hostCommandFailure`. */
  hostCommandFailure as machineUnasked,
  /** @deprecated Use `findChapterStage`. */
  findChapterStage as placeOf,
  /** @deprecated Use `withoutDelayed`. */
  withoutDelayed as prompt,
  /** @deprecated Use `unreachableSide`. */
  unreachableSide as silentSide,
  /** @deprecated Use `cascadingReplicas`. */
  cascadingReplicas as staying,
  /** @deprecated Use `markSpecialReplicas`. */
  markSpecialReplicas as stillAside,
  /** @deprecated Use `awaitedApproval`. */
  awaitedApproval as waitsFor,
  /** @deprecated Use `awaitedWindow`. */
  awaitedWindow as windowAwaited,
} from '../core/index.js';

/** The state of a stage that can be rolled back after it has completed. */
export type UndoableRunState = UpgradeRunState | SwitchRunState | GrowthRunState;

/** @deprecated Internal. */
export type ChangingActivities = Omit<CheckedActivities, keyof MigrationChangingActivities>;
/** @deprecated Internal. */
export type ReadingActivities = Omit<Activities, keyof CheckedActivities | keyof MigrationReadingActivities>;
/** @deprecated Internal. */
export const changingMigrationActivities = Object.keys(
  migrationChanges,
) as (keyof MigrationChangingActivities)[];
/** @deprecated Internal. */
export const changingActivities = Object.keys(checksByActivity).filter(
  (name) => !(name in migrationChanges),
) as Exclude<keyof CheckedActivities, keyof MigrationChangingActivities>[];
/** @deprecated Internal. */
export type SentClients = RedirectResult;
