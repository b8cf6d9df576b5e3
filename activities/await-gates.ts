import { allPass, evaluateGates, sameVerdicts } from '../core/gates/evaluate.js';
import type { Observation } from '../core/gates/checks.js';
import { nodesToPoll } from '../core/gates/poll-scope.js';
import { type Soak, updateSoak } from '../core/gates/soak.js';
import {
  type ClusterSpec,
  type ClusterView,
  type Direction,
  type EffectContext,
  type GateVerdict,
  type GateWait,
  type NodeId,
  type Observed,
  type RoutingState,
  type StreamView,
  unknown,
} from '../core/index.js';
import { nextPollDelay } from '../core/poll-delay.js';
import { sealedGroups } from '../core/gates/node-traits.js';
import { withOnly } from '../core/with-only.js';
import { type ActivityDependencies, requireFacet, sleep } from './effect.js';
import { observed } from './observed.js';
import type { Activities } from '../core/run/all-activities.js';

type Input = Parameters<Activities['awaitGates']>[0];

/**
 * Changed verdicts are reported only after this long, so that a flapping gate does not fill the workflow
 * history.
 */
const reportAfterMs = 1000;

/** The longest time for which only a subset of the nodes is polled. */
const fullCheckEveryMs = 5000;

/** An attempt returns after this share of its timeout, because one that times out has no result. */
const usableShareOfAttempt = 0.8;

/** The heartbeat details, which the Temporal UI displays. A retry resumes the soak from `held`. */
interface GateProgress {
  readonly held?: Soak | undefined;
  readonly waitingFor: readonly GateVerdict[];
}

/**
 * Polls the cluster until all gates pass, the verdicts differ from those last reported, or the timeout
 * expires. A failed observation makes every gate `unknown`, which never passes.
 *
 * While the unmet gates concern only a few nodes, only those nodes are polled. The result always comes from an
 * observation of the whole cluster.
 * @param attemptMs Temporal's timeout for one attempt. A wait can span many attempts.
 */
export async function awaitGates(
  deps: ActivityDependencies,
  input: Input,
  ctx: EffectContext,
  attemptMs = Number.POSITIVE_INFINITY,
): Promise<GateWait> {
  const startedAt = performance.now();
  const clockAheadMs = ctx.clockAheadMs ?? 0;
  const gates = input.gates.map((gate) =>
    'since' in gate ? { ...gate, since: shiftTime(gate.since, clockAheadMs) } : gate,
  );
  // A longer gap between two observations restarts the soak.
  const maxGapMs = input.maxAgeMs + input.pollMs;
  // Worker clocks differ, so timestamps that pass between workers use Temporal's clock.
  let soak = shiftSoak((ctx.resumed as GateProgress | undefined)?.held ?? input.held, clockAheadMs);
  const check = async (scope: Pick<Input, 'cluster' | 'gates'>): Promise<Omit<GateWait, 'result'>> => {
    const { view, failure } = await tryObserve(deps, { ...input, ...scope }, ctx);
    const routing = await readRoutingStates(deps, { ...input, ...scope }, ctx);
    soak = updateSoak(soak, view, maxGapMs);
    const verdicts = evaluateGates(scope.gates, view, {
      now: new Date().toISOString(),
      maxAgeMs: input.maxAgeMs,
      drained: input.drained,
      routing,
      heldSince: soak?.since,
      failure,
    });
    const held = shiftSoak(soak, -clockAheadMs);
    const details: GateProgress = { held, waitingFor: verdicts.filter((v) => v.verdict !== 'pass') };
    if (!allPass(verdicts)) ctx.heartbeat(details);
    return { verdicts, view, held };
  };
  const waitedMs = (): number => performance.now() - startedAt;
  const pause = (): Promise<void> => sleep(nextPollDelay(waitedMs(), input.pollMs), ctx.signal);
  const timeoutMs = input.timeoutMs - (ctx.spentMs ?? 0);
  const usableMs = attemptMs * usableShareOfAttempt;
  const { cluster } = input;
  for (;;) {
    const outcome = await check({ cluster, gates });
    const { verdicts, view } = outcome;
    if (allPass(verdicts)) return { ...outcome, result: 'passed' };
    if (waitedMs() >= timeoutMs) return { ...outcome, result: 'timed-out' };
    // The result `ask-again` lets the workflow record the verdicts, unseal nodes, and then resume the wait.
    const hasNews = !sameVerdicts(verdicts, input.reported) || sealedGroups(view).length > 0;
    if ((hasNews && waitedMs() >= reportAfterMs) || waitedMs() >= usableMs)
      return { ...outcome, result: 'ask-again' };
    await pause();

    // A completed soak stays in the subset, because it would restart if its node were not observed.
    const isPending = (_: unknown, i: number): boolean =>
      verdicts[i]?.verdict !== 'pass' || verdicts[i].name === 'soak-held';
    const pending = gates.filter(isPending);
    const nodes = view && deps.system(cluster).observesSubsets && nodesToPoll(pending, view);
    if (!nodes) continue;
    const nextFullMs = waitedMs() < reportAfterMs ? reportAfterMs : waitedMs() + fullCheckEveryMs;
    while (waitedMs() < Math.min(nextFullMs, timeoutMs, usableMs)) {
      const partial = await check({ cluster: withOnly(cluster, nodes), gates: pending });
      if (!sameVerdicts(partial.verdicts, verdicts.filter(isPending))) break;
      await pause();
    }
  }
}

const shiftTime = (time: string, ms: number): string => new Date(Date.parse(time) + ms).toISOString();

const shiftSoak = (soak: Soak | undefined, ms: number): Soak | undefined =>
  soak && {
    lookedAt: shiftTime(soak.lookedAt, ms),
    since: Object.fromEntries(Object.entries(soak.since).map(([node, time]) => [node, shiftTime(time, ms)])),
  };

async function tryObserve(
  deps: ActivityDependencies,
  input: Input,
  ctx: EffectContext,
): Promise<{ view?: Observation; failure?: string }> {
  const { cluster, gates } = input;
  // Stream gates query both ends of the replication stream themselves, and need no observation of the
  // cluster.
  const observe = (): Promise<ClusterView> | ClusterView =>
    gates.every((g) => g.gate === 'stream-caught-up')
      ? emptyView(cluster, deps.system(cluster).positionUnit)
      : deps.system(cluster).observe(cluster, ctx);
  const [observation, streams] = await Promise.all([
    tryRead(deps, ctx, observe),
    observeStreams(deps, input, ctx),
  ]);
  return observation.kind === 'known'
    ? { view: { ...observation.value, streams } }
    : { failure: observation.reason };
}

const emptyView = ({ name, system }: ClusterSpec, positionUnit: string): ClusterView => ({
  cluster: name,
  system,
  observedAt: new Date().toISOString(),
  positionUnit,
  groups: [],
  obstacles: [],
});

async function tryRead<T>(
  deps: ActivityDependencies,
  ctx: EffectContext,
  read: () => Promise<T> | T,
): Promise<Observed<T>> {
  const result = await observed(async () => read(), ctx);
  return result.kind === 'known' ? result : unknown(deps.secrets.redact(result.reason));
}

async function readRoutingStates(
  deps: ActivityDependencies,
  input: Input,
  ctx: EffectContext,
): Promise<Record<NodeId, RoutingState>> {
  if (!input.gates.some((g) => g.gate === 'nothing-else-drained')) return {};
  const router = deps.router(input.cluster);
  const states = await Promise.all(
    input.cluster.nodes.map(async (node): Promise<[NodeId, RoutingState]> => {
      const observation = await tryRead(deps, ctx, () => router.state(input.cluster, node, ctx));
      return [node.id, observation.kind === 'known' ? observation.value : 'unknown'];
    }),
  );
  return Object.fromEntries(states);
}

async function observeStreams(
  deps: ActivityDependencies,
  { gates, pair }: Input,
  ctx: EffectContext,
): Promise<Partial<Record<Direction, Observed<StreamView>>>> {
  if (!pair) return {};
  const directions = gates.flatMap((g) => (g.gate === 'stream-caught-up' ? [g.direction] : []));
  const views = await Promise.all(
    directions.map(async (direction) => {
      const read = (): Promise<StreamView> =>
        requireFacet(deps.system(pair.source), 'migration').stream(pair, direction, ctx);
      return [direction, await tryRead(deps, ctx, read)] as const;
    }),
  );
  return Object.fromEntries(views);
}
