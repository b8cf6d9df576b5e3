import { Context } from '@temporalio/activity';
import { type ControlInput, type EffectContext, messageOf, type Plan } from '../../core/index.js';
import type { TrainActivities, TrainPorts, TrainRuns } from '../../core/ports/train.js';
import { calendarOf } from '../../core/schedule/calendar.js';
import { runQueries, startWithinMs } from '../../core/train/decide/update-progress.js';
import { decide, type TrainObservation } from '../../core/train/decide/next.js';
import type { ReleaseTrainSpec } from '../../core/train/spec.js';
import { approvalTerms, buildRunSpec } from '../../core/train/upgrade.js';
import type { ActionOutcome, RunMark, RunObservation, Train, TrainDecision } from '../../core/train/state.js';
import { clipText } from '../../core/train/text.js';
import { type ActivityDependencies, effect, pollInActivity } from '../effect.js';
import { sha256 } from '../plan-facts.js';
import { deliveryOutcome } from '../../core/hooks/delivery.js';
import { trainTarget } from '../../core/train/operation.js';
import { activitiesOf } from '../kinds/registry.js';
import type { RunSpec } from '../../core/run/documents.js';
import { finalizationOwner } from '../../core/train/finalization.js';

/** The watch returns after a day without a decision, so that the workflow can continue as new. */
const maxWatchMs = 86_400_000;
/** Limits concurrency, because the first observation queries every cluster. */
const maxConcurrentQueries = 20;

/**
 * All external dependencies of a train. They include the clock, so that tests can simulate weeks in
 * milliseconds.
 */
export interface TrainDeps extends TrainPorts {
  now(): number;
  plan(input: RunSpec): Promise<Plan>;
  redact(text: string): string;
  readonly signal: AbortSignal;
  /**
   * The fencing token, which is the time when Temporal scheduled this attempt. It increases regardless of
   * worker clocks.
   */
  readonly token: number;
}

const createTrainDeps = (deps: ActivityDependencies, ports: TrainPorts, ctx: EffectContext): TrainDeps => ({
  ...ports,
  now: () => Date.now(),
  plan: (input) => activitiesOf(input).plan(deps, input, ctx),
  redact: (text) => deps.secrets.redact(text),
  signal: ctx.signal,
  token: Context.current().info.currentAttemptScheduledTimestampMs,
});

export const createTrainActivities = (deps: ActivityDependencies, ports: TrainPorts): TrainActivities => ({
  watchTrain: ({ runId, train }) => {
    // Heartbeats can be infrequent, because the watch lasts for weeks and the workflow does not wait for its
    // cancellation.
    const heartbeatEveryMs = 0.6 * (Context.current().info.heartbeatTimeoutMs ?? 1000);
    const watching = (ctx: EffectContext) => watch(createTrainDeps(deps, ports, ctx), train, ctx);
    return effect({ runId }, deps.secrets, watching, heartbeatEveryMs);
  },
  actForTrain: (input) => effect(input, deps.secrets, (ctx) => act(createTrainDeps(deps, ports, ctx), input)),
});

async function watch(
  deps: TrainDeps,
  state: Omit<Train, 'requests'>,
  ctx: EffectContext,
): Promise<TrainDecision | undefined> {
  // The workflow omits `requests` from the input. An empty list completes the type.
  const train = { ...state, requests: [] };
  ctx.heartbeat({ waitingFor: train.progress.waits.map((w) => w.text) });
  const check = async (): Promise<TrainDecision | undefined> =>
    decide(train, await observeTrain(deps, train), deps.now(), sha256);
  const limits = { timeoutMs: maxWatchMs, pollMs: train.spec.lookEvery };
  const decision = await pollInActivity(check, Boolean, limits, ctx);
  return decision && { ...decision, memo: memoOf(train, decision) };
}

/** Builds the Temporal memo, from which listings and metrics read a train's status without querying it. */
const memoOf = ({ id, fleet }: Train, { progress: { status, waits } }: TrainDecision) => ({
  id,
  status,
  clusters: fleet.clusters.length,
  needsPerson: waits.some(({ kind }) => kind === 'approval' || kind === 'person'),
});

const markOf = (trainId: string, spec: ReleaseTrainSpec, attempt: number): RunMark => ({
  train: spec.name,
  trainId,
  to: trainTarget(spec),
  attempt,
});

export async function observeTrain(ports: TrainDeps, train: Train): Promise<TrainObservation> {
  const { signal } = ports;
  if (train.progress.endedAt !== undefined) return { runs: {}, metrics: {} };
  const queries = runQueries(train);
  const runs: [string, RunObservation][] = [];
  const observeRuns = async (): Promise<void> => {
    for (let query = queries.shift(); query; query = queries.shift()) {
      signal.throwIfAborted();
      const run = await ports.runs
        .look(query, markOf(train.id, train.spec, query.attempt))
        .catch((error: unknown): RunObservation => ({
          kind: 'unknown',
          why: clipText(ports.redact(messageOf(error))),
        }));
      runs.push([query.cluster, run]);
    }
  };
  // Query the metrics first. They can take seconds, and the runs' status must be current at the decision.
  const metrics = await Promise.all(
    train.spec.halt.metrics.map(async (m) => [m.name, await ports.metric(m, signal)] as const),
  );
  const startedAt = ports.now();
  await Promise.all(Array.from({ length: Math.min(maxConcurrentQueries, queries.length) }, observeRuns));
  // Sort the runs so that equal observations do not differ by response order.
  return {
    runs: Object.fromEntries(runs.sort(([a], [b]) => (a < b ? -1 : 1))),
    metrics: Object.fromEntries(metrics),
    began: startedAt,
  };
}

export async function act(
  ports: TrainDeps,
  { runId: trainId, action, spec, pack = '' }: Parameters<TrainActivities['actForTrain']>[0],
): Promise<ActionOutcome> {
  const { runs, token } = ports;
  const owner = `train ${spec.name}`;
  const sendControl = async (
    { cluster, runId }: { readonly cluster: string; readonly runId: string },
    control: Parameters<TrainRuns['steer']>[2],
    input: ControlInput,
  ): Promise<ActionOutcome> => {
    await runs.steer(cluster, runId, control, { by: owner, owner, token, ...input });
    return { kind: 'done' };
  };
  const inputOf = (name: string, isApproved: boolean): RunSpec => {
    const cluster = ports.unpack(pack).find((c) => c.name === name);
    if (!cluster) throw new RangeError(`the release train has no definition for cluster ${name}`);
    return buildRunSpec(spec, cluster, isApproved);
  };
  switch (action.kind) {
    case 'plan': {
      const { cluster, attempt } = action;
      // Do not plan while a run is active, because it may have stopped a node.
      const run = await runs.look({ cluster, attempt }, markOf(trainId, spec, attempt));
      // Only a wave that requires approval is planned, so its runs start with `isApproved` set.
      return run.kind === 'none' ? planOutcome(await ports.plan(inputOf(cluster, true))) : run;
    }
    case 'start': {
      const { cluster, attempt, notAfter, isApproved } = action;
      const mark = markOf(trainId, spec, attempt);
      // An earlier attempt may have started the run and crashed before reporting it.
      const query = { cluster, attempt, since: new Date(Date.parse(notAfter) - startWithinMs).toISOString() };
      const run = await runs.look(query, mark);
      if (run.kind !== 'none') return run;
      // A start request expires at `notAfter`, so that a delayed activity does not act on an outdated
      // decision.
      if (ports.now() >= Date.parse(notAfter)) return { kind: 'late' };
      const runId = await runs.start(inputOf(cluster, isApproved), mark, Date.parse(notAfter));
      if (runId !== undefined)
        return { kind: 'started', runId, startedAt: new Date(ports.now()).toISOString() };
      // A run started concurrently. Determine whether it belongs to this train.
      const existing = await runs.look(query, mark);
      // `none` means that the unrelated run has already ended. The train checks a busy cluster again later.
      return existing.kind === 'none' ? { kind: 'busy' } : existing;
    }
    case 'hold':
      return sendControl(action, 'pause', { reason: action.reason });
    case 'release':
      return sendControl(action, 'resume', { reason: 'the release train resumed' });
    case 'finalize': {
      // After an outage of the workers, the wave's checks must pass again.
      if (ports.now() >= Date.parse(action.notAfter)) return { kind: 'late' };
      const wave = finalizationOwner(spec.name);
      return sendControl(action, 'resume', { by: wave, owner: wave, reason: "the wave's checks passed" });
    }
    case 'reschedule': {
      const calendars = { run: calendarOf(spec), cluster: action.own };
      return sendControl(action, 'reschedule', { reason: "the release train's schedule changed", calendars });
    }
    case 'notify':
      return deliveryOutcome(ports.notify(action.to, action.message, ports.signal));
    default:
      // Temporal retries the activity, possibly on a newer worker.
      throw new RangeError(
        `this worker is too old to perform an action scheduled by a newer worker: ${(action as { title: string }).title}`,
      );
  }
}

const planOutcome = (plan: Plan): ActionOutcome => ({
  kind: 'planned',
  plan: plan.kind,
  ...approvalTerms(plan),
  why: clipText(plan.refusals.map((r) => `${r.code}: ${r.message}`).join('; ')),
});
