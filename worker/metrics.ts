import type { Client, WorkflowExecutionInfo } from '@temporalio/client';
import type { MetricGauge, MetricMeter } from '@temporalio/common';
import type { Logger } from 'pino';
import { launchMemoOf, nameInWorkflowId } from '../core/api/launch.js';
import { messageOf, waitingPhases, workflowIdOf } from '../core/index.js';
import { type TrainStatus, trainWorkflowType } from '../core/train/state.js';
import { attributeOf, kindsOfRuns } from '../adapters/temporal/runs.js';
import { sleepUnlessAborted } from '../adapters/util/poll.js';

const updateIntervalMs = 15_000;
const outcomeRetentionMs = 24 * 3_600_000;

/** Many Prometheus servers add their own `cluster` label, which would replace a label of that name. */
const clusterLabel = 'rollgate_cluster';

/**
 * Every status has a series even when its count is zero, so that an alert can detect the change from 0 to 1.
 */
const statuses = ['running', 'waiting', 'waiting-for-person', 'paused', 'halted'] satisfies (
  TrainStatus | 'waiting-for-person'
)[];

/** Maps the name of each cluster or release train to its phase, outcome or status. */
type States = ReadonlyMap<string, string>;

/**
 * Updates the Prometheus gauges of runs and release trains until the signal is aborted. The values come from
 * Temporal, because a worker's local state becomes stale when another worker takes over a run.
 */
export async function publishMetrics(
  client: Client,
  taskQueue: string,
  meter: MetricMeter,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  const gauge = (name: string, description: string) => meter.createGauge(name, 'int', undefined, description);
  const runs = gauge('rollgate_runs', 'Number of runs in progress, by phase');
  const trains = gauge('rollgate_trains', 'Number of release trains in progress, by status');
  const setPhases = stateSetter(
    gauge('rollgate_run_phase', 'Whether the run of a cluster is in this phase'),
    clusterLabel,
    'phase',
  );
  const setOutcomes = stateSetter(
    gauge(
      'rollgate_run_outcome',
      'Whether the latest run of a cluster finished with this outcome in the last 24 hours',
    ),
    clusterLabel,
    'outcome',
  );
  const setStatuses = stateSetter(
    gauge('rollgate_train_status', 'Whether a release train has this status'),
    'train',
    'status',
  );
  const updatedAt = gauge(
    'rollgate_counted_timestamp_seconds',
    'Unix time at which the run and release train counts were last read from Temporal',
  );
  while (!signal.aborted) {
    try {
      const { phases, outcomes, trainStatuses } = statesOf(await listExecutions(client, taskQueue));
      for (const phase of [...waitingPhases, 'working', 'unknown']) runs.set(count(phases, phase), { phase });
      for (const status of statuses) trains.set(count(trainStatuses, status), { status });
      setPhases(phases);
      setOutcomes(outcomes);
      setStatuses(trainStatuses);
      updatedAt.set(Math.floor(Date.now() / 1000));
    } catch (error) {
      logger.warn({ reason: messageOf(error) }, 'could not update the run and train metrics');
    }
    await sleepUnlessAborted(updateIntervalMs, signal);
  }
}

const count = (states: States, state: string): number =>
  [...states.values()].filter((s) => s === state).length;

/** Previous states are set to 0, because the SDK cannot delete a series. */
function stateSetter(gauge: MetricGauge, nameKey: string, stateKey: string): (states: States) => void {
  let previous: States = new Map();
  return (states) => {
    for (const [name, state] of states) gauge.set(1, { [nameKey]: name, [stateKey]: state });
    for (const [name, state] of previous)
      if (states.get(name) !== state) gauge.set(0, { [nameKey]: name, [stateKey]: state });
    previous = states;
  };
}

/**
 * Lists open and recently closed runs and trains, most relevant last. Do not add workflow queries here: Temporal
 * Cloud bills each one.
 */
async function listExecutions(client: Client, taskQueue: string): Promise<WorkflowExecutionInfo[]> {
  const types = [...kindsOfRuns.keys(), trainWorkflowType].map((type) => `'${type}'`);
  const since = new Date(Date.now() - outcomeRetentionMs).toISOString();
  const query = [
    // Workflows on other task queues may use a different payload codec.
    `TaskQueue = ${JSON.stringify(taskQueue)}`,
    `WorkflowType IN (${types.join(', ')})`,
    `(ExecutionStatus = 'Running' OR CloseTime > '${since}')`,
  ].join(' AND ');
  const executions: WorkflowExecutionInfo[] = [];
  for await (const info of client.workflow.list({ query }))
    if (!launchMemoOf(info).launcher) executions.push(info);
  // A rejected second run must not hide the run that is still open.
  const rank = ({ status }: WorkflowExecutionInfo): number => (status.name === 'RUNNING' ? 1 : 0);
  return executions.sort((a, b) => rank(a) - rank(b) || a.startTime.getTime() - b.startTime.getTime());
}

/** Derives the state of each cluster and train from its last execution in the list. */
function statesOf(executions: readonly WorkflowExecutionInfo[]) {
  const runs = new Map<string, WorkflowExecutionInfo>();
  const trains = new Map<string, WorkflowExecutionInfo>();
  for (const info of executions) {
    const name = nameInWorkflowId(info.workflowId);
    if (info.type === trainWorkflowType) trains.set(name, info);
    else if (info.workflowId.startsWith(workflowIdOf(''))) runs.set(name, info);
  }
  const phases = new Map<string, string>();
  const outcomes = new Map<string, string>();
  const trainStatuses = new Map<string, string>();
  for (const [name, info] of runs) {
    if (isInProgress(info)) phases.set(name, phaseLabel(attributeOf(info, 'phase')));
    else outcomes.set(name, outcomeLabel(info));
  }
  for (const [name, info] of trains) if (isInProgress(info)) trainStatuses.set(name, statusLabel(info.memo));
  return { phases, outcomes, trainStatuses };
}

/** After continue-as-new, the next execution can be listed late. A gap in the series would reset its alert. */
const isInProgress = ({ status }: WorkflowExecutionInfo): boolean =>
  status.name === 'RUNNING' || status.name === 'CONTINUED_AS_NEW';

/** Temporal also reports aborted and rolled-back runs as failed, so only the phase distinguishes them. */
function outcomeLabel(run: WorkflowExecutionInfo): string {
  if (run.status.name === 'COMPLETED') return 'completed';
  if (run.status.name === 'TERMINATED') return 'terminated';
  const phase = attributeOf(run, 'phase');
  return phase === 'aborted' || phase === 'rolled-back' ? phase : 'failed';
}

/** The phase is unknown if the run has no search attributes. */
const phaseLabel = (phase: string | undefined): string =>
  phase === undefined ? 'unknown' : (waitingPhases.find((waiting) => waiting === phase) ?? 'working');

function statusLabel(memo: Record<string, unknown> | undefined): string {
  const status = statuses.find((known) => known === memo?.['status']) ?? 'running';
  return memo?.['needsPerson'] === true && ['running', 'waiting'].includes(status)
    ? 'waiting-for-person'
    : status;
}
