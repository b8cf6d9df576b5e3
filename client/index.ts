/**
 * The rollgate client library plans, starts, monitors and controls runs and release trains. Start with
 * {@link createRollgateClient} and {@link loadSpecs}.
 *
 * @packageDocumentation
 */
export { createRollgateClient, type RollgateClient, type RollgateClientOptions } from './rollgate-client.js';
export type {
  StartFormationInput,
  StartGrowthInput,
  StartInput,
  StartMigrationInput,
  StartPipelineInput,
  StartRunInput,
  StartInPlaceUpgradeInput,
  StartStorageChangeInput,
  StartMaintenanceInput,
  StartSwitchInput,
} from './run-start.js';

export type { RejoinOptions, StartDrainInput } from './kinds/node-drain/drain.js';
export type { PublicRunState as RunState } from './former-names.js';
export type { RunHandle, WaitOptions } from './run-handle.js';
export type { RunFilter, RunListing } from './run-list.js';
export type { TrainSpecs } from '../adapters/spec/train-problems.js';
export type { TrainAsker, TrainHandle } from './train/handle.js';
export type { TrainListing } from './train/list.js';
export type { PlannedCluster, TrainPlan } from './train/plan.js';
export type { ClusterProgress, Train, TrainStatus, TrainWait } from '../core/train/state.js';
export type { Check } from './diagnose.js';
export type { WorkerSeen } from './session.js';
export {
  checkFormation,
  checkGrowth,
  checkInPlaceUpgrade,
  checkMaintenance,
  checkMigration,
  checkStorageChange,
  checkSwitch,
  checkTarget,
} from './shorthands.js';
export {
  checkPipeline,
  checkRun,
  checkTrain,
  loadSpecs,
  parseSpecs,
  SpecError,
  type Specs,
  type SpecProblem,
} from '../adapters/spec/index.js';
// The interfaces that plugins implement. `rollgate/core` exports the types that they refer to.
export type {
  DataSystem,
  Host,
  HostDependencies,
  HostKindDependencies,
  NodeLifecycle,
  NodeLock,
  NodePorts,
  NodeSoftware,
  Plugin,
  PluginSystemDependencies,
  Router,
  RouterDependencies,
} from './core.js';
export { loadPlugins, type Plugins } from '../adapters/registry/plugins.js';
export { connectTemporal, type TemporalConnection } from '../adapters/temporal/connection.js';
export {
  ClusterSpec,
  ReleaseTrainSpec,
  RollgateError,
  errorCatalogue,
  formationStages,
  type AwaitedWindow,
  type ClusterView,
  type ControlAction,
  type ControlInput,
  type ControlReply,
  type Decision,
  type ErrorCode,
  type FormationState,
  type GateVerdict,
  type SwitchoverRecord,
  /** @deprecated Use {@link SwitchoverRecord}. */
  type SwitchoverRecord as HandoverRecord,
  type Member,
  type NodeProgress,
  type Outcome,
  type Pause,
  type Phase,
  type PipelinePlan,
  type PipelineState,
  type Validation,
  type Plan,
  type PlanStep,
  type RunFailure,
  type SwitchRecord,
  type TimelineEvent,
  type WriteLedger,
} from '../core/index.js';
export { signControl, signStart } from './signing.js';
export type { Starter } from '../core/policy/state.js';
export type { StepType } from '../core/plan/step-types.js';
export { RollingUpgradeSpec } from '../core/kinds/rolling-upgrade/spec.js';
export { VersionSwitchSpec } from '../core/kinds/version-switch/spec.js';
export { ClusterFormationSpec, type FormationStage } from '../core/kinds/cluster-formation/spec.js';
export { ClusterGrowthSpec } from '../core/kinds/cluster-growth/spec.js';
export { StorageChangeSpec } from '../core/kinds/storage-change/spec.js';
export { MaintenanceSpec } from '../core/kinds/maintenance/spec.js';
export { StorageMigrationSpec } from '../core/kinds/major-upgrade/spec.js';
export { InPlaceUpgradeSpec } from '../core/kinds/in-place-upgrade/spec.js';
export { PipelineSpec } from '../core/pipeline/spec.js';
export type { FormationView } from '../core/kinds/cluster-formation/activities.js';
