import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import {
  type Client,
  type Connection,
  WorkflowExecutionAlreadyStartedError,
  type WorkflowExecutionDescription,
  type WorkflowExecutionInfo,
  WorkflowFailedError,
  WorkflowNotFoundError,
  WorkflowUpdateFailedError,
} from '@temporalio/client';
import { defineSearchAttributeKey, SearchAttributeType } from '@temporalio/common';
import type { ControlInput, ControlReply, RunState } from '../core/index.js';
import {
  failedWith,
  phaseOf,
  searchAttributes,
  statusQuery,
  waitingPhases,
  waitsFor,
  windowAwaited,
} from '../core/index.js';
import { withoutSearchAttributes, workflowIdOf } from '../core/index.js';
import { kindOfSpec } from '../core/kinds/registry.js';
import type { TrainRuns } from '../core/ports/train.js';
import { isRunEndingRejection } from '../core/run/control.js';
import { type RunMark, type RunWait, type SeenRun, trainAttribute } from '../core/train/state.js';
import { stateIn } from '../temporal/run-end.js';

interface Temporal {
  readonly client: Client;
  readonly connection: Connection;
  readonly taskQueue: string;
  /** Search attributes that the namespace lacks: a start that names one is refused. */
  readonly missing: readonly string[];
}

/** For one call, ms. */
const answerMs = 15_000;
/** For the clocks of a worker and of Temporal to differ, ms. */
const skewMs = 300_000;
/** Lists lag behind by seconds: so long they are waited for, ms. */
const listLagMs = 10_000;

const keyword = (name: string) => defineSearchAttributeKey(name, SearchAttributeType.KEYWORD);

const isOpen = ({ status }: WorkflowExecutionDescription): boolean =>
  status.name === 'RUNNING' || status.name === 'PAUSED';
const chainOf = ({ raw, runId }: WorkflowExecutionDescription): string =>
  [raw.workflowExecutionInfo?.firstRunId].find((id) => typeof id === 'string' && id !== '') ?? runId;
const markIn = ({ memo }: Pick<WorkflowExecutionInfo, 'memo'>): Partial<RunMark> => memo?.['train'] ?? {};
const isMarked = (run: Pick<WorkflowExecutionInfo, 'memo'>, { trainId, attempt }: RunMark): boolean =>
  markIn(run).trainId === trainId && markIn(run).attempt === attempt;

/** Runs are asked by their ids, which says how they are now; a list only finds one that another run has followed. */
export function createTrainRuns(temporal: Temporal): TrainRuns {
  const { client, connection, taskQueue, missing } = temporal;
  const inTime = <T>(call: () => Promise<T>): Promise<T> =>
    connection.withDeadline(Date.now() + answerMs, call);
  const describe = async (
    cluster: string,
    runId?: string,
  ): Promise<WorkflowExecutionDescription | undefined> => {
    try {
      return await client.workflow.getHandle(workflowIdOf(cluster), runId).describe();
    } catch (error) {
      if (error instanceof WorkflowNotFoundError) return undefined;
      throw error;
    }
  };
  /** A list that has the latest run has those before it. */
  const listed = async (latest: WorkflowExecutionDescription, mark: RunMark, from: number) => {
    const query = `WorkflowId = '${latest.workflowId}' AND StartTime >= '${new Date(from).toISOString()}'`;
    for (const until = Date.now() + listLagMs; Date.now() < until;) {
      let isCurrent = false;
      for await (const run of client.workflow.list({ query })) {
        if (isMarked(run, mark)) return run.runId;
        isCurrent ||= run.runId === latest.runId;
      }
      if (isCurrent) return undefined;
      await delay(250);
    }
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
          const known = latest && chainOf(latest) === runId ? latest : await describe(cluster, runId);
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

    async start(input, mark, notAfter) {
      const { cluster } = input;
      const { workflow, start } = kindOfSpec(input);
      const { target, aim, memo } = start(input);
      const shown = {
        [searchAttributes.cluster]: cluster.name,
        [searchAttributes.system]: cluster.system,
        [searchAttributes.target]: target,
        [searchAttributes.phase]: 'planning',
        [trainAttribute]: mark.train,
      };
      const without = missing.some((name) => name !== trainAttribute);
      try {
        // Also a worker that has stood still since it looked at its clock starts nothing late.
        const handle = await connection.withDeadline(Math.min(notAfter, Date.now() + answerMs), () =>
          client.workflow.start(workflow, {
            workflowId: workflowIdOf(cluster.name),
            taskQueue,
            args: [input],
            workflowIdConflictPolicy: 'FAIL',
            workflowIdReusePolicy: 'ALLOW_DUPLICATE',
            staticSummary: `${cluster.name}: ${cluster.system} ${aim} (release train ${mark.train})`,
            memo: {
              ...memo,
              train: mark,
              ...(without && { [withoutSearchAttributes]: { system: cluster.system, target } }),
            },
            typedSearchAttributes: Object.entries(shown).flatMap(([name, value]) =>
              without || missing.includes(name) ? [] : [{ key: keyword(name), value }],
            ),
          }),
        );
        return handle.firstExecutionRunId;
      } catch (error) {
        if (error instanceof WorkflowExecutionAlreadyStartedError) return undefined;
        throw error;
      }
    },

    async steer(cluster, runId, action, input) {
      const chain = client.workflow.getHandle(workflowIdOf(cluster), undefined, {
        firstExecutionRunId: runId,
      });
      try {
        const { accepted, effect } = await inTime(() =>
          chain.executeUpdate<ControlReply, [ControlInput]>(action, {
            args: [input],
            updateId: randomUUID(),
          }),
        );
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
  const execution = client.workflow.getHandle<() => Promise<RunState>>(run.workflowId, run.runId);
  const runId = chainOf(run);
  const startedAt = run.startTime.toISOString();
  if (isOpen(run)) {
    // The phase is there without a query, which would need the run's history in a worker.
    const phase = run.typedSearchAttributes.get(keyword(searchAttributes.phase));
    const mayWait = phase === undefined || waitingPhases.some((waiting) => waiting === phase);
    const waits = mayWait ? waitIn(await execution.query<RunState>(statusQuery)) : undefined;
    return { kind: 'open', runId, startedAt, ...(waits && { waits }) };
  }
  const state = await execution.result().catch((error: unknown) => {
    if (error instanceof WorkflowFailedError) return stateIn(error);
    throw error;
  });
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
