import { type Client, WorkflowExecutionAlreadyStartedError, type WorkflowOptions } from '@temporalio/client';
import { defineSearchAttributeKey, type TypedSearchAttributes } from '@temporalio/common';
import type { ClusterSpec, CommonInput, PipelineInput, RunSpec, RunState } from '../core/index.js';
import { searchAttributes, withoutSearchAttributes, workflowIdOf, workflowTypes } from '../core/index.js';
import { kindOfSpec, runKinds } from '../core/kinds/registry.js';
import { type RunMark, trainAttribute } from '../core/train/state.js';

/*
 * Starts runs for both the client and release trains. The workflow ID is derived from the cluster name, so
 * Temporal allows only one active run per cluster.
 */

/** Maps the workflow type of each run to its kind. Standalone plans and inspections are not runs. */
export const kindsOfRuns: ReadonlyMap<string, RunState['kind'] | 'Pipeline'> = new Map([
  ...(Object.keys(runKinds) as RunState['kind'][]).map((kind) => [runKinds[kind].workflow, kind] as const),
  [workflowTypes.pipeline, 'Pipeline'] as const,
]);

const keyword = (name: string) => defineSearchAttributeKey(name, 'KEYWORD');

/** Reads a search attribute of a run. Returns undefined if the run was started without search attributes. */
export const attributeOf = (
  run: { readonly typedSearchAttributes: TypedSearchAttributes },
  name: keyof typeof searchAttributes,
): string | undefined => run.typedSearchAttributes.get(keyword(searchAttributes[name]));

/** The workflow type and input of a run, and the metadata that Temporal displays for it. */
export interface RunStart {
  readonly type: string;
  readonly cluster: ClusterSpec;
  /** The target version or a short description of the goal. */
  readonly target: string;
  readonly summary: string;
  readonly memo: Readonly<Record<string, unknown>>;
  readonly input: CommonInput | PipelineInput;
}

export function runStartOf(input: RunSpec & CommonInput & { readonly rollback?: boolean }): RunStart {
  const { cluster } = input;
  const { workflow: type, start } = kindOfSpec(input);
  const { target, aim, memo } = start(input, input.rollback);
  return { type, cluster, target, summary: `${cluster.name}: ${cluster.system} ${aim}`, memo, input };
}

export interface StartContext {
  readonly client: Client;
  readonly taskQueue: string;
  /** The search attributes that are not registered in the namespace. Temporal rejects a start that uses one. */
  readonly missing?: readonly string[];
}

/**
 * Starts a run and returns its ID, or undefined if the cluster already has a run in progress. If the search attributes
 * of runs are not registered, the memo holds the values that `rollgate list` needs.
 *
 * @param mark - Identifies the release train that starts the run, if any.
 */
export function startRun(context: StartContext, run: RunStart, mark?: RunMark): Promise<string | undefined> {
  const { missing = [] } = context;
  const { cluster, target } = run;
  const isSearchable = missing.every((name) => name === trainAttribute);
  const attributes = [
    { key: keyword(searchAttributes.cluster), value: cluster.name },
    { key: keyword(searchAttributes.system), value: cluster.system },
    { key: keyword(searchAttributes.target), value: target },
    { key: keyword(searchAttributes.phase), value: 'planning' },
    ...(mark && !missing.includes(trainAttribute)
      ? [{ key: keyword(trainAttribute), value: mark.train }]
      : []),
  ];
  return startUnlessRunning(context, run.type, run.input, {
    workflowId: workflowIdOf(cluster.name),
    staticSummary: mark ? `${run.summary} (release train ${mark.train})` : run.summary,
    memo: {
      ...run.memo,
      ...(mark && { train: mark }),
      ...(!isSearchable && { [withoutSearchAttributes]: { system: cluster.system, target } }),
    },
    typedSearchAttributes: isSearchable ? attributes : undefined,
  });
}

/** Starts a workflow and returns its run ID, or undefined if a workflow with the same ID is open. */
export async function startUnlessRunning(
  { client, taskQueue }: StartContext,
  type: string,
  input: unknown,
  options: Omit<WorkflowOptions, 'taskQueue'>,
): Promise<string | undefined> {
  try {
    const handle = await client.workflow.start(type, {
      ...options,
      taskQueue,
      args: [input],
      workflowIdConflictPolicy: 'FAIL',
      workflowIdReusePolicy: 'ALLOW_DUPLICATE',
    });
    return handle.firstExecutionRunId;
  } catch (error) {
    if (error instanceof WorkflowExecutionAlreadyStartedError) return undefined;
    throw error;
  }
}
