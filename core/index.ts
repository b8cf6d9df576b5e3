/* The domain types and interfaces that `rollgate/core` publishes for plugins and client applications. */

export * from './special-replicas.js';
export type { Code, RiskName } from './codes.js';
export * from './errors.js';
export { listed } from './format.js';
export * from './kinds/cluster-formation/state.js';
export * from './gates/gate.js';
export * from './kinds/storage-change/run.js';
export * from './kinds/major-upgrade/loss.js';
export * from './kinds/major-upgrade/migration.js';
export * from './kinds/major-upgrade/state.js';
export * from './pipeline/chapter.js';
export * from './pipeline/state.js';
export type { Capabilities } from './plan/capabilities.js';
export * from './plan/plan.js';
export * from './ports/context.js';
export * from './ports/data-system.js';
export * from './ports/growth.js';
export * from './ports/node/data.js';
export * from './ports/node/exec.js';
export * from './ports/node/files.js';
export * from './ports/node/host.js';
export * from './ports/node/lifecycle.js';
export * from './ports/node/lock.js';
export * from './ports/node/network.js';
export * from './ports/node/scratch.js';
export * from './ports/node/software.js';
export * from './ports/node/watchdog.js';
export * from './ports/migration.js';
export * from './ports/probe.js';
export * from './ports/router.js';
export type { NodeFacts, SafetyFacet } from './ports/safety.js';
export * from './ports/storage.js';
export * from './run/activities.js';
export * from './run/all-activities.js';
export * from './run/control.js';
export * from './run/ledger.js';
export * from './run/compensation.js';
export * from './pipeline/types.js';
export * from './run/documents.js';
export type { DataAmount, DataProgress, Measurement } from './run/progress.js';

export * from './run/state.js';
export type { Takeover } from './run/takeover.js';
export * from './run/status.js';
export * from './spec.js';
export * from './kinds/documents.js';
export * from './schemas.js';
export { ReleaseTrainSpec } from './train/spec.js';
export {
  type StoppedPrimary,
  type Guard,
  isInterrupted,
  type Move,
  type NodeState,
  type SwitchoverStep,
} from './switchover/next-step.js';
export * from './view.js';
export * from './with-only.js';
