import type { QueryDefinition, SignalDefinition, UpdateDefinition } from '@temporalio/common';
import type { Workflows } from '../core/api/requests.js';
import type { RunSummary, TrainSummary } from '../core/api/summary.js';
import { publicTrainControls, publicWorkflows } from '../core/api/workflow-types.js';
import { controlActions, type ControlInput, type ControlReply } from '../core/run/control.js';
import type { TrainControlInput } from '../core/train/controls.js';

/*
 * The entry point of `rollgate/workflow`. It must not import any package at run time. In particular, importing the
 * Temporal SDK would put a second copy into the workflow bundle of an application that uses another SDK version.
 */

export type { Documents, RequestOptions, WorkflowInput, Workflows } from '../core/api/requests.js';
export type { RunSummary, TrainSummary };

const byName = <Name extends string, T>(names: readonly Name[], create: (name: Name) => T) =>
  Object.fromEntries(names.map((name) => [name, create(name)])) as Readonly<Record<Name, T>>;

/** The Temporal SDK reads only the name of a workflow function that it is asked to start. */
function workflowReference(name: string): () => never {
  const reference = (): never => {
    throw new TypeError(`workflows.${name} cannot be called directly; pass it to executeChild or startChild`);
  };
  return Object.defineProperty(reference, 'name', { value: name });
}

/**
 * Typed references to rollgate's workflows. Pass one to `executeChild`, `startChild`, a Temporal client or a Schedule,
 * together with the task queue of the rollgate workers.
 *
 * @example
 * ```ts
 * const summary = await executeChild(workflows.rollingUpgrade, {
 *   taskQueue: 'rollgate',
 *   args: [{ cluster: 'orders', to: '17.10' }],
 * });
 * ```
 */
export const workflows: Workflows = byName(
  Object.keys(publicWorkflows) as (keyof Workflows)[],
  workflowReference,
);

/**
 * Waits for a run or release train and returns its summary for every outcome. Without this function, any outcome other
 * than `completed` throws.
 *
 * @example
 * ```ts
 * const { outcome, failure } = await summaryOf(child.result());
 * ```
 *
 * @throws The original error if it contains no summary, for example because the input was invalid.
 */
export async function summaryOf<S extends RunSummary | TrainSummary>(result: Promise<S>): Promise<S> {
  try {
    return await result;
  } catch (error) {
    for (let failure = error as Failure | undefined; failure; failure = failure.cause) {
      const detail = failure.details?.[0];
      if (detail?.kind === 'RunSummary' || detail?.kind === 'TrainSummary') return detail as S;
    }
    throw error;
  }
}

interface Failure {
  readonly cause?: Failure;
  readonly details?: readonly ({ readonly kind?: unknown } | null)[] | null;
}

const defineSignals = <Name extends string, Input>(names: readonly Name[]) =>
  byName(names, (name: string) => ({ type: 'signal', name }) as SignalDefinition<[Input]>);

const defineUpdates = <Name extends string, Input>(names: readonly Name[]) =>
  byName(names, (name: string) => ({ type: 'update', name }) as UpdateDefinition<ControlReply, [Input]>);

type RunControl = (typeof controlActions)[number];
type TrainControl = (typeof publicTrainControls)[number];
type TrainRequest = Omit<TrainControlInput, 'documents'>;

/**
 * The signals of a run: `pause`, `resume`, `approve`, `reject`, `retry`, `skip`, `rollback`, `abort`, `rejoin`,
 * `proceed` and `reschedule`. Each takes a {@link ControlInput}.
 *
 * @example
 * ```ts
 * await child.signal(signals.pause, { by: 'release', reason: 'error budget exhausted' });
 * ```
 */
export const signals = defineSignals<RunControl, ControlInput>(controlActions);

/** The same controls as {@link signals}, as updates. An update fails with `CONTROL_REFUSED` if the run rejects it. */
export const updates = defineUpdates<RunControl, ControlInput>(controlActions);

/** The queries of a run. `summary` returns a {@link RunSummary}, or null until the run has started. */
export const queries = { summary: { type: 'query', name: 'summary' } as QueryDefinition<RunSummary | null> };

/** The signals of a release train: `pause`, `resume`, `approve`, `skip`, `retry` and `abort`. */
export const trainSignals = defineSignals<TrainControl, TrainRequest>(publicTrainControls);

/** The same controls as {@link trainSignals}, as updates. */
export const trainUpdates = defineUpdates<TrainControl, TrainRequest>(publicTrainControls);

/** The queries of a release train. `summary` returns a {@link TrainSummary}, or null until the train has started. */
export const trainQueries = {
  summary: { type: 'query', name: 'summary' } as QueryDefinition<TrainSummary | null>,
};
