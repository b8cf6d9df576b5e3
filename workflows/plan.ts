import { workflowInfo } from '@temporalio/workflow';
import type {
  FormationInput,
  GrowthInput,
  MigrationInput,
  PipelineInput,
  RunInput,
  InPlaceInput,
  StorageInput,
  MaintenanceInput,
  SwitchInput,
} from '../core/run/input.js';
import type { ClusterFormationSpec, ClusterSpec } from '../core/spec.js';
import { act, actToPlan } from './engine/activities.js';

/*
 * The client connects only to Temporal, so it uses these read-only workflows to have a worker query the
 * nodes.
 */

const runIdentity = () => ({ runId: workflowInfo().runId });

export const planRollingUpgrade = ({ cluster, upgrade }: RunInput) =>
  actToPlan('makePlan', `Plan the upgrade of ${cluster.name} to ${upgrade.to}`, {
    cluster,
    upgrade,
    ...runIdentity(),
  });

export const planVersionSwitch = ({ cluster, versionSwitch }: SwitchInput) =>
  actToPlan('makeSwitchPlan', `Plan the version switch for ${cluster.name}`, {
    cluster,
    versionSwitch,
    ...runIdentity(),
  });

export const planFormation = ({ cluster, formation, stages }: FormationInput) =>
  actToPlan('makeFormationPlan', `Plan the formation of cluster ${cluster.name}`, {
    cluster,
    formation,
    stages,
    ...runIdentity(),
  });

export const planGrowth = ({ cluster, growth }: GrowthInput) =>
  actToPlan('makeGrowthPlan', `Plan adding or rebuilding nodes in ${cluster.name}`, {
    cluster,
    growth,
    ...runIdentity(),
  });

export const planStorageChange = ({ cluster, storageChange }: StorageInput) =>
  actToPlan('makeStoragePlan', `Plan the storage change for ${cluster.name}`, {
    cluster,
    storageChange,
    ...runIdentity(),
  });

export const planMaintenance = ({ cluster, maintenance }: MaintenanceInput) =>
  actToPlan('makeMaintenancePlan', `Plan the maintenance for ${cluster.name}`, {
    cluster,
    maintenance,
    ...runIdentity(),
  });

export const planPipeline = ({ cluster, stages }: PipelineInput) =>
  actToPlan('makePipelinePlan', `Plan the pipeline for ${cluster.name}`, {
    cluster,
    stages,
    ...runIdentity(),
  });

const planMigration = ({ cluster: source, destination, migration }: MigrationInput) =>
  actToPlan('makeMigrationPlan', `Plan the major upgrade from ${source.name} to ${destination.name}`, {
    pair: { source, destination },
    migration,
    ...runIdentity(),
  });

export const planInPlaceUpgrade = ({ cluster, inPlace }: InPlaceInput) =>
  actToPlan('makeInPlacePlan', `Plan the in-place upgrade of ${cluster.name}`, {
    cluster,
    inPlace,
    ...runIdentity(),
  });

export const planMajorUpgrade = (input: MigrationInput | InPlaceInput) =>
  'inPlace' in input ? planInPlaceUpgrade(input) : planMigration(input);

/** Observes the nodes and their hosts for `rollgate doctor`. */
export const inspectCluster = ({ cluster }: { cluster: ClusterSpec }) =>
  act('observeCluster', `Check the status of ${cluster.name}`, { cluster, hosts: true, ...runIdentity() });

/** Returns the progress of a cluster formation, from the checkpoint on the host and the member list. */
export const inspectFormation = (input: { cluster: ClusterSpec; formation: ClusterFormationSpec }) =>
  act('inspectFormation', `Check the formation status of ${input.cluster.name}`, {
    ...input,
    ...runIdentity(),
  });
