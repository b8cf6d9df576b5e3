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

/** The workflow arguments that all kinds of run share. The types below add each kind's documents. */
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

/** The input of a rolling upgrade. */
export type RunInput = UpgradeRunSpec & CommonInput<UpgradeRunState>;

/** The input of a version switch, which sets the cluster-wide feature level with a command. */
export type SwitchInput = SwitchRunSpec & CommonInput<SwitchRunState>;

export interface FormationInput extends FormationRunSpec, CommonInput<FormationRunState> {
  /** Whether to revert an unfinished formation to a standalone node instead of resuming it. */
  readonly rollback?: boolean;
}

/** The input of a major upgrade, which moves a database to another cluster. */
export type MigrationInput = MigrationRunSpec & CommonInput<MigrationRunState>;

/** The input for an on-demand validation of a major upgrade that is replicating in `direction`. */
export interface ValidationInput extends MigrationInput {
  readonly direction: Direction;
  /** A unique single-word name for the snapshots to compare. */
  readonly name: string;
}

export type DrainInput = DrainRunSpec & CommonInput<DrainRunState>;

/** The input of a run that adds nodes or rebuilds replicas. */
export type GrowthInput = GrowthRunSpec & CommonInput<GrowthRunState>;

export type StorageInput = StorageRunSpec & CommonInput<StorageRunState>;
export type MaintenanceInput = MaintenanceRunSpec & CommonInput<MaintenanceRunState>;

export type InPlaceInput = InPlaceRunSpec & CommonInput<InPlaceRunState>;

/** The input of a pipeline, which executes several runs (stages) in one workflow. */
export interface PipelineInput extends CommonInput<StageRunState> {
  readonly pipeline: PipelineSpec;
  /** The resolved documents of the stages, in order. */
  readonly stages: readonly StageSpec[];
}
