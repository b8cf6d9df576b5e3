import {
  type ClusterSpec,
  type EffectContext,
  messageOf,
  type NodeId,
  type Obstacle,
  type WaitingWriter,
  type WatchedWriters,
} from '../core/index.js';
import { isNotTried } from '../core/view.js';
import { lastPauseOf } from './clients.js';
import { type ActivityDependencies, sleep } from './effect.js';
import { withLoginsAt } from './routing-obstacles.js';
import type { Activities } from '../core/run/all-activities.js';

type Input = Parameters<Activities['watchWriters']>[0];
type Dependencies = Pick<ActivityDependencies, 'system' | 'router' | 'secrets'>;

/**
 * Writers that are blocked for this long are reported, within two seconds in total. A normal switchover is
 * shorter.
 */
const reportAfterMs = 1000;
const pollMs = 200;
/**
 * Polling a router runs a script on its host, so the short interval applies only during a stall or within a
 * minute of a switchover.
 */
const routerPollMs = { usually: 5000, soon: 600 };
const fastPollingMs = 60_000;
const diagnoseEveryMs = 5000;

/**
 * Monitors the servers and routers for blocked writers, and returns when the situation differs from `known`.
 * The workflow calls it repeatedly to learn that a stall has started, what caused it, and that it has ended.
 * Writers found by the first complete poll count as blocked from `known.since`, because nothing polled between the
 * calls.
 *
 * `known` is the stall that the workflow last recorded. Successive calls return:
 *
 *   known                   observation                          result
 *   none, or another stall  a writer has waited `reportAfterMs`  stalled, with empty `causes`
 *   a stall without causes  `findCauses` finds some              stalled, with `causes`
 *   any stall               no stalled writer and no poll error  pass
 *
 * The result is `unwatched` if neither the database nor the router (connection pooler or load balancer) can
 * report blocked writers.
 */
export async function watchWriters(
  deps: Dependencies,
  { cluster, known }: Input,
  ctx: EffectContext,
): Promise<WatchedWriters> {
  const [system, router] = [deps.system(cluster), deps.router(cluster)];
  if (!system.waiting && !router.waiting) return { kind: 'unwatched' };
  /**
   * The errors of the current poll. They are only shown in the Temporal UI, because steps report their own
   * errors.
   */
  const errors: string[] = [];
  const tryRead = async <T>(read: () => Promise<readonly T[]> | undefined): Promise<readonly T[]> => {
    try {
      return (await read()) ?? [];
    } catch (error) {
      ctx.signal.throwIfAborted();
      errors.push(deps.secrets.redact(messageOf(error)));
      return [];
    }
  };
  const clients = { nextAt: 0, soonUntil: known ? Infinity : 0 };
  /** Between polls, the last result stands, even if it is an error. */
  let routerResult: Promise<readonly WaitingWriter[]> | undefined;
  const pollRouter = (): typeof routerResult => {
    const now = performance.now();
    if (now >= clients.nextAt) {
      clients.nextAt = now + routerPollMs[now < clients.soonUntil ? 'soon' : 'usually'];
      routerResult = router.waiting?.(cluster, ctx);
    }
    return routerResult;
  };

  let diagnosedAt = -Infinity;
  let since = new Map<string, number>();
  let knownSince = known && Date.parse(known.since);
  for (;;) {
    errors.length = 0;
    const results = await Promise.all([tryRead(() => system.waiting?.(cluster, ctx)), tryRead(pollRouter)]);
    const now = Date.now();
    const waiting = results.flat();
    // Another worker's switchover shows as an entry without a node, such as a missing primary.
    const switchoverAt = waiting.some((w) => w.node === undefined) ? performance.now() : lastPauseOf(cluster);
    if (switchoverAt + fastPollingMs > clients.soonUntil) {
      clients.soonUntil = switchoverAt + fastPollingMs;
      clients.nextAt = Math.min(clients.nextAt, performance.now() + routerPollMs.soon);
    }
    // Track when each writer was first seen waiting. Only a complete poll shows that one no longer waits.
    const seen = waiting.map(({ key }) => [key, since.get(key) ?? knownSince ?? now] as const);
    since = new Map(errors.length > 0 ? [...since, ...seen] : seen);
    if (errors.length === 0) knownSince = undefined;
    const sinceOf = ({ key }: WaitingWriter): number => since.get(key) ?? now;
    const stalled = waiting.find((w) => now - sinceOf(w) >= reportAfterMs);
    // A failed poll is no evidence that the stall has ended.
    if (known && !stalled && errors.length === 0) return { kind: 'pass' };
    if (stalled && stalled.what !== known?.what) {
      const { what, relief } = stalled;
      const stall = { since: new Date(sinceOf(stalled)).toISOString(), what, causes: [] };
      return { kind: 'stalled', stall: { ...stall, ...(relief && { relief }) } };
    }
    // A stall is first reported without causes. The following calls search for them.
    if (known?.causes.length === 0 && performance.now() - diagnosedAt >= diagnoseEveryMs) {
      diagnosedAt = performance.now();
      const causes = await tryRead(() => findCauses(deps, cluster, stalled?.node, ctx));
      if (causes.length > 0) return { kind: 'stalled', stall: { ...known, causes } };
    }
    // Copy the array, because heartbeats resend these details while the next poll modifies it.
    ctx.heartbeat({ waitingFor: stalled?.what, unlearned: [...errors] });
    await sleep(pollMs, ctx.signal);
  }
}

/**
 * Repeats the switchover or routing preflight checks to find the cause of a stall. Risks that an operator can
 * acknowledge are omitted, because they do not block clients.
 */
async function findCauses(
  { system, router }: Dependencies,
  cluster: ClusterSpec,
  node: NodeId | undefined,
  ctx: EffectContext,
): Promise<readonly Obstacle[]> {
  const runChecks = async (): Promise<readonly Obstacle[] | undefined> => {
    if (node === undefined) {
      // Without a primary the router is not the cause, and a failed login matters only on a primary.
      const { groups } = await system(cluster).observe(cluster, ctx);
      const primaries = groups.flatMap((g) => g.primaries);
      if (primaries.length === 0) return [];
      return withLoginsAt(
        primaries,
        cluster,
        async (subset) => (await router(cluster).obstacles?.(subset, ctx)) ?? [],
      );
    }
    const { switchover } = system(cluster);
    return switchover?.kind === 'fence' ? switchover.rehearse?.(cluster, [node], ctx) : undefined;
  };
  return ((await runChecks()) ?? []).filter((o) => o.acceptAs === undefined && !isNotTried(o));
}
