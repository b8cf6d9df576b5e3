import {
  type Client,
  type WorkflowExecutionDescription,
  type WorkflowExecutionInfo,
  WorkflowNotFoundError,
  WorkflowUpdateFailedError,
} from '@temporalio/client';
import type { RunState } from '../../core/index.js';
import { currentFailure, phaseOf, waitingPhases, awaitedApproval, awaitedWindow } from '../../core/index.js';
import { workflowIdOf } from '../../core/index.js';
import type { TrainRuns } from '../../core/ports/train.js';
import { isRunEndingRejection } from '../../core/run/control.js';
import type { RunMark, RunWait, RunObservation } from '../../core/train/state.js';
import {
  describeIfExists,
  firstRunIdOf,
  isOpen,
  readState,
  sendUpdate,
} from '../../adapters/temporal/executions.js';
import { attributeOf, runStartOf, type StartContext, startRun } from '../../adapters/temporal/runs.js';
import { poll } from '../../adapters/util/poll.js';
import { writeTotals } from '../../core/run/ledger.js';
import { isPausedBy } from '../../core/run/pauses.js';

/*
 * All runs of a cluster share one workflow ID. If the response to a start request is lost, the train knows
 * only the time of that request (`since`), and must find the run to avoid starting it twice.
 */

const requestTimeoutMs = 15_000;
/** The tolerated clock difference between a worker and the Temporal server. */
const maxClockSkewMs = 300_000;
/** The time to wait for Temporal's workflow list, which can lag by several seconds. */
const listLagMs = 10_000;

const markOf = ({ memo }: Pick<WorkflowExecutionInfo, 'memo'>): Partial<RunMark> => memo?.['train'] ?? {};
const isMarked = (run: Pick<WorkflowExecutionInfo, 'memo'>, { trainId, attempt }: RunMark): boolean =>
  markOf(run).trainId === trainId && markOf(run).attempt === attempt;

/**
 * The train recognizes a run by a mark in its memo, and also adopts an open run of an earlier train with the
 * same name and target version.
 *
 * Runs are read by ID, which always gives their current status. The workflow list is needed only if the run
 * ID was never recorded and a later run has reused the workflow ID.
 */
export function createTrainRuns(
  temporal: StartContext & { readonly connection: Client['connection'] },
): TrainRuns {
  const { client, connection } = temporal;
  const waits: WaitCache = new Map();
  const withTimeout = <T>(call: () => Promise<T>): Promise<T> =>
    connection.withDeadline(Date.now() + requestTimeoutMs, call);
  const describe = (cluster: string, runId?: string): Promise<WorkflowExecutionDescription | undefined> =>
    describeIfExists(client.workflow.getHandle(workflowIdOf(cluster), runId));
  /**
   * Searches the workflow list for the marked run. Its absence is conclusive once the list includes the
   * latest run.
   */
  const findMarkedRun = async (latest: WorkflowExecutionDescription, mark: RunMark, from: number) => {
    const query = `WorkflowId = '${latest.workflowId}' AND StartTime >= '${new Date(from).toISOString()}'`;
    const search = async (): Promise<{ isConclusive: boolean; runId?: string }> => {
      let isConclusive = false;
      for await (const run of client.workflow.list({ query })) {
        if (isMarked(run, mark)) return { isConclusive: true, runId: run.runId };
        isConclusive ||= run.runId === latest.runId;
      }
      return { isConclusive };
    };
    const outcome = await poll(search, (result) => result.isConclusive, {
      pollMs: 250,
      timeoutMs: listLagMs,
    });
    if (outcome.isConclusive) return outcome.runId;
    throw new Error(
      `Temporal's workflow list is out of date: it does not include the latest run of ${latest.workflowId} and may also be missing earlier runs`,
    );
  };
  return {
    look: ({ cluster, runId, since }, mark) =>
      withTimeout(async (): Promise<RunObservation> => {
        const latest = await describe(cluster);
        const noTrainRun = { kind: latest && isOpen(latest) ? 'busy' : 'none' } as const;
        if (runId !== undefined) {
          const known = latest && firstRunIdOf(latest) === runId ? latest : await describe(cluster, runId);
          return known ? observeRun(client, waits, known) : noTrainRun;
        }
        if (!latest) return noTrainRun;
        const isAdoptable =
          isOpen(latest) && markOf(latest).train === mark.train && markOf(latest).to === mark.to;
        if (isAdoptable || isMarked(latest, mark)) return observeRun(client, waits, latest);
        // The latest run can hide the train's run only if it started after the train requested that run.
        const from = since === undefined ? Infinity : Date.parse(since) - maxClockSkewMs;
        if (latest.startTime.getTime() <= from) return noTrainRun;
        const markedId = await findMarkedRun(latest, mark, from);
        const marked = markedId === undefined ? undefined : await describe(cluster, markedId);
        return marked ? observeRun(client, waits, marked) : noTrainRun;
      }),

    // The deadline prevents a late start by a worker that was suspended after it checked the time.
    start: (input, mark, notAfter) =>
      connection.withDeadline(Math.min(notAfter, Date.now() + requestTimeoutMs), () =>
        startRun(temporal, runStartOf(input), mark),
      ),

    async steer(cluster, runId, action, input) {
      const key = { workflowId: workflowIdOf(cluster), runId };
      try {
        const { accepted, effect } = await withTimeout(() => sendUpdate(client, key, action, input));
        // The run rejects an outdated fencing token. Throwing is harmless for a superseded attempt, whose
        // result is ignored. If Temporal's clock was set back instead, the retry has a newer token.
        if (!accepted)
          throw new Error(`the run on cluster ${cluster} did not accept the "${action}" request: ${effect}`);
      } catch (error) {
        // The run has already ended, so the request is no longer needed.
        if (error instanceof WorkflowNotFoundError) return;
        // A finishing run rejects all requests. Any other rejection comes from a worker that does not support
        // the request, so a retry may succeed on another worker.
        if (error instanceof WorkflowUpdateFailedError && error.cause && isRunEndingRejection(error.cause))
          return;
        throw error;
      }
    },
  };
}

/** The outcome `cut-off` means that the workflow closed without a final state. */
async function observeRun(
  client: Client,
  cache: WaitCache,
  run: WorkflowExecutionDescription,
): Promise<RunObservation> {
  const runId = firstRunIdOf(run);
  const startedAt = run.startTime.toISOString();
  if (isOpen(run)) {
    // Check the search attribute first, because a query makes a worker load the run's history.
    const phase = attributeOf(run, 'phase');
    const mayWait = phase === undefined || waitingPhases.some((waiting) => waiting === phase);
    return { kind: 'open', runId, startedAt, ...(mayWait && (await readWait(client, cache, run))) };
  }
  cache.delete(run.workflowId);
  const state = await readState<RunState>(client, run);
  if (state?.status.kind !== 'ended') {
    const reason = `the workflow ended abnormally (Temporal status: ${run.status.name.toLowerCase()}) and may have left a node stopped`;
    const endedAt = (run.closeTime ?? new Date()).toISOString();
    return { kind: 'ended', runId, startedAt, endedAt, outcome: 'cut-off', why: reason };
  }
  const { status, writes, plan } = state;
  return {
    kind: 'ended',
    runId,
    startedAt: state.run.startedAt,
    endedAt: status.at,
    outcome: status.outcome,
    plan: plan?.kind,
    why: (status.failure ?? state.cause)?.message,
    ...(writes && writeTotals(writes)),
  };
}

type Wait = Pick<Extract<RunObservation, { kind: 'open' }>, 'waits' | 'held'>;

/** The last wait of each open run by workflow ID, and the position in its history at which it was read. */
type WaitCache = Map<string, { readonly position: string; readonly wait: Wait | undefined }>;

/** Queries a run only if its history has grown, because Temporal Cloud bills each query. */
async function readWait(
  client: Client,
  cache: WaitCache,
  run: WorkflowExecutionDescription,
): Promise<Wait | undefined> {
  const position = `${run.runId}/${run.historyLength}`;
  const cached = cache.get(run.workflowId);
  if (cached?.position === position) return cached.wait;
  const state = await readState<RunState>(client, run);
  const wait = state && waitOf(state);
  cache.set(run.workflowId, { position, wait });
  return wait;
}

function waitOf(state: RunState): Wait | undefined {
  const { finalizationHold: hold, status } = state;
  if (hold && status.kind === 'paused' && isPausedBy(state, hold.owner))
    return {
      waits: { phase: 'paused', why: 'cut over; the old data is kept until finalization' },
      held: hold.writes ?? {},
    };
  const waits = describeWait(state);
  return waits && { waits };
}

function describeWait(state: RunState): RunWait | undefined {
  const phase = phaseOf(state);
  if (!waitingPhases.includes(phase)) return undefined;
  const approval = awaitedApproval(state);
  if (approval) return { phase, why: `the run is waiting for approval: ${approval.title}` };
  const failure = phase === 'blocked' ? currentFailure(state) : undefined;
  if (failure) return { phase, why: `the run is blocked: ${failure.code}: ${failure.message}` };
  const activity = phase === 'waiting-for-caller' ? 'waiting for a node to rejoin' : phase;
  return { phase, why: awaitedWindow(state)?.text ?? `the run is ${activity}` };
}
