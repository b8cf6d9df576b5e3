import type { MovedSlot } from '../../slots.js';
import type { FollowUp } from '../../ports/consumers.js';
import type { InPlaceFacet, InPlaceLayout } from '../../ports/in-place.js';
import type { InPlaceUpgradeSpec } from './spec.js';
import type { RunTarget } from '../../run/activities.js';
import { type PreflightChecks, inspects, undoes } from '../../run/changes.js';

/** `cluster` is the definition before the upgrade. */
export interface InPlaceTarget extends RunTarget {
  readonly inPlace: InPlaceUpgradeSpec;
  readonly layout: InPlaceLayout;
}

export interface InPlaceReadingActivities {
  /** Repeats the checks of the plan, which may be days old at the cutover. */
  checkInPlace(input: InPlaceTarget): Promise<void>;
  verifyInPlaceArchiving(input: InPlaceTarget): Promise<readonly FollowUp[] | undefined>;
  /** Returns `undefined` if the system cannot check its tasks again. */
  listInPlaceTasks(input: InPlaceTarget): Promise<readonly FollowUp[] | undefined>;
}

/** Unless noted otherwise, each activity calls one method of `InPlaceFacet`. */
export interface InPlaceChangingActivities {
  installInPlace(input: InPlaceTarget): Promise<void>;
  tryInPlace(input: InPlaceTarget): ReturnType<InPlaceFacet['trial']>;
  prepareInPlace(input: InPlaceTarget): Promise<readonly string[]>;
  /** Pauses the clients, converts the cluster, and resumes the clients. After a failure, they stay paused. */
  cutOverInPlace(
    input: InPlaceTarget,
  ): Promise<{ readonly pausedMs: number; readonly slots?: readonly MovedSlot[] | undefined }>;
  /** Resumes the clients on the old version, or on the new version if it may already have accepted writes. */
  reconcileInPlace(input: InPlaceTarget): ReturnType<InPlaceFacet['rollBack']>;
  restoreRedundancy(input: InPlaceTarget): Promise<void>;
  refreshInPlace(input: InPlaceTarget): Promise<readonly FollowUp[]>;
  finalizeInPlace(input: InPlaceTarget): Promise<readonly FollowUp[] | undefined>;
  discardInPlace(input: InPlaceTarget): Promise<readonly FollowUp[] | undefined>;
}

export const inPlaceChanges: PreflightChecks<InPlaceChangingActivities> = {
  installInPlace: inspects,
  tryInPlace: inspects,
  prepareInPlace: inspects,
  cutOverInPlace: inspects,
  reconcileInPlace: undoes,
  restoreRedundancy: inspects,
  refreshInPlace: inspects,
  finalizeInPlace: inspects,
  discardInPlace: undoes,
};
