import {
  type Client,
  type Connection,
  type WorkflowExecutionDescription,
  type WorkflowExecutionInfo,
  WorkflowNotFoundError,
  WorkflowUpdateFailedError,
} from '@temporalio/client';
import type { RunState } from '../core/index.js';
import { failedWith, phaseOf, waitingPhases, waitsFor, windowAwaited } from '../core/index.js';
import { workflowIdOf } from '../core/index.js';
import type { TrainRuns } from '../core/ports/train.js';
import { isRunEndingRejection } from '../core/run/control.js';
import type { RunMark, RunWait, SeenRun } from '../core/train/state.js';
import { describeIfExists, firstRunIdOf, isOpen, readState, sendUpdate } from '../temporal/executions.js';
import { attributeOf, runStartOf, type StartContext, startRun } from '../temporal/runs.js';
import { poll } from '../util/poll.js';

/** For one call, ms. */
const answerMs = 15_000;
/** For the clocks of a worker and of Temporal to differ, ms. */
const skewMs = 300_000;
/** Lists lag behind by seconds: so long they are waited for, ms. */
const listLagMs = 10_000;

const markIn = ({ memo }: Pick<WorkflowExecutionInfo, 'memo'>): Partial<RunMark> => memo?.['train'] ?? {};
const isMarked = (run: Pick<WorkflowExecutionInfo, 'memo'>, { trainId, attempt }: RunMark): boolean =>
  markIn(run).trainId === trainId && markIn(run).attempt === attempt;

/** Runs are asked by their ids, which says how they are now; a list only finds one that another run has followed. */
export function createTrainRuns(temporal: StartContext & { readonly connection: Connection }): TrainRuns {
  const { client, connection } = temporal;
  const inTime = <T>(call: () => Promise<T>): Promise<T> =>
    connection.withDeadline(Date.now() + answerMs, call);
  const describe = (cluster: string, runId?: string): Promise<WorkflowExecutionDescription | undefined> =>
    describeIfExists(client.workflow.getHandle(workflowIdOf(cluster), runId));
  /** A list that has the latest run has those before it. */
  const listed = async (latest: WorkflowExecutionDescription, mark: RunMark, from: number) => {
    const query = `WorkflowId = '${latest.workflowId}' AND StartTime >= '${new Date(from).toISOString()}'`;
    const search = async (): Promise<{ isConclusive: boolean; runId?: string }> => {
      let isConclusive = false;
      for await (const run of client.workflow.list({ query })) {
        if (isMarked(run, mark)) return { isConclusive: true, runId: run.runId };
        isConclusive ||= run.runId === latest.runId;
      }
      return { isConclusive };
    };
    const found = await poll(search, (result) => result.isConclusive, { pollMs: 250, timeoutMs: listLagMs });
    if (found.isConclusive) return found.runId;
    throw new Error(
      `Temporal's workflow list is out of date: it does not include the latest run of ${latest.workflowId} and may also be missing earlier runs`,
    );
  };
  return {
    look: ({ cluster, runId, since }, mark) =>
      inTime(async (): Promise<SeenRun> => {
        const latest = await describe(cluster);
        const other = { kind: latest && isOpen(latest) ? 'busy' : 'none' } as const;
        if (runId !== undefined) {
          const known = latest && firstRunIdOf(latest) === runId ? latest : await describe(cluster, runId);
          return known ? seen(client, known) : other;
        }
        if (!latest) return other;
        const isLeft = isOpen(latest) && markIn(latest).train === mark.train && markIn(latest).to === mark.to;
        if (isLeft || isMarked(latest, mark)) return seen(client, latest);
        // Only a run that was started after ours was asked for can hide it.
        const from = since === undefined ? Infinity : Date.parse(since) - skewMs;
        if (latest.startTime.getTime() <= from) return other;
        const hidden = await listed(latest, mark, from);
        const ours = hidden === undefined ? undefined : await describe(cluster, hidden);
        return ours ? seen(client, ours) : other;
      }),

    // The deadline prevents a late start by a worker that was suspended after it checked the time.
    start: (input, mark, notAfter) =>
      connection.withDeadline(Math.min(notAfter, Date.now() + answerMs), () =>
        startRun(temporal, runStartOf(input), mark),
      ),

    async steer(cluster, runId, action, input) {
      const key = { workflowId: workflowIdOf(cluster), runId };
      try {
        const { accepted, effect } = await inTime(() => sendUpdate(client, key, action, input));
        // Nobody hears an attempt that is late. If a clock of Temporal was set back, the next one has a later token.
        if (!accepted)
          throw new Error(`the run on cluster ${cluster} did not accept the "${action}" request: ${effect}`);
      } catch (error) {
        if (error instanceof WorkflowNotFoundError) return;
        // A run that ends refuses everything. Any other refusal is of a worker that does not know the request, and another may.
        if (error instanceof WorkflowUpdateFailedError && error.cause && isRunEndingRejection(error.cause))
          return;
        throw error;
      }
    },
  };
}

async function seen(client: Client, run: WorkflowExecutionDescription): Promise<SeenRun> {
  const runId = firstRunIdOf(run);
  const startedAt = run.startTime.toISOString();
  if (isOpen(run)) {
    // The phase is there without a query, which would need the run's history in a worker.
    const phase = attributeOf(run, 'phase');
    const mayWait = phase === undefined || waitingPhases.some((waiting) => waiting === phase);
    const current = mayWait ? await readState<RunState>(client, run) : undefined;
    const waits = current && waitIn(current);
    return { kind: 'open', runId, startedAt, ...(waits && { waits }) };
  }
  const state = await readState<RunState>(client, run);
  if (state?.status.kind !== 'ended') {
    const why = `the workflow ended abnormally (Temporal status: ${run.status.name.toLowerCase()}) and may have left a node stopped`;
    return {
      kind: 'ended',
      runId,
      startedAt,
      endedAt: (run.closeTime ?? new Date()).toISOString(),
      outcome: 'cut-off',
      why,
    };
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
    ...(writes && {
      acknowledged: writes.acknowledged,
      lost: writes.lost,
      gapMs: writes.writeGaps[0]?.ms ?? 0,
    }),
  };
}

function waitIn(state: RunState): RunWait | undefined {
  const phase = phaseOf(state);
  if (!waitingPhases.includes(phase)) return undefined;
  const approval = waitsFor(state);
  const failure = phase === 'blocked' ? failedWith(state) : undefined;
  const why = approval
    ? `the run is waiting for approval: ${approval.title}`
    : failure
      ? `the run is blocked: ${failure.code}: ${failure.message}`
      : (windowAwaited(state)?.text ??
        `the run is ${phase === 'waiting-for-caller' ? 'waiting for a node to rejoin' : phase}`);
  return { phase, why };
}
