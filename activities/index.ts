import type { Activities } from '../core/index.js';
import { createChangingActivities } from './changing.js';
import type { ActivityDependencies } from './effect.js';
import { createFormationChanging, createFormationReading } from './formation.js';
import { createSeedActivities } from './seed.js';
import { createGrowthActivities } from './growth.js';
import { createMigrationChanging, createMigrationReading } from './migration.js';
import { createProbeStallActivities } from './probe-stalls.js';
import { createReadingActivities } from './reading.js';
import { createStorageActivities } from './storage.js';
import { createWindowActivities } from './windows.js';
import { createInPlaceActivities } from './in-place/index.js';
import { createMaintenanceActivities } from './maintenance/index.js';
import { createTaskActivities } from './maintenance/task.js';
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
