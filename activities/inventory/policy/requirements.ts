import type { CheckedActivities, BackupWorkerActivities } from '../../../core/run/all-activities.js';
import type { ApprovalPoint } from '../../../core/policy/spec.js';
import type { Grant } from './grant.js';

/** Groups of shared activities. `drain` includes switchovers. */
export type Permission =
  'drain' | 'stop' | 'install' | 'restart-primary' | 'lower-level' | 'change-members' | 'hand-over-backups';

/** What an activity needs in addition to a grant and the approval of `start`. */
export interface Requirements {
  /** The permission that the kind of run must have for a shared activity. */
  readonly needs?: Permission;
  /** Names the part of the input that differs from the plan, if any. */
  readonly unplanned?: string;
  readonly approval?: ApprovalPoint;
  /** The replication group that the approval must be for. */
  readonly group?: string;
  /**
   * When the cluster's schedule must have been open. A rollback can come at any time after a change, so the
   * activities that it shares with forward steps need only `since-approval`.
   */
  readonly open?: 'since-approval' | 'recently';
  readonly needsSkip?: boolean;
}

/** `exempt` activities clean up or recover, possibly after another run, so they need no grant. */
export type PolicyRule = Requirements | 'exempt';

type Guarded = CheckedActivities & BackupWorkerActivities;
export type PolicyRules = {
  readonly [N in keyof Guarded]:
    PolicyRule | ((input: Parameters<Guarded[N]>[0], grant?: Grant) => PolicyRule);
};

export const granted: Requirements = {};

export const plannedNode = (grant: Grant | undefined, node: string) =>
  grant?.nodes.find(({ id }) => id === node);

export function levelChange(to: string, grant?: Grant): Requirements {
  if (to === grant?.levels?.from) return {};
  return to === grant?.levels?.to
    ? { approval: 'switch', open: 'recently' }
    : { unplanned: `feature level ${to}` };
}
