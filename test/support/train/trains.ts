import { setTimeout as delay } from 'node:timers/promises';
import {
  type Client,
  isGrpcDeadlineError,
  WorkflowFailedError,
  type WorkflowHandle,
} from '@temporalio/client';
import { ApplicationFailure } from '@temporalio/common';
import type proto from '@temporalio/proto';
import { type ClusterSpec, type RunState, statusQuery, workflowIdOf } from '../../../core/index.js';
import type { TrainControl, TrainControlInput } from '../../../core/train/controls.js';
import { ReleaseTrainSpec } from '../../../core/train/spec.js';
import {
  storedProgress,
  type Train,
  type TrainAction,
  trainIdOf,
  trainWorkflowType,
} from '../../../core/train/state.js';
import { packTrain } from '../../../temporal/train-payload.js';

export type History = proto.temporal.api.history.v1.IHistory;
type Fields = Readonly<Record<string, unknown>>;

/** Only what hangs takes as long, however busy the machine is. */
const patienceMs = 240_000;

/** Ask until it holds. */
export async function eventually<T>(ask: () => T | Promise<T>, holds: (seen: T) => boolean): Promise<T> {
  const deadline = Date.now() + patienceMs;
  for (let pauseMs = 50; ; pauseMs = Math.min(pauseMs * 2, 600)) {
    const seen = await ask();
    if (holds(seen)) return seen;
    if (Date.now() > deadline)
      throw new Error(`never: ${holds.toString()}; ${JSON.stringify(seen).slice(-4000)}`);
    await delay(pauseMs);
  }
}

/** On a busy machine a worker may answer later than Temporal waits. */
export async function statusOf<State>(handle: WorkflowHandle, triesLeft = 5): Promise<State> {
  try {
    return await handle.query<State>(statusQuery);
  } catch (error) {
    if (triesLeft === 0 || !isGrpcDeadlineError(error)) throw error;
    return statusOf(handle, triesLeft - 1);
  }
}

/** Nothing waits for these in a run that goes well, so that a busy machine makes it slow and nothing else. */
export const patientRuns = {
  soak: '0ms',
  poll: '10ms',
  maxObservationAge: '1m',
  timeouts: { gate: '1m', drain: '1m', rejoin: '1m', start: '1m', switchover: '1m' },
};

export const trainSpec = (name: string, { upgrade, ...fields }: Fields = {}): ReleaseTrainSpec =>
  ReleaseTrainSpec.parse({
    name,
    to: '1.1',
    waves: [{ clusters: 'others' }],
    lookEvery: '500ms',
    upgrade: { ...patientRuns, ...(upgrade as Fields | undefined) },
    ...fields,
  });

export interface TestTrain {
  readonly name: string;
  readonly handle: WorkflowHandle;
  status(): Promise<Train>;
  until(holds: (train: Train) => boolean): Promise<Train>;
  control(action: TrainControl, input?: TrainControlInput): Promise<unknown>;
  /** With the fields that it was started with, but for these. */
  update(fields: Fields, clusters?: readonly ClusterSpec[]): Promise<unknown>;
  /** However it has ended by itself. */
  result(): Promise<Train>;
  /** One for each time that it has continued as new, and the last. */
  histories(): Promise<History[]>;
}

/** The workflow alone, with none of the checks of rollgate's client. */
export async function startTrain(
  { client, taskQueue }: { readonly client: Client; readonly taskQueue: string },
  name: string,
  clusters: readonly ClusterSpec[],
  fields: Fields = {},
): Promise<TestTrain> {
  const handle = await client.workflow.start(trainWorkflowType, {
    workflowId: trainIdOf(name),
    taskQueue,
    workflowIdConflictPolicy: 'FAIL',
    args: [packTrain(trainSpec(name, fields), clusters)],
  });
  const status = (): Promise<Train> => statusOf<Train>(handle);
  const control: TestTrain['control'] = (action, input = {}) =>
    handle.executeUpdate(action, { args: [{ by: 'ada', ...input }] });
  return {
    name,
    handle,
    status,
    control,
    until: (holds) => eventually(status, holds),
    update: (others, now = clusters) =>
      control('update', { documents: packTrain(trainSpec(name, { ...fields, ...others }), now) }),
    result: () =>
      (handle.result() as Promise<Train>).catch((error: unknown) => {
        const cause = error instanceof WorkflowFailedError ? error.cause : undefined;
        if (cause instanceof ApplicationFailure && cause.details?.[0]) return cause.details[0] as Train;
        throw error;
      }),
    async histories() {
      const all: History[] = [];
      for (let runId: string | null | undefined = handle.firstExecutionRunId; runId;) {
        const history: History = await historyOf(client, handle.workflowId, runId);
        all.push(history);
        runId = history.events?.at(-1)?.workflowExecutionContinuedAsNewEventAttributes?.newExecutionRunId;
      }
      return all;
    },
  };
}

/** In small pages: those of `fetchHistory` may have more than the 4 MiB that a client takes. */
async function historyOf(client: Client, workflowId: string, runId: string): Promise<History> {
  const ask = { namespace: client.options.namespace, execution: { workflowId, runId }, maximumPageSize: 16 };
  const events: NonNullable<History['events']> = [];
  let nextPageToken: Uint8Array | undefined;
  do {
    const page = await client.workflowService.getWorkflowExecutionHistory({ ...ask, nextPageToken });
    events.push(...(page.history?.events ?? []));
    ({ nextPageToken } = page);
  } while (nextPageToken.length > 0);
  return { events };
}

export const statusesOf = (train: Train): string[] =>
  train.fleet.clusters.map(({ name }) => storedProgress(train, name).status);

export const runOf = (client: Client, { name }: { readonly name: string }): WorkflowHandle =>
  client.workflow.getHandle(workflowIdOf(name));

export const untilRun = (run: WorkflowHandle, holds: (state: RunState) => boolean): Promise<RunState> =>
  eventually(() => statusOf<RunState>(run), holds);

/** Every run that a cluster has had, the first one first, once none is in progress and Temporal's list has the last. */
export async function endedRuns(client: Client, cluster: { readonly name: string }) {
  const last = await runOf(client, cluster).describe();
  const list = async () => {
    const runs = [];
    for await (const run of client.workflow.list({ query: `WorkflowId = '${last.workflowId}'` }))
      runs.push(run);
    return runs.sort((a, b) => a.startTime.getTime() - b.startTime.getTime());
  };
  return eventually(list, (runs) => runs.at(-1)?.runId === last.runId && runs.every((run) => run.closeTime));
}

/** The bytes of every payload in it. */
export function payloadsIn(value: unknown): Buffer[] {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return [];
  if ('data' in value && value.data instanceof Uint8Array) return [Buffer.from(value.data)];
  return Object.values(value).flatMap(payloadsIn);
}

/** The scheduled actions, as `<kind> <cluster>`. */
export const actionsIn = (histories: readonly History[]): string[] =>
  histories
    .flatMap((history) => history.events ?? [])
    .filter((event) => event.activityTaskScheduledEventAttributes?.activityType?.name === 'actForTrain')
    .map((event) => {
      const [input] = payloadsIn(event.activityTaskScheduledEventAttributes?.input);
      const { action } = JSON.parse(String(input)) as { action: TrainAction };
      return action.kind === 'notify' ? action.kind : `${action.kind} ${action.cluster}`;
    });
