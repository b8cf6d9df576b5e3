import { clusterFormation as form } from './cluster-formation/cluster-formation.js';
import { clusterGrowth as grow } from './cluster-growth/cluster-growth.js';
import { nonCancellable } from './engine/non-cancellable.js';
import { nodeDrain as drain } from './node-drain/node-drain.js';
import { pipeline as runStages } from './pipeline.js';
import { releaseTrain as train } from './release-train/release-train.js';
import { rollingUpgrade as upgrade } from './rolling-upgrade/rolling-upgrade.js';
import { storageChange as changeStorage } from './storage-change/storage-change.js';
import { storageMigration as migrate } from './major-upgrade/major-upgrade.js';
import { versionSwitch as switchLevel } from './version-switch/version-switch.js';

/*
 * The entry point of the workflow bundle. Each export name is a Temporal workflow type and must not change.
 * `storageMigration` is the major upgrade.
 *
 * `nonCancellable` lets a workflow treat a Temporal cancellation as an orderly abort, so that its cleanup
 * still runs.
 */

export {
  inspectCluster,
  inspectFormation,
  planFormation,
  planGrowth,
  planMigration,
  planPipeline,
  planRollingUpgrade,
  planStorageChange,
  planVersionSwitch,
} from './plan.js';
export { discardMigration, validateMigration } from './major-upgrade/procedure.js';

export const clusterFormation = nonCancellable(form);
export const clusterGrowth = nonCancellable(grow);
export const nodeDrain = nonCancellable(drain);
export const pipeline = nonCancellable(runStages);
export const releaseTrain = nonCancellable(train);
export const rollingUpgrade = nonCancellable(upgrade);
export const storageChange = nonCancellable(changeStorage);
export const storageMigration = nonCancellable(migrate);
export const versionSwitch = nonCancellable(switchLevel);
