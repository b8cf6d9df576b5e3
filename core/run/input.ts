import type { Direction } from '../kinds/major-upgrade/migration.js';
import type { ClusterSpec, PipelineSpec } from '../spec.js';
import type {
  DrainRunSpec,
  FormationRunSpec,
  GrowthRunSpec,
  MigrationRunSpec,
  InPlaceRunSpec,
  StorageRunSpec,
  MaintenanceRunSpec,
  SwitchRunSpec,
  UpgradeRunSpec,
} from './specs.js';
import type {
  DrainRunState,
  FormationRunState,
  GrowthRunState,
  MigrationRunState,
  RunState,
  StageRunState,
  StageSpec,
  InPlaceRunState,
  StorageRunState,
  MaintenanceRunState,
  SwitchRunState,
  UpgradeRunState,
} from './state.js';

export interface CommonInput<S extends RunState = RunState> {
  readonly cluster: ClusterSpec;
  /**
   * The hash of the plan that the caller reviewed. If the run's plan differs, the run stops before any
   * change.
   */
  readonly expectPlan?: string;
  /** The state from which the run resumes after continue-as-new. */
  readonly state?: S;
}

export type RunInput = UpgradeRunSpec & CommonInput<UpgradeRunState>;

export type SwitchInput = SwitchRunSpec & CommonInput<SwitchRunState>;

export interface FormationInput extends FormationRunSpec, CommonInput<FormationRunState> {
  /** Whether to revert an unfinished formation to a standalone node instead of resuming it. */
  readonly rollback?: boolean;
}

export type MigrationInput = MigrationRunSpec & CommonInput<MigrationRunState>;

/** The input for an on-demand validation of a major upgrade that is replicating in `direction`. */
export interface ValidationInput extends MigrationInput {
  readonly direction: Direction;
  /** A unique single-word name for the snapshots to compare. */
  readonly name: string;
}

export type DrainInput = DrainRunSpec & CommonInput<DrainRunState>;

export type GrowthInput = GrowthRunSpec & CommonInput<GrowthRunState>;

export type StorageInput = StorageRunSpec & CommonInput<StorageRunState>;
export type MaintenanceInput = MaintenanceRunSpec & CommonInput<MaintenanceRunState>;

export type InPlaceInput = InPlaceRunSpec & CommonInput<InPlaceRunState>;

export interface PipelineInput extends CommonInput<StageRunState> {
  readonly pipeline: PipelineSpec;
  /** The resolved documents of the stages, in order. */
  readonly stages: readonly StageSpec[];
}
