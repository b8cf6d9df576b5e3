import type {
  ClusterFormationSpec,
  ClusterGrowthSpec,
  ClusterSpec,
  FormationStage,
  NodeDrainSpec,
  RollingUpgradeSpec,
  InPlaceUpgradeSpec,
  StorageChangeSpec,
  MaintenanceSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from '../spec.js';

export interface UpgradeRunSpec {
  readonly cluster: ClusterSpec;
  readonly upgrade: RollingUpgradeSpec;
}

export interface SwitchRunSpec {
  readonly cluster: ClusterSpec;
  readonly versionSwitch: VersionSwitchSpec;
}

/** `stages` selects the parts of the formation that this run performs. */
export interface FormationRunSpec {
  readonly cluster: ClusterSpec;
  readonly formation: ClusterFormationSpec;
  readonly stages: readonly FormationStage[];
}

export interface MigrationRunSpec {
  /** The source cluster. */
  readonly cluster: ClusterSpec;
  /** The parsed MajorUpgrade document. */
  readonly migration: StorageMigrationSpec;
  /** The target cluster. */
  readonly destination: ClusterSpec;
}

export interface DrainRunSpec {
  readonly cluster: ClusterSpec;
  readonly drain: NodeDrainSpec;
}

export interface GrowthRunSpec {
  readonly cluster: ClusterSpec;
  readonly growth: ClusterGrowthSpec;
}

export interface StorageRunSpec {
  readonly cluster: ClusterSpec;
  readonly storageChange: StorageChangeSpec;
}

export interface InPlaceRunSpec {
  /** The cluster before the upgrade. */
  readonly cluster: ClusterSpec;
  /** The parsed MajorUpgrade document. */
  readonly inPlace: InPlaceUpgradeSpec;
}

export interface MaintenanceRunSpec {
  readonly cluster: ClusterSpec;
  readonly maintenance: MaintenanceSpec;
}
