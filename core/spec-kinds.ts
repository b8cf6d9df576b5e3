import {
  ClusterFormationSpec,
  ClusterGrowthSpec,
  ClusterSpec,
  PipelineSpec,
  RollingUpgradeSpec,
  InPlaceUpgradeSpec,
  StorageChangeSpec,
  MaintenanceSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from './spec.js';
import { ReleaseTrainSpec } from './train/spec.js';

/** `StorageMigration` is the stored name of `MajorUpgrade`. */
export const kinds = {
  Cluster: ClusterSpec,
  RollingUpgrade: RollingUpgradeSpec,
  VersionSwitch: VersionSwitchSpec,
  ClusterFormation: ClusterFormationSpec,
  ClusterGrowth: ClusterGrowthSpec,
  StorageChange: StorageChangeSpec,
  Maintenance: MaintenanceSpec,
  StorageMigration: StorageMigrationSpec,
  InPlaceUpgrade: InPlaceUpgradeSpec,
  Pipeline: PipelineSpec,
  ReleaseTrain: ReleaseTrainSpec,
} as const;
export type Kind = keyof typeof kinds;
