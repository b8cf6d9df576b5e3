import type {
  ClusterFormationSpec,
  ClusterGrowthSpec,
  ClusterSpec,
  FormationStage,
  NodeDrainSpec,
  RollingUpgradeSpec,
  StorageChangeSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from '../spec.js';

// The parsed documents that define each kind of run.

export interface UpgradeRunSpec {
  readonly cluster: ClusterSpec;
  readonly upgrade: RollingUpgradeSpec;
}

export interface SwitchRunSpec {
  readonly cluster: ClusterSpec;
  readonly versionSwitch: VersionSwitchSpec;
}

export interface FormationRunSpec {
  readonly cluster: ClusterSpec;
  readonly formation: ClusterFormationSpec;
  readonly stages: readonly FormationStage[];
}

/** The documents that define a major upgrade. */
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
