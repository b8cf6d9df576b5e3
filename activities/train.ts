import { Context } from '@temporalio/activity';
import { type ControlInput, type EffectContext, messageOf, type Plan, type RunInput } from '../core/index.js';
import type { TrainActivities, TrainPorts, TrainRuns } from '../core/ports/train.js';
import { calendarOf } from '../core/schedule/calendar.js';
import { asksOf, startWithinMs } from '../core/train/decide/learn.js';
import { decide, type TrainLook } from '../core/train/decide/next.js';
import type { ReleaseTrainSpec } from '../core/train/spec.js';
import { termsIn, upgradeOf } from '../core/train/upgrade.js';
import type { ActionOutcome, RunMark, SeenRun, Train, TrainDecision } from '../core/train/state.js';
import { clipped } from '../core/train/words.js';
import { type ActivityDependencies, effect, pollInActivity } from './effect.js';
import { makePlan } from './make-plan.js';
import { sha256 } from './plan-facts.js';

/** After so long without news the workflow gets a turn, in which it may begin a new history, ms. */
const quietMs = 86_400_000;
/** The first look is at every cluster. */
const looksAtOnce = 20;

/** All that looks and actions touch, the clock too: so weeks are tested in milliseconds. */
export interface TrainMeans extends TrainPorts {
  now(): number;
  plan(input: RunInput): Promise<Plan>;
  redact(text: string): string;
  readonly signal: AbortSignal;
  /** When Temporal gave out this attempt: it grows from one action to the next, whatever the clocks of workers say. */
  readonly token: number;
}

const meansOf = (deps: ActivityDependencies, ports: TrainPorts, ctx: EffectContext): TrainMeans => ({
  ...ports,
  now: () => Date.now(),
  plan: (input) => makePlan(deps, { ...input, runId: ctx.runId }, ctx),
  redact: (text) => deps.secrets.redact(text),
  signal: ctx.signal,
  token: Context.current().info.currentAttemptScheduledTimestampMs,
});

export const createTrainActivities = (deps: ActivityDependencies, ports: TrainPorts): TrainActivities => ({
  watchTrain: ({ runId, train }) => {
    // It lasts for weeks, and nobody waits until it has heard of its cancellation.
    const heartbeatEveryMs = 0.6 * (Context.current().info.heartbeatTimeoutMs ?? 1000);
    const watching = (ctx: EffectContext) => watch(meansOf(deps, ports, ctx), train, ctx);
    return effect({ runId }, deps.secrets, watching, heartbeatEveryMs);
  },
  actForTrain: (input) => effect(input, deps.secrets, (ctx) => act(meansOf(deps, ports, ctx), input)),
});

async function watch(
  means: TrainMeans,
  given: Omit<Train, 'requests'>,
  ctx: EffectContext,
): Promise<TrainDecision | undefined> {
  const train = { ...given, requests: [] };
  ctx.heartbeat({ waitingFor: train.progress.waits.map((w) => w.text) });
  const check = async (): Promise<TrainDecision | undefined> =>
    decide(train, await lookAt(means, train), means.now(), sha256);
  const limits = { timeoutMs: quietMs, pollMs: train.spec.lookEvery };
  const decision = await pollInActivity(check, Boolean, limits, ctx);
  return decision && { ...decision, memo: memoOf(train, decision) };
}

/** What lists and metrics know of a train without asking it. */
const memoOf = ({ id, fleet }: Train, { progress: { status, waits } }: TrainDecision) => ({
  id,
  status,
  clusters: fleet.clusters.length,
  needsPerson: waits.some(({ kind }) => kind === 'approval' || kind === 'person'),
});

const markOf = (trainId: string, { name: train, to }: ReleaseTrainSpec, attempt: number): RunMark => ({
  train,
  trainId,
  to,
  attempt,
});

export async function lookAt(ports: TrainMeans, train: Train): Promise<TrainLook> {
  const { signal } = ports;
  if (train.progress.endedAt !== undefined) return { runs: {}, metrics: {} };
  const asks = asksOf(train);
  const runs: [string, SeenRun][] = [];
  const lookAtRuns = async (): Promise<void> => {
    for (let ask = asks.shift(); ask; ask = asks.shift()) {
      signal.throwIfAborted();
      const seen = await ports.runs
        .look(ask, markOf(train.id, train.spec, ask.attempt))
        .catch((error: unknown): SeenRun => ({
          kind: 'unknown',
          why: clipped(ports.redact(messageOf(error))),
        }));
      runs.push([ask.cluster, seen]);
    }
  };
  // Metrics may take seconds, and runs are to be seen as they are at the decision.
  const metrics = await Promise.all(
    train.spec.halt.metrics.map(async (m) => [m.name, await ports.metric(m, signal)] as const),
  );
  const began = ports.now();
  await Promise.all(Array.from({ length: Math.min(looksAtOnce, asks.length) }, lookAtRuns));
  // In one order, whichever answer came first: else two looks that saw the same would differ.
  return {
    runs: Object.fromEntries(runs.sort(([a], [b]) => (a < b ? -1 : 1))),
    metrics: Object.fromEntries(metrics),
    began,
  };
}

export async function act(
  ports: TrainMeans,
  { runId: trainId, action, spec, pack = '' }: Parameters<TrainActivities['actForTrain']>[0],
): Promise<ActionOutcome> {
  const { runs, token } = ports;
  const owner = `train ${spec.name}`;
  const steer = async (
    { cluster, runId }: { readonly cluster: string; readonly runId: string },
    control: Parameters<TrainRuns['steer']>[2],
    input: ControlInput,
  ): Promise<ActionOutcome> => {
    await runs.steer(cluster, runId, control, { by: owner, owner, token, ...input });
    return { kind: 'done' };
  };
  const inputOf = (name: string, isApproved: boolean): RunInput => {
    const cluster = ports.unpack(pack).find((c) => c.name === name);
    if (!cluster) throw new RangeError(`the release train has no definition for cluster ${name}`);
    return { cluster, upgrade: upgradeOf(spec, name, isApproved) };
  };
  switch (action.kind) {
    case 'plan': {
      const { cluster, attempt } = action;
      // The plan of a cluster with a node down would say little.
      const seen = await runs.look({ cluster, attempt }, markOf(trainId, spec, attempt));
      return seen.kind === 'none' ? plannedIn(await ports.plan(inputOf(cluster, true))) : seen;
    }
    case 'start': {
      const { cluster, attempt, notAfter, isApproved } = action;
      const mark = markOf(trainId, spec, attempt);
      // An attempt before this one may have started it, and died before it could say so.
      const ask = { cluster, attempt, since: new Date(Date.parse(notAfter) - startWithinMs).toISOString() };
      const seen = await runs.look(ask, mark);
      if (seen.kind !== 'none') return seen;
      if (ports.now() >= Date.parse(notAfter)) return { kind: 'late' };
      const runId = await runs.start(inputOf(cluster, isApproved), mark, Date.parse(notAfter));
      if (runId !== undefined)
        return { kind: 'started', runId, startedAt: new Date(ports.now()).toISOString() };
      const first = await runs.look(ask, mark);
      return first.kind === 'none' ? { kind: 'busy' } : first;
    }
    case 'hold':
      return steer(action, 'pause', { reason: action.reason });
    case 'release':
      return steer(action, 'resume', { reason: 'the release train resumed' });
    case 'reschedule': {
      const calendars = { run: calendarOf(spec), cluster: action.own };
      return steer(action, 'reschedule', { reason: "the release train's schedule changed", calendars });
    }
    case 'notify':
      await ports.notify(action.to, action.message, ports.signal);
      return { kind: 'done' };
    default:
      // Tried again, by another worker if there is one.
      throw new RangeError(
        `this worker is too old to perform an action scheduled by a newer worker: ${(action as { title: string }).title}`,
      );
  }
}

const plannedIn = (plan: Plan): ActionOutcome => ({
  kind: 'planned',
  plan: plan.kind,
  ...termsIn(plan),
  why: clipped(plan.refusals.map((r) => `${r.code}: ${r.message}`).join('; ')),
});
