import { WorkflowExecutionAlreadyStartedError, type WorkflowStartOptions } from '@temporalio/client';
import { TypedSearchAttributes } from '@temporalio/common';
import {
  type ClusterSpec,
  type FormationRunSpec,
  type InputOfEvery,
  type MigrationRunSpec,
  NodeDrainSpec,
  type NodeId,
  type PipelineInput,
  type PipelineSpec,
  RollgateError,
  type RunSpec,
  type RunState,
  type StageSpec,
  type SwitchRunSpec,
  type UpgradeRunSpec,
  withoutSearchAttributes,
  workflowIdOf,
  workflowTypes,
} from '../core/index.js';
import { kindOfSpec } from '../core/kinds/registry.js';
import type { GrowthRunSpec, StorageRunSpec } from '../core/run/specs.js';
import { attributeKeys } from './run-list.js';
import { requireWorker, type Session } from './session.js';
import { asRollgateError, lacksSearchAttribute } from './temporal-errors.js';

interface Expecting {
  /** The hash of the plan that you reviewed. If the plan has changed, the run stops without making changes. */
  readonly expectPlan?: string;
}

/** The input for a rolling upgrade. Use {@link checkTarget} to build it from configuration files. */
export interface StartInput extends UpgradeRunSpec, Expecting {}

/** The input for a cluster formation, including the stages to run. */
export interface StartFormationInput extends FormationRunSpec, Expecting {
  /**
   * Whether to restore the standalone node instead of continuing. This is possible only until the new
   * cluster replaces the standalone node.
   */
  readonly rollback?: boolean;
}

/** The input for a pipeline. Use {@link checkPipeline} to build it from configuration files. */
export interface StartPipelineInput extends Expecting {
  /** The cluster on which the first stage runs. */
  readonly cluster: ClusterSpec;
  /** The parsed Pipeline document. */
  readonly pipeline: PipelineSpec;
  /** The parsed documents for the pipeline stages, in execution order. */
  readonly stages: readonly StageSpec[];
}

export function pipelineRun({ cluster, pipeline, stages, expectPlan }: StartPipelineInput): RunStart {
  const aims = stages.map((stage) => kindOfSpec(stage).start(stage).target);
  const goals = aims.join(', then ');
  return {
    type: workflowTypes.pipeline,
    cluster,
    target: aims.at(-1) ?? '',
    summary: `${cluster.name}: ${cluster.system} to ${goals}`,
    memo: { pipeline: pipeline.name, stages: pipeline.stages, to: goals },
    input: { cluster, pipeline, stages, expectPlan } satisfies PipelineInput,
  };
}

/** The start of a run, as its kind announces it. */
export function announced(input: RunSpec & InputOfEvery & { readonly rollback?: boolean }): RunStart {
  const { cluster } = input;
  const { workflow: type, start } = kindOfSpec(input);
  const { target, aim, memo } = start(input, input.rollback);
  return { type, cluster, target, summary: `${cluster.name}: ${cluster.system} ${aim}`, memo, input };
}

/** The input for adding or rebuilding nodes. Use {@link checkGrowth} to build it from configuration files. */
export interface StartGrowthInput extends GrowthRunSpec, Expecting {}

/** The input for a storage change. Use {@link checkStorageChange} to build it from configuration files. */
export interface StartStorageChangeInput extends StorageRunSpec, Expecting {}

/** The input for a version switch. Use {@link checkSwitch} to build it from configuration files. */
export interface StartSwitchInput extends SwitchRunSpec, Expecting {}

/**
 * The input for a major upgrade, in which `cluster` is the source and `destination` is the target. Use
 * {@link checkMigration} to build it from configuration files.
 */
export interface StartMigrationInput extends MigrationRunSpec, Expecting {}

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
  return announced({ cluster, drain });
}

/** The workflow of one run, and how it is shown. */
export interface RunStart {
  readonly type: string;
  readonly cluster: ClusterSpec;
  /** Where it is going, in a few words; a search attribute. */
  readonly target: string;
  readonly summary: string;
  readonly memo: Readonly<Record<string, unknown>>;
  readonly input: InputOfEvery | PipelineInput;
}

/**
 * @returns the id of the run: that of the first execution
 * @throws RollgateError `RUN_ALREADY_RUNNING`; `NO_WORKER` when the namespace has never had a worker of rollgate
 */
export async function startRun(session: Session, run: RunStart): Promise<string> {
  const { cluster, target } = run;
  const workflowId = workflowIdOf(cluster.name);
  const start = async (
    shown: Pick<WorkflowStartOptions, 'memo' | 'typedSearchAttributes'>,
  ): Promise<string> => {
    const handle = await session.client.workflow.start<(input: unknown) => Promise<RunState>>(run.type, {
      workflowId,
      taskQueue: session.taskQueue,
      workflowIdConflictPolicy: 'FAIL',
      workflowIdReusePolicy: 'ALLOW_DUPLICATE',
      staticSummary: run.summary,
      ...shown,
      args: [run.input],
    });
    return handle.firstExecutionRunId;
  };
  try {
    return await start({
      memo: run.memo,
      typedSearchAttributes: new TypedSearchAttributes([
        { key: attributeKeys.cluster, value: cluster.name },
        { key: attributeKeys.system, value: cluster.system },
        { key: attributeKeys.target, value: target },
        { key: attributeKeys.phase, value: 'planning' },
      ]),
    }).catch(async (error: unknown) => {
      if (!lacksSearchAttribute(error)) throw error;
      // It adds them at its start, where it may: one that is there could not.
      await requireWorker(session);
      const said = { system: cluster.system, target };
      return start({ memo: { ...run.memo, [withoutSearchAttributes]: said } });
    });
  } catch (error) {
    if (error instanceof WorkflowExecutionAlreadyStartedError) {
      throw new RollgateError(
        'RUN_ALREADY_RUNNING',
        `cluster ${cluster.name} already has a run in progress (${workflowId})`,
        `Wait for the run to finish with "rollgate watch ${cluster.name}", or stop it with "rollgate abort ${cluster.name}".`,
        { cause: error },
      );
    }
    throw asRollgateError(error, workflowId);
  }
}
