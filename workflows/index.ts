import { CancellationScope } from '@temporalio/workflow';
import { clusterFormation as form } from './kinds/cluster-formation/cluster-formation.js';
import { clusterGrowth as grow } from './kinds/cluster-growth/cluster-growth.js';
import { internalEntry, planEntry, runEntry } from './launch/entry.js';
import * as plans from './plan.js';
import { nodeDrain as drain } from './kinds/node-drain/node-drain.js';
import { pipeline as runStages } from './pipeline.js';
import { releaseTrain as train } from './train/release-train.js';
import { rollingUpgrade as upgrade } from './kinds/rolling-upgrade/rolling-upgrade.js';
import { storageChange as changeStorage } from './kinds/storage-change/storage-change.js';
import { maintenance as maintain } from './kinds/maintenance/maintenance.js';
import { storageMigration as migrate } from './kinds/major-upgrade/major-upgrade.js';
import { versionSwitch as switchLevel } from './kinds/version-switch/version-switch.js';
import * as migration from './kinds/major-upgrade/procedure.js';
import { launch } from './launch/launcher.js';
import { inPlaceUpgrade as upgradeInPlace } from './kinds/in-place-upgrade/in-place-upgrade.js';

/*
 * The entry point of the workflow bundle. Each export name is a Temporal workflow type and must not change.
 */

export const clusterFormation = runEntry('ClusterFormation', form);
export const clusterGrowth = runEntry('ClusterGrowth', grow);
export const inPlaceUpgrade = runEntry('InPlaceUpgrade', upgradeInPlace);
/** This type is always a launcher, because clients recognize the run by the type `storageMigration`. */
export const majorUpgrade = (input: unknown): Promise<unknown> =>
  CancellationScope.nonCancellable(() => launch('StorageMigration', input));
export const nodeDrain = runEntry('NodeDrain', drain);
export const pipeline = runEntry('Pipeline', runStages);
export const releaseTrain = runEntry('ReleaseTrain', train);
export const rollingUpgrade = runEntry('RollingUpgrade', upgrade);
export const storageChange = runEntry('StorageChange', changeStorage);
export const maintenance = runEntry('Maintenance', maintain);
/** The run of a major upgrade has this type, even if it was started as `majorUpgrade`. */
export const storageMigration = runEntry('StorageMigration', migrate);
export const versionSwitch = runEntry('VersionSwitch', switchLevel);

export const planFormation = planEntry('ClusterFormation', plans.planFormation);
export const planGrowth = planEntry('ClusterGrowth', plans.planGrowth);
export const planInPlaceUpgrade = planEntry('InPlaceUpgrade', plans.planInPlaceUpgrade);
export const planMajorUpgrade = planEntry('StorageMigration', plans.planMajorUpgrade);
export const planMigration = planEntry('StorageMigration', plans.planMajorUpgrade);
export const planPipeline = planEntry('Pipeline', plans.planPipeline);
export const planRollingUpgrade = planEntry('RollingUpgrade', plans.planRollingUpgrade);
export const planStorageChange = planEntry('StorageChange', plans.planStorageChange);
export const planMaintenance = planEntry('Maintenance', plans.planMaintenance);
export const planVersionSwitch = planEntry('VersionSwitch', plans.planVersionSwitch);

export const discardMigration = internalEntry('discardMigration', migration.discardMigration);
export const inspectCluster = internalEntry('inspectCluster', plans.inspectCluster);
export const inspectFormation = internalEntry('inspectFormation', plans.inspectFormation);
export const validateMigration = internalEntry('validateMigration', migration.validateMigration);
