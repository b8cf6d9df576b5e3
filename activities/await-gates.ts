import { allPass, evaluateGates, sameVerdicts } from '../core/gates/evaluate.js';
import type { Observation } from '../core/gates/facts.js';
import { type Soak, soakAfter } from '../core/gates/soak.js';
import {
  type ClusterSpec,
  type ClusterView,
  type Direction,
  type EffectContext,
  type GateVerdict,
  type GateWait,
  type NodeId,
  type Observed,
  type ReadingActivities,
  type RoutingState,
  type StreamView,
  unknown,
} from '../core/index.js';
import { pauseAfter } from '../core/soon.js';
import { type ActivityDependencies, needed, sleep } from './effect.js';
import { observed } from './observed.js';

type Input = Parameters<ReadingActivities['awaitGates']>[0];

/** A hold must last this long before it is reported back, so that a flapping gate does not fill the history. */
const reportAfterMs = 1000;

/** The part of an attempt's time after which it ends by itself: one that Temporal ends has no result. */
const partOfAttempt = 0.8;

/** What the next attempt needs when this one dies, and what Temporal's UI shows meanwhile. */
interface Details {
  readonly held?: Soak | undefined;
  readonly waitingFor: readonly GateVerdict[];
}

/**
 * Observe, evaluate, wait, again: until all gates pass, a verdict differs from what was reported last, or the
 * time is over. An observation that fails makes every gate `unknown`, which never passes.
 *
 * @param attemptMs how long Temporal lets an attempt run; a gate may take many of them
 */
export async function awaitGates(
  deps: ActivityDependencies,
  input: Input,
  ctx: EffectContext,
  attemptMs = Number.POSITIVE_INFINITY,
): Promise<GateWait> {
  const began = performance.now();
  const ahead = ctx.clockAheadMs ?? 0;
  const gates = input.gates.map((gate) =>
    'since' in gate ? { ...gate, since: later(gate.since, ahead) } : gate,
  );
  // A soak goes on if the look before is no older than one poll and the age at which an observation is stale.
  const maxGapMs = input.maxAgeMs + input.pollMs;
  // Clocks of workers differ: the times that one worker hands to the next are by Temporal's clock.
  let held = heldLater((ctx.resumed as Details | undefined)?.held ?? input.held, ahead);
  for (;;) {
    const { view, failure } = await tryObserve(deps, input, ctx);
    const routing = await routingStates(deps, input, ctx);
    held = soakAfter(held, view, maxGapMs);
    const verdicts = evaluateGates(gates, view, {
      now: new Date().toISOString(),
      maxAgeMs: input.maxAgeMs,
      drained: input.drained,
      routing,
      heldSince: held?.since,
      failure,
    });
    const handedOn = heldLater(held, -ahead);
    const seen = { verdicts, view, held: handedOn };
    if (allPass(verdicts)) return { ...seen, result: 'passed' };
    const details: Details = { held: handedOn, waitingFor: verdicts.filter((v) => v.verdict !== 'pass') };
    ctx.heartbeat(details);
    const waited = performance.now() - began;
    if (waited >= input.timeoutMs - (ctx.spentMs ?? 0)) return { ...seen, result: 'timed-out' };
    const changed = waited >= reportAfterMs && !sameVerdicts(verdicts, input.reported);
    if (changed || waited >= attemptMs * partOfAttempt) return { ...seen, result: 'ask-again' };
    await sleep(pauseAfter(waited, input.pollMs), ctx.signal);
  }
}

const later = (at: string, ms: number): string => new Date(Date.parse(at) + ms).toISOString();

const heldLater = (held: Soak | undefined, ms: number): Soak | undefined =>
  held && {
    lookedAt: later(held.lookedAt, ms),
    since: Object.fromEntries(Object.entries(held.since).map(([node, at]) => [node, later(at, ms)])),
  };

async function tryObserve(
  deps: ActivityDependencies,
  input: Input,
  ctx: EffectContext,
): Promise<{ view?: Observation; failure?: string }> {
  const { cluster, gates } = input;
  // Gates on streams alone need no look at the cluster: a stream is asked for at both its ends.
  const observe = (): Promise<ClusterView> | ClusterView =>
    gates.every((g) => g.gate === 'stream-caught-up')
      ? nothingBut(cluster, deps.system(cluster).positionUnit)
      : deps.system(cluster).observe(cluster, ctx);
  const [seen, streams] = await Promise.all([learn(deps, ctx, observe), streamViews(deps, input, ctx)]);
  return seen.kind === 'known' ? { view: { ...seen.value, streams } } : { failure: seen.reason };
}

const nothingBut = ({ name, system }: ClusterSpec, positionUnit: string): ClusterView => ({
  cluster: name,
  system,
  observedAt: new Date().toISOString(),
  positionUnit,
  groups: [],
  obstacles: [],
});

/** A look that fails gives `unknown`, with the reason, and the next poll looks again. */
async function learn<T>(
  deps: ActivityDependencies,
  ctx: EffectContext,
  look: () => Promise<T> | T,
): Promise<Observed<T>> {
  const result = await observed(async () => look(), ctx);
  return result.kind === 'known' ? result : unknown(deps.secrets.redact(result.reason));
}

async function routingStates(
  deps: ActivityDependencies,
  input: Input,
  ctx: EffectContext,
): Promise<Record<NodeId, RoutingState>> {
  if (!input.gates.some((g) => g.gate === 'nothing-else-drained')) return {};
  const router = deps.router(input.cluster);
  const states = await Promise.all(
    input.cluster.nodes.map(async (node): Promise<[NodeId, RoutingState]> => {
      const seen = await learn(deps, ctx, () => router.state(input.cluster, node, ctx));
      return [node.id, seen.kind === 'known' ? seen.value : 'unknown'];
    }),
  );
  return Object.fromEntries(states);
}

async function streamViews(
  deps: ActivityDependencies,
  { gates, pair }: Input,
  ctx: EffectContext,
): Promise<Partial<Record<Direction, Observed<StreamView>>>> {
  if (!pair) return {};
  const asked = gates.flatMap((g) => (g.gate === 'stream-caught-up' ? [g.direction] : []));
  const views = await Promise.all(
    asked.map(async (direction) => {
      const look = (): Promise<StreamView> =>
        needed(deps.system(pair.source), 'migration').stream(pair, direction, ctx);
      return [direction, await learn(deps, ctx, look)] as const;
    }),
  );
  return Object.fromEntries(views);
}
