import type { TrainControl } from '../train/controls.js';
import type { Operation } from './launch.js';
import type { Workflows } from './requests.js';

export const publicWorkflows: Readonly<Record<keyof Workflows, Operation>> = {
  rollingUpgrade: 'RollingUpgrade',
  majorUpgrade: 'StorageMigration',
  inPlaceUpgrade: 'InPlaceUpgrade',
  versionSwitch: 'VersionSwitch',
  clusterGrowth: 'ClusterGrowth',
  storageChange: 'StorageChange',
  maintenance: 'Maintenance',
  clusterFormation: 'ClusterFormation',
  pipeline: 'Pipeline',
  nodeDrain: 'NodeDrain',
  releaseTrain: 'ReleaseTrain',
  planRollingUpgrade: 'RollingUpgrade',
  planMajorUpgrade: 'StorageMigration',
  planInPlaceUpgrade: 'InPlaceUpgrade',
  planVersionSwitch: 'VersionSwitch',
  planGrowth: 'ClusterGrowth',
  planStorageChange: 'StorageChange',
  planMaintenance: 'Maintenance',
  planFormation: 'ClusterFormation',
  planPipeline: 'Pipeline',
};

/** `update` is omitted, because only rollgate's client can build its payload. */
export const publicTrainControls = [
  'pause',
  'resume',
  'approve',
  'skip',
  'retry',
  'abort',
] as const satisfies readonly TrainControl[];
