import type { KindName, RunStates } from '../kinds/states.js';
import {
  type RunKinds,
  type KindChangingActivities,
  type KindReadingActivities,
  allKinds,
} from '../kinds/registry.js';
import type { Plan, PipelinePlan } from '../plan/plan.js';
import type { PairTarget, CutoverBackupActivities } from '../kinds/major-upgrade/activities.js';
import type {
  Target,
  SharedChangingActivities,
  SharedReadingActivities,
  SwitchoverBackupActivities,
} from './activities.js';
import {
  type BackupChangingActivities,
  type BackupReadingActivities,
  backupChanges,
} from './backup-activities.js';
import type { StageSpec } from '../pipeline/types.js';
import { merge } from '../kinds/kind.js';
import { sharedChanges, type PreflightChecks } from './changes.js';

export type PlanActivities = {
  readonly [K in KindName as RunKinds[K]['planActivity']]: (
    input: PlanRequest<RunStates[K]['spec']>,
  ) => Promise<Plan>;
};

/** Activities receive the two clusters of a run as a `pair`. */
type PlanRequest<Spec> = Spec extends { destination: unknown }
  ? PairTarget & Omit<Spec, 'cluster' | 'destination'>
  : Target & Spec;

/** The activities that change something. The type check requires preflight checks and a policy rule for each. */
export type CheckedActivities = SharedChangingActivities & BackupChangingActivities & KindChangingActivities;

export interface Activities
  extends
    PlanActivities,
    SharedReadingActivities,
    BackupReadingActivities,
    KindReadingActivities,
    CheckedActivities {
  makePipelinePlan(input: Target & { stages: readonly StageSpec[] }): Promise<PipelinePlan>;
}

export type BackupWorkerActivities = SwitchoverBackupActivities & CutoverBackupActivities;

export const checksByActivity = merge([
  sharedChanges,
  backupChanges,
  ...allKinds.map(({ changes }) => changes),
]) as PreflightChecks<CheckedActivities>;
