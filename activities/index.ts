import type { Activities } from '../core/index.js';
import { createChangingActivities } from './changing.js';
import type { ActivityDependencies } from './effect.js';
import { createFormationChanging, createFormationReading } from './kinds/cluster-formation/activities.js';
import { createSeedActivities } from './kinds/cluster-growth/seed.js';
import { createGrowthActivities } from './kinds/cluster-growth/activities.js';
import { createMigrationChanging, createMigrationReading } from './kinds/major-upgrade/activities.js';
import { createProbeStallActivities } from './probe-stalls.js';
import { createReadingActivities } from './reading.js';
import { createStorageActivities } from './kinds/storage-change/activities.js';
import { createWindowActivities } from './windows.js';
import { createInPlaceActivities } from './kinds/in-place-upgrade/activities.js';
import { createMaintenanceActivities } from './kinds/maintenance/activities.js';
import { createTaskActivities } from './kinds/maintenance/task.js';
import { createBackupToolActivities } from './backup-tool.js';

export { type ActivityDependencies, effectInProgress } from './effect.js';

/** Release trains and backup workers register their activities separately. */
export const createActivities = (deps: ActivityDependencies): Activities => ({
  ...createReadingActivities(deps),
  ...createProbeStallActivities(deps),
  ...createWindowActivities(deps),
  ...createChangingActivities(deps),
  ...createFormationReading(deps),
  ...createFormationChanging(deps),
  ...createGrowthActivities(deps),
  ...createSeedActivities(deps),
  ...createStorageActivities(deps),
  ...createTaskActivities(deps),
  ...createMaintenanceActivities(deps),
  ...createInPlaceActivities(deps),
  ...createBackupToolActivities(deps),
  ...createMigrationReading(deps),
  ...createMigrationChanging(deps),
});
