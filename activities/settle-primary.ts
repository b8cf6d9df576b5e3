import {
  type EffectContext,
  type Fence,
  type FencedSwitchover,
  type Handover,
  listed,
  type Move,
  nextSwitchoverStep,
  type NodeId,
  type NodeState,
  RollgateError,
  type SettledPrimary,
  type Settling,
  staying,
  type SwitchoverStep,
} from '../core/index.js';
import { type Clients, clientsOf, isOfRouting } from './clients.js';
import { type ActivityDependencies, sleep } from './effect.js';
import { notMoved, type Refusal, silenceOf, split, tooSlow } from './switchover/refusals.js';
import {
  act,
  eventNow,
  type Means,
  nothingDone,
  type Own,
  reportOf,
  type Step,
  timestamped,
} from './switchover/steps.js';

/** How much longer the first candidate is waited for when another one is there already, ms. */
const preferenceMs = 30;
/** How soon a step that has failed is tried again, ms. */
const againMs = 500;
/** How long clients wait for a router that refuses to send them to the new primary, ms. */
const unsentMs = 1000;
/** How long a candidate whose promotion was cut short is waited for, before another node leads, ms. */
const reviveMs = 15_000;
/** How long candidates that do not answer are waited for while nobody takes writes, ms. */
const silentMs = 5000;
/** A node counts as silent, or the cluster as too slow, only after this many checks in a row. */
const confirmations = 3;
/** An estimate of the time from the fence to the promotion, as a multiple of one check of all nodes. */
const checksPerSwitchover = 10;
/** After so many attempts to start the last primary any replica that has everything may lead. */
const mostStarts = 3;
/** Trouble that passes by itself within this time is not reported: it would fill the history, ms. */
const reportAfterMs = 2000;
/** The part of an attempt's time after which it ends by itself: one that Temporal ends has no result. */
const partOfAttempt = 0.8;

/**
 * Look, decide, act, and look again, until the group has one primary and everything follows it. It remembers nothing
 * that does not lie with the nodes: a call that comes after a crash goes on from there.
 *
 * @param inPlace of an attempt that has fallen silent: the call only finishes what is begun, and notes here what it does
 */
export async function settlePrimary(
  deps: Pick<ActivityDependencies, 'system' | 'router'>,
  input: Settling,
  context: EffectContext,
  attemptMs: number,
  inPlace?: Own,
): Promise<SettledPrimary> {
  const own = inPlace ?? nothingDone();
  // Clients read the events from the latest heartbeat, so heartbeats sent by hosts and proxies must include them too.
  const ctx: EffectContext = {
    ...context,
    heartbeat: (details) => context.heartbeat(Object.assign({}, details, { changes: own.did })),
  };
  const { cluster, group, move, pollMs } = input;
  const system = deps.system(cluster);
  const { switchover } = system;
  const clients = clientsOf(deps.router(cluster), cluster, ctx);
  if (switchover?.kind === 'fence') {
    try {
      return await byFence({ switchover, clients }, input, ctx, attemptMs, own, inPlace !== undefined);
    } finally {
      clients.leave();
    }
  }
  const attach = async () => timestamped(await system.attach?.(cluster, group, input.leave ?? [], ctx));
  if (!switchover || !move) return { did: await attach() };
  const { node, epoch, at, warning } = await switchover.transfer(
    cluster,
    move.from,
    { ...move, group, pollMs },
    ctx,
  );
  await clients.sendTo(node);
  return {
    primary: node,
    epoch,
    promotedAt: at,
    did: [
      {
        node,
        at,
        isSentence: true,
        text: `Transferred leadership to ${node} (epoch ${epoch})${warning ? `, although the transfer reported an error: ${warning}` : ''}`,
      },
      ...(await attach()),
    ],
  };
}

/** What Temporal's UI shows, and the next attempt needs when this one dies. */
type Told = Step & {
  readonly waitingFor?: string | undefined;
  /** What has kept the candidates from taking over. */
  readonly waitedFor?: string | undefined;
  readonly refused?: Refusal | undefined;
  readonly back?: Move | undefined;
};

async function byFence(
  { switchover, clients }: Means,
  input: Settling,
  ctx: EffectContext,
  attemptMs: number,
  own: Own,
  inPlace: boolean,
): Promise<SettledPrimary> {
  const { cluster, group, move, leave, pollMs, reported, asides } = input;
  const began = performance.now();
  const spent = (): number => performance.now() - began;
  const left = (): number => (move?.timeoutMs ?? 0) - (ctx.spentMs ?? 0) - spent();
  const beforeMs = move && !inPlace ? (ctx.spentMs ?? 0) : 0;
  if (move && beforeMs > 0) {
    const text = `Resuming the switchover from ${move.from} after ${beforeMs} ms because the previous attempt failed or its worker stopped responding`;
    own.did.push(eventNow(move.from, text));
  }
  const sendClients = async (node: NodeId): Promise<void> => {
    const heldMs = await clients.sendTo(node);
    // An attempt before this one may have held them from its beginning on.
    const waitedMs = beforeMs > 0 && clients.canWait ? Math.round(beforeMs + spent()) : heldMs;
    if (waitedMs === undefined) return;
    own.clientsWaitedMs = Math.max(waitedMs, own.clientsWaitedMs ?? 0);
    own.did.push(eventNow(node, `Clients resumed on ${node} (paused for at most ${waitedMs} ms)`));
  };
  // A switchover that was taken back is not begun again, not even by the next attempt.
  let { refused = input.refused, waitedFor, back } = (ctx.resumed ?? {}) as Partial<Told>;
  let silentChecks = 0;
  let slowChecks = 0;
  let unsentSince: number | undefined;
  let heardAt = performance.now();
  let trouble: string | undefined;
  let cause: string | undefined;
  for (;;) {
    const wanted = back ?? (refused === undefined && left() > 0 ? move : undefined);
    const { known } = own;
    // A closed primary is taken for granted once.
    own.known = known.filter((n) => n.kind === 'replica');
    // Writes are blocked from the fence on, so use the short timeouts. They also apply when a slow check is repeated,
    // because a node that hangs delays the switchover only by its short timeout.
    const quick = (own.fence !== undefined && own.promotedAt === undefined) || slowChecks > 0;
    const checkedAt = performance.now();
    const nodes = await switchover.look(cluster, group, { quick, known }, ctx);
    const checkMs = performance.now() - checkedAt;
    const fenced = (own.fenced ??= fenceIn(nodes));
    const patient = own.fencedAt !== undefined && performance.now() - own.fencedAt < preferenceMs;
    const hopeless = (ctx.spentMs ?? 0) + spent() >= reviveMs;
    const silence = wanted && silenceOf(nodes, wanted.candidates, hopeless);
    silentChecks = silence === undefined ? 0 : silentChecks + 1;
    if (silence === undefined) heardAt = performance.now();
    else if (move && silentChecks >= confirmations && performance.now() - heardAt >= silentMs)
      refused ??= notMoved(move, nodes, fenced, undefined, silence);
    const unstartable = own.failedStarts >= mostStarts;
    const unasked = own.fence !== undefined && !own.asked;
    const step = nextSwitchoverStep({
      nodes,
      move: wanted,
      patient,
      leave,
      hopeless,
      unstartable,
      unasked,
      asides,
    });
    const isGoingBack = nodes.some((n) => n.kind === 'primary' && n.node === back?.from);
    const next = asManaged(
      isGoingBack ? step : clientsFirst(step, nodes, clients),
      switchover.handover?.(cluster),
    );
    const closesPrimary = next.kind === 'fence' || next.kind === 'handover';
    if (closesPrimary && move && !back && !inPlace) {
      // The primary accepts writes again after an outage in this switchover. Only `retry` may cause another one.
      if (own.fence !== undefined || reported !== undefined) {
        refused = notMoved(move, nodes, fenced, waitedFor, cause ?? reported);
        continue;
      }
      const neededMs = checkMs * checksPerSwitchover;
      slowChecks = neededMs > left() ? slowChecks + 1 : 0;
      if (slowChecks >= confirmations || (slowChecks > 0 && checkMs >= left()))
        refused = tooSlow(move, checkMs, neededMs, left());
      if (slowChecks > 0) continue;
    }
    if (next.kind === 'resume' && move && next.node === move.from)
      refused ??= notMoved(move, nodes, fenced, waitedFor, cause);
    ctx.heartbeat({ ...next, waitingFor: trouble, waitedFor, refused, back } satisfies Told);
    const report = reportOf(own);
    if (inPlace && !finishes(next)) return report;
    // Two primaries are left to the gates of the next step, which hold.
    if (next.kind === 'split') return { ...report, ...(move && { refused: split(next.primaries) }) };
    if (next.kind === 'wait') {
      trouble = next.reason;
      if (wanted) waitedFor = trouble;
      const { lost } = next;
      if (lost !== undefined) {
        const limits = { timeoutMs: input.startMs, pollMs };
        await failureOf(async () => switchover.recover?.(cluster, lost, limits, ctx), ctx);
      }
    } else if (next.kind === 'done') {
      const { primary, epoch } = next;
      const error = await failureOf(async () => {
        await tidy(switchover, input, nodes, ctx);
        own.did.push(...timestamped(await switchover.reconcile?.(cluster, primary, ctx)));
      }, ctx);
      const stayed = move?.from === primary && {
        refused: refused ?? notMoved(move, nodes, fenced, waitedFor, cause),
      };
      if (!error) return { ...reportOf(own), primary, epoch, ...stayed };
      trouble = error.message;
    } else {
      own.known = [];
      const error = await failureOf(async () => {
        if (next.kind === 'release') return sendClients(next.node);
        if (next.kind === 'fence') {
          const [done] = await Promise.all([switchover.quicken?.(cluster, ctx), clients.expect(next.heir)]);
          own.did.push(...timestamped(done));
          // Last: what it has seen of the heir is to be true at the fence.
          await switchover.makeReady?.(cluster, next.node, next.heir, ctx);
        }
        const text = await act({ switchover, clients }, input, next, own, Math.max(1000, left()), ctx);
        own.did.push(eventNow(next.node, text));
        if (next.kind === 'fence' && own.fence)
          own.known = [...untouched(nodes, next.epoch), closedBy(own.fence, next.heir, ctx)];
      }, ctx);
      trouble = error?.message;
      if (!error) {
        // The node takes writes: its clients need not wait for the next look.
        const takesWrites = ['promote', 'resume', 'handover'].includes(next.kind);
        if (takesWrites) trouble = (await failureOf(() => sendClients(next.node), ctx))?.message;
        continue;
      }
      const { code, message, remedy } = error;
      if (next.kind === 'release' && code === 'ROUTER_REFUSED') {
        unsentSince ??= performance.now();
        back =
          clients.canWait && performance.now() - unsentSince >= unsentMs
            ? wayBack(nodes, next.node)
            : undefined;
        if (back)
          refused = {
            code,
            message: `${message}; the switchover was reverted and ${listed(back.candidates)} is the primary again`,
            remedy,
          };
      }
      if (closesPrimary && isOfRouting(error)) {
        // Each try to hold clients lets all of them wait for a moment, so tries are few.
        const pauseMs = againMs * 2 ** ++own.notHeld;
        if (left() > pauseMs) await sleep(pauseMs, ctx.signal);
        else refused = { code, message, remedy };
        continue;
      }
      // A slow shutdown goes on, whether or not we give up: it is looked at again.
      if (next.kind === 'promote' || closesPrimary) cause = trouble;
      if (next.kind === 'resume') own.failedStarts++;
      const final = !error.retryable && code !== 'HOST_STOP_TIMED_OUT';
      if (final && (next.kind === 'promote' || closesPrimary)) refused = { code, message, remedy };
    }
    const primary = nodes.find((n) => n.kind === 'primary');
    const isMoving = wanted !== undefined && (!primary || primary.node === wanted.from);
    // Trouble without a primary is reported soon; with a primary there is time for what passes by itself.
    const isTime = primary
      ? spent() >= input.startMs
      : spent() >= reportAfterMs &&
        (input.waitMs === undefined ? !isSame(trouble, reported) : spent() >= input.waitMs);
    if ((!isMoving && isTime) || spent() >= attemptMs * partOfAttempt) {
      return {
        ...report,
        ...(primary && { primary: primary.node, epoch: primary.epoch }),
        ...(refused && !back && { refused }),
        waiting: trouble,
      };
    }
    await sleep(next.kind === 'wait' ? Math.min(pollMs, 5) : againMs, ctx.signal);
  }
}

/** To begin a switchover, or to take one back, is left to the attempts that the workflow knows of. */
const finishes = (next: Step): boolean =>
  ['promote', 'release', 'rejoin', 'done'].includes(next.kind) ||
  (next.kind === 'wait' && next.lost === undefined);

/**
 * Back to the former primary, for clients that wait and cannot be sent to the new one. The former primary is
 * not back yet, for clients go first. It follows the new one until it has everything, and takes over again.
 */
function wayBack(nodes: readonly NodeState[], from: NodeId): Move | undefined {
  const former = nodes.find((n) => n.node !== from && n.guard?.was === 'primary');
  return former && { from, candidates: [former.node] };
}

/** Clients go on as soon as a node takes writes, also after a crash and after a promotion by others. */
function clientsFirst(next: SwitchoverStep, nodes: readonly NodeState[], clients: Clients): Step {
  const primary = nodes.find((n) => n.kind === 'primary');
  if (!primary || next.kind === 'split') return next;
  const areRight = next.kind === 'fence' ? !clients.wait : clients.areAt(primary.node);
  return areRight ? next : { kind: 'release', node: primary.node };
}

/** The cluster's own manager fences nobody for us: it is asked for the whole switchover. */
const asManaged = (next: Step, handover: Handover | undefined): Step =>
  next.kind === 'fence' && handover
    ? { kind: 'handover', node: next.heir, from: next.node, epoch: next.epoch }
    : next;

const untouched = (nodes: readonly NodeState[], epoch: number): NodeState[] =>
  nodes.filter((n) => n.kind === 'replica' && !n.guard && n.latest === epoch);

/** The fenced primary as it must be now: `promote` asks its host again, directly before it acts. */
const closedBy = (
  { node, epoch, position, at }: Fence,
  heir: NodeId,
  { runId }: EffectContext,
): NodeState => ({
  node,
  kind: 'closed',
  epoch,
  latest: epoch,
  position,
  ours: true,
  guard: { runId, was: 'primary', heir, at },
});

/** Two troubles are the same if they differ only in times and in numbers of processes. */
const isSame = (trouble: string | undefined, reported: string | undefined): boolean =>
  trouble?.replaceAll(/\d+/g, '') === reported?.replaceAll(/\d+/g, '');

function fenceIn(nodes: readonly NodeState[]): SettledPrimary['fenced'] {
  const old = nodes.find((n) => n.kind === 'closed' && n.guard?.was === 'primary');
  return old?.kind === 'closed' && old.guard ? { at: old.guard.at, position: old.position } : undefined;
}

/** Leftovers on replicas that are down are removed when they are back. */
async function tidy(
  switchover: FencedSwitchover,
  { cluster, asides }: Settling,
  nodes: readonly NodeState[],
  ctx: EffectContext,
): Promise<void> {
  const replicas = nodes.filter((n) => n.kind === 'replica' && n.position !== undefined);
  await Promise.all(replicas.map(({ node }) => switchover.tidy(cluster, node, ctx, staying(asides))));
}

/** Everything that is expected to fail has a code of its own. */
async function failureOf(body: () => Promise<void>, ctx: EffectContext): Promise<RollgateError | undefined> {
  try {
    await body();
    return undefined;
  } catch (error) {
    ctx.signal.throwIfAborted();
    // A newer attempt goes on.
    if (error instanceof RollgateError && error.code !== 'EFFECT_OVERTAKEN') return error;
    throw error;
  }
}
