import type { Direction } from '../kinds/major-upgrade/migration.js';
import type { ClusterSpec, PipelineSpec } from '../spec.js';
import type {
  DrainRunSpec,
  FormationRunSpec,
  GrowthRunSpec,
  MigrationRunSpec,
  StorageRunSpec,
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
  StorageRunState,
  SwitchRunState,
  UpgradeRunState,
} from './state.js';

/** What the workflow of a run is given, beside what only its kind has. */
export interface InputOfEvery<S extends RunState = RunState> {
  readonly cluster: ClusterSpec;
  /** The hash of the plan the caller has seen; a run whose own plan differs stops before it changes anything. */
  readonly expectPlan?: string;
  /** The state with which a run goes on after continue-as-new. */
  readonly state?: S;
}

export type RunInput = UpgradeRunSpec & InputOfEvery<UpgradeRunState>;

export type SwitchInput = SwitchRunSpec & InputOfEvery<SwitchRunState>;

export interface FormationInput extends FormationRunSpec, InputOfEvery<FormationRunState> {
  /** Make a formation that was not finalized a standalone again, instead of going on with it. */
  readonly rollback?: boolean;
}

export type MigrationInput = MigrationRunSpec & InputOfEvery<MigrationRunState>;

/** One comparison of both copies of a migration whose changes flow in this direction. */
export interface ValidationInput extends MigrationInput {
  readonly direction: Direction;
  /** The name of the cut: a plain word that no other cut has. */
  readonly name: string;
}

export type DrainInput = DrainRunSpec & InputOfEvery<DrainRunState>;

export type GrowthInput = GrowthRunSpec & InputOfEvery<GrowthRunState>;

export type StorageInput = StorageRunSpec & InputOfEvery<StorageRunState>;

export interface PipelineInput extends InputOfEvery<StageRunState> {
  readonly pipeline: PipelineSpec;
  /** What its stages name, in their order. */
  readonly stages: readonly StageSpec[];
}
