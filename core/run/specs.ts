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

// The parsed documents that define each kind of run.

export interface UpgradeRunSpec {
  readonly cluster: ClusterSpec;
  readonly upgrade: RollingUpgradeSpec;
}

/**
 * A version switch sets the feature level (the cluster-wide version of behavior and formats) with a command.
 */
export interface SwitchRunSpec {
  readonly cluster: ClusterSpec;
  readonly versionSwitch: VersionSwitchSpec;
}

/** A formation converts a standalone node to a cluster. `stages` selects the parts that this run performs. */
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

/** A drain takes one node out of service for external maintenance. */
export interface DrainRunSpec {
  readonly cluster: ClusterSpec;
  readonly drain: NodeDrainSpec;
}

/** A cluster growth adds nodes or rebuilds replicas. */
export interface GrowthRunSpec {
  readonly cluster: ClusterSpec;
  readonly growth: ClusterGrowthSpec;
}

/** A storage change moves each node's data to new storage, such as another directory. */
export interface StorageRunSpec {
  readonly cluster: ClusterSpec;
  readonly storageChange: StorageChangeSpec;
}

/** An in-place major upgrade converts a cluster's data files on its existing hosts. */
export interface InPlaceRunSpec {
  /** The cluster before the upgrade. */
  readonly cluster: ClusterSpec;
  /** The parsed MajorUpgrade document. */
  readonly inPlace: InPlaceUpgradeSpec;
}

/** A rolling restart or a maintenance task. */
export interface MaintenanceRunSpec {
  readonly cluster: ClusterSpec;
  readonly maintenance: MaintenanceSpec;
}
