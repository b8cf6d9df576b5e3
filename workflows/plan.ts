import { workflowInfo } from '@temporalio/workflow';
import type {
  FormationInput,
  GrowthInput,
  MigrationInput,
  PipelineInput,
  RunInput,
  StorageInput,
  SwitchInput,
} from '../core/run/input.js';
import type { ClusterFormationSpec, ClusterSpec } from '../core/spec.js';
import { act, actToPlan } from './engine/activities.js';

/*
 * Workflows that change nothing: a plan, or one look, by a worker, which reaches the nodes.
 */

const ofThisRun = () => ({ runId: workflowInfo().runId });

export const planRollingUpgrade = ({ cluster, upgrade }: RunInput) =>
  actToPlan('makePlan', `Plan the upgrade of ${cluster.name} to ${upgrade.to}`, {
    cluster,
    upgrade,
    ...ofThisRun(),
  });

export const planVersionSwitch = ({ cluster, versionSwitch }: SwitchInput) =>
  actToPlan('makeSwitchPlan', `Plan the version switch for ${cluster.name}`, {
    cluster,
    versionSwitch,
    ...ofThisRun(),
  });

export const planFormation = ({ cluster, formation, stages }: FormationInput) =>
  actToPlan('makeFormationPlan', `Plan the formation of cluster ${cluster.name}`, {
    cluster,
    formation,
    stages,
    ...ofThisRun(),
  });

export const planGrowth = ({ cluster, growth }: GrowthInput) =>
  actToPlan('makeGrowthPlan', `Plan adding or rebuilding nodes in ${cluster.name}`, {
    cluster,
    growth,
    ...ofThisRun(),
  });

export const planStorageChange = ({ cluster, storageChange }: StorageInput) =>
  actToPlan('makeStoragePlan', `Plan the storage change for ${cluster.name}`, {
    cluster,
    storageChange,
    ...ofThisRun(),
  });

export const planPipeline = ({ cluster, stages }: PipelineInput) =>
  actToPlan('makePipelinePlan', `Plan the pipeline for ${cluster.name}`, { cluster, stages, ...ofThisRun() });

export const planMigration = ({ cluster: source, destination, migration }: MigrationInput) =>
  actToPlan('makeMigrationPlan', `Plan the major upgrade from ${source.name} to ${destination.name}`, {
    pair: { source, destination },
    migration,
    ...ofThisRun(),
  });

/** For `doctor`. */
export const inspectCluster = ({ cluster }: { cluster: ClusterSpec }) =>
  act('observeCluster', `Check the status of ${cluster.name}`, { cluster, hosts: true, ...ofThisRun() });

/** Where a formation stands, by the mode file and the member list. */
export const inspectFormation = (input: { cluster: ClusterSpec; formation: ClusterFormationSpec }) =>
  act('inspectFormation', `Check the formation status of ${input.cluster.name}`, {
    ...input,
    ...ofThisRun(),
  });
