import type { Specs } from '../adapters/spec/specs.js';
import type { UpgradeRunSpec } from '../core/kinds/rolling-upgrade/types.js';
import { checkRun } from '../adapters/spec/choose.js';
import type { SwitchRunSpec } from '../core/kinds/version-switch/types.js';
import type { GrowthRunSpec } from '../core/kinds/cluster-growth/types.js';
import type { StorageRunSpec } from '../core/kinds/storage-change/types.js';
import type { MaintenanceRunSpec } from '../core/kinds/maintenance/types.js';
import type { MigrationRunSpec } from '../core/kinds/major-upgrade/types.js';
import type { InPlaceRunSpec } from '../core/kinds/in-place-upgrade/types.js';
import type { FormationRunSpec } from '../core/kinds/cluster-formation/types.js';
import type { ClusterSpec } from '../core/spec.js';
import type { RollingUpgradeSpec } from '../core/kinds/rolling-upgrade/spec.js';
import type { Plan } from '../core/plan/plan.js';
import type {
  StartInput,
  StartSwitchInput,
  StartGrowthInput,
  StartStorageChangeInput,
  StartMaintenanceInput,
  StartMigrationInput,
  StartInPlaceUpgradeInput,
  StartFormationInput,
  StartRunInput,
} from './run-start.js';
import type { RunHandle } from './run-handle.js';
import type { ClusterFormationSpec, FormationStage } from '../core/kinds/cluster-formation/spec.js';
import type { RunSpec } from '../core/run/documents.js';

/* Released shorthands. A new kind of run needs none. */

type Writable<T> = { -readonly [K in keyof T]: T[K] };

/** Calls {@link checkRun} for a RollingUpgrade. */
export const checkTarget = (specs: Specs, name?: string): Writable<UpgradeRunSpec> =>
  checkRun(specs, 'RollingUpgrade', name);

/** Calls {@link checkRun} for a VersionSwitch. */
export const checkSwitch = (specs: Specs, name?: string): Writable<SwitchRunSpec> =>
  checkRun(specs, 'VersionSwitch', name);

/** Calls {@link checkRun} for a ClusterGrowth. */
export const checkGrowth = (specs: Specs, name?: string): Writable<GrowthRunSpec> =>
  checkRun(specs, 'ClusterGrowth', name);

/** Calls {@link checkRun} for a StorageChange. */
export const checkStorageChange = (specs: Specs, name?: string): Writable<StorageRunSpec> =>
  checkRun(specs, 'StorageChange', name);

/** Calls {@link checkRun} for a Maintenance. */
export const checkMaintenance = (specs: Specs, name?: string): Writable<MaintenanceRunSpec> =>
  checkRun(specs, 'Maintenance', name);

/** Calls {@link checkRun} for a blue/green MajorUpgrade. */
export const checkMigration = (specs: Specs, name?: string): Writable<MigrationRunSpec> =>
  checkRun(specs, 'StorageMigration', name);

/** Calls {@link checkRun} for a MajorUpgrade with `method: pg-upgrade`. */
export const checkInPlaceUpgrade = (specs: Specs, name?: string): Writable<InPlaceRunSpec> =>
  checkRun(specs, 'InPlaceUpgrade', name);

/** Calls {@link checkRun} for a ClusterFormation, and leaves the choice of stages to the caller. */
export function checkFormation(specs: Specs, name?: string): Writable<Omit<FormationRunSpec, 'stages'>> {
  const { cluster, formation } = checkRun(specs, 'ClusterFormation', name);
  return { cluster, formation };
}
export interface KindShorthands {
  /** Plans a rolling upgrade. */
  plan(cluster: ClusterSpec, upgrade: RollingUpgradeSpec): Promise<Plan>;
  /** Starts a rolling upgrade. */
  start(input: StartInput): Promise<RunHandle>;
  /** Plans a version switch. */
  planSwitch(input: StartSwitchInput): Promise<Plan>;
  /** Starts a version switch. */
  startSwitch(input: StartSwitchInput): Promise<RunHandle>;
  /** Plans adding nodes or rebuilding replicas. */
  planGrowth(input: StartGrowthInput): Promise<Plan>;
  /** Starts adding nodes or rebuilding replicas. The run continues from the progress of earlier runs. */
  startGrowth(input: StartGrowthInput): Promise<RunHandle>;
  /** Plans a storage change. */
  planStorageChange(input: StartStorageChangeInput): Promise<Plan>;
  /** Starts a storage change. */
  startStorageChange(input: StartStorageChangeInput): Promise<RunHandle>;
  /** Plans a rolling restart or maintenance task. */
  planMaintenance(input: StartMaintenanceInput): Promise<Plan>;
  /** Starts a rolling restart or maintenance task. */
  startMaintenance(input: StartMaintenanceInput): Promise<RunHandle>;
  /** Plans a blue/green major upgrade. */
  planMigration(input: StartMigrationInput): Promise<Plan>;
  /** Starts a blue/green major upgrade. The run is identified by the name of the source cluster. */
  startMigration(input: StartMigrationInput): Promise<RunHandle>;
  /** Plans an in-place major upgrade. */
  planInPlaceUpgrade(input: StartInPlaceUpgradeInput): Promise<Plan>;
  /** Starts an in-place major upgrade. `plan.inPlace.upgraded` in its state is the new cluster definition. */
  startInPlaceUpgrade(input: StartInPlaceUpgradeInput): Promise<RunHandle>;
  /** Plans the given stages of a cluster formation. */
  planFormation(
    cluster: ClusterSpec,
    formation: ClusterFormationSpec,
    stages: readonly FormationStage[],
  ): Promise<Plan>;
  /** Starts the given stages of a cluster formation, continuing from the progress of earlier runs. */
  startFormation(input: StartFormationInput): Promise<RunHandle>;
}

export const kindShorthands = (
  plan: (input: RunSpec) => Promise<Plan>,
  start: (input: StartRunInput) => Promise<RunHandle>,
): KindShorthands => ({
  plan: (cluster, upgrade) => plan({ cluster, upgrade }),
  start,
  planSwitch: plan,
  startSwitch: start,
  planGrowth: plan,
  startGrowth: start,
  planStorageChange: plan,
  startStorageChange: start,
  planMaintenance: plan,
  startMaintenance: start,
  planMigration: plan,
  startMigration: start,
  planInPlaceUpgrade: plan,
  startInPlaceUpgrade: start,
  planFormation: (cluster, formation, stages) => plan({ cluster, formation, stages }),
  startFormation: start,
});
