import type { Target } from '../../run/activities.js';
import type { PreflightChecks } from '../../run/changes.js';

export interface SwitchChangingActivities {
  /** Raises or lowers the feature level by command, unless the level is already active. */
  changeLevel(input: Target & { to: string }): Promise<void>;
}

export const switchChanges: PreflightChecks<SwitchChangingActivities> = { changeLevel: ['system'] };
