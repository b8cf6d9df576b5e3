import {
  type ClusterSpec,
  type FormationRunSpec,
  type MigrationRunSpec,
  NodeDrainSpec,
  type NodeId,
  type PipelineInput,
  type PipelineSpec,
  RollgateError,
  searchAttributes,
  type StageSpec,
  type SwitchRunSpec,
  type UpgradeRunSpec,
  workflowIdOf,
  workflowTypes,
} from '../core/index.js';
import { kindOfSpec } from '../core/kinds/registry.js';
import type { GrowthRunSpec, StorageRunSpec } from '../core/run/specs.js';
import { lacksSearchAttribute, rethrowFor } from '../temporal/errors.js';
import { type RunStart, runStartOf, startRun } from '../temporal/runs.js';
import type { RunKey } from './run-handle.js';
import { requireWorker, type Session } from './session.js';

/*
 * Defines the public input for each kind of run, and starts runs on behalf of the client. A run is the
 * Temporal workflow of one operation on a cluster. Its workflow ID is derived from the cluster name, so a
 * cluster has at most one run at a time. A `RunStart` holds the workflow type, the input and the metadata for
 * listings.
 */

interface ExpectedPlan {
  /** The hash of the plan that you reviewed. If the plan has changed, the run stops without making changes. */
  readonly expectPlan?: string;
}

/** The input for a rolling upgrade. Use {@link checkTarget} to build it from configuration files. */
export interface StartInput extends UpgradeRunSpec, ExpectedPlan {}

/** The input for a cluster formation, including the stages to run. */
export interface StartFormationInput extends FormationRunSpec, ExpectedPlan {
  /**
   * Whether to restore the standalone node instead of continuing. This is possible only until the new
   * cluster replaces the standalone node.
   */
  readonly rollback?: boolean;
}

/** The input for a pipeline. Use {@link checkPipeline} to build it from configuration files. */
export interface StartPipelineInput extends ExpectedPlan {
  /** The cluster on which the first stage runs. */
  readonly cluster: ClusterSpec;
  /** The parsed Pipeline document. */
  readonly pipeline: PipelineSpec;
  /** The parsed documents for the pipeline stages, in execution order. */
  readonly stages: readonly StageSpec[];
}

/**
 * Describes the run of a pipeline, which executes several upgrades (stages) in one workflow. The `target` of
 * a stage is its target version or a short description of its goal.
 */
export function pipelineRun({ cluster, pipeline, stages, expectPlan }: StartPipelineInput): RunStart {
  const targets = stages.map((stage) => kindOfSpec(stage).start(stage).target);
  const goals = targets.join(', then ');
  return {
    type: workflowTypes.pipeline,
    cluster,
    target: targets.at(-1) ?? '',
    summary: `${cluster.name}: ${cluster.system} to ${goals}`,
    memo: { pipeline: pipeline.name, stages: pipeline.stages, to: goals },
    input: { cluster, pipeline, stages, expectPlan } satisfies PipelineInput,
  };
}

/** The input for adding or rebuilding nodes. Use {@link checkGrowth} to build it from configuration files. */
export interface StartGrowthInput extends GrowthRunSpec, ExpectedPlan {}

/** The input for a storage change. Use {@link checkStorageChange} to build it from configuration files. */
export interface StartStorageChangeInput extends StorageRunSpec, ExpectedPlan {}

/** The input for a version switch. Use {@link checkSwitch} to build it from configuration files. */
export interface StartSwitchInput extends SwitchRunSpec, ExpectedPlan {}

/**
 * The input for a major upgrade, in which `cluster` is the source and `destination` is the target. Use
 * {@link checkMigration} to build it from configuration files.
 */
export interface StartMigrationInput extends MigrationRunSpec, ExpectedPlan {}

/** The input for {@link RollgateClient.drain}. */
export interface StartDrainInput {
  /** The cluster that contains the node. */
  readonly cluster: ClusterSpec;
  /** The ID of the node to drain. */
  readonly node: NodeId;
  /**
   * The time limit in milliseconds for in-flight requests to finish and replication lag to reach zero. If
   * the limit is exceeded, the node returns to service. The default is 30 seconds.
   */
  readonly withinMs?: number;
  /** The polling interval in milliseconds. The default is 100. */
  readonly pollMs?: number;
  /** The names of the risks that you acknowledge. */
  readonly accept?: readonly string[];
}

/**
 * Describes the run that takes a node out of service for maintenance. A drain has no configuration document,
 * so its settings are built here. `timeouts.gate` limits each wait for health checks, `soak` is how long the
 * node must stay healthy after it rejoins, and `probe` controls the test writes that detect data loss.
 */
export function drainRun({
  cluster,
  node,
  withinMs = 30_000,
  pollMs = 100,
  accept,
}: StartDrainInput): RunStart {
  const drain = NodeDrainSpec.parse({
    name: `drain of ${node}`,
    cluster: cluster.name,
    node,
    accept,
    poll: `${pollMs}ms`,
    timeouts: { drain: `${withinMs}ms`, gate: `${withinMs}ms` },
    soak: '0ms',
    onFailure: 'rollback',
    probe: { enabled: false },
  });
  return runStartOf({ cluster, drain });
}

/**
 * Starts a run on behalf of a client, which does not know whether the search attributes are registered.
 *
 * @throws `RUN_ALREADY_RUNNING`, or `NO_WORKER` if the attributes are missing and no worker is available.
 */
export async function submitRun(session: Session, run: RunStart): Promise<RunKey> {
  const cluster = run.cluster.name;
  const workflowId = workflowIdOf(cluster);
  const runId = await startRun(session, run)
    .catch(async (error: unknown) => {
      if (!lacksSearchAttribute(error)) throw error;
      // Workers register the attributes at startup. If a worker is running, it was unable to register them,
      // so start the run without them. `missing` makes `startRun` store their values in the memo instead.
      await requireWorker(session);
      return startRun({ ...session, missing: Object.values(searchAttributes) }, run);
    })
    .catch(rethrowFor(workflowId));
  // `startRun` returns undefined if a workflow with this ID is already open.
  if (runId !== undefined) return { cluster, workflowId, runId };
  throw new RollgateError(
    'RUN_ALREADY_RUNNING',
    `cluster ${cluster} already has a run in progress (${workflowId})`,
    `Wait for the run to finish with "rollgate watch ${cluster}", or stop it with "rollgate abort ${cluster}".`,
  );
}
