import {
  type ClusterSpec,
  type EffectContext,
  messageOf,
  type NodeId,
  type Obstacle,
  type ReadingActivities,
  type WaitingWriter,
  type WatchedWriters,
} from '../core/index.js';
import { type ActivityDependencies, sleep } from './effect.js';
import { withLoginsAt } from './routing-obstacles.js';

type Input = Parameters<ReadingActivities['watchWriters']>[0];
type Dependencies = Pick<ActivityDependencies, 'system' | 'router' | 'secrets'>;

/** Writers that wait longer are told of, within two seconds; a switchover that goes well takes less, ms. */
const tellAfterMs = 1000;
const lookEveryMs = 200;
/** A router is asked by a program on its machine: seldom, unless the primary has moved in the last minute, ms. */
const askRouterEveryMs = { usually: 5000, soon: 600 };
const soonForMs = 60_000;
const askWhyEveryMs = 5000;

/**
 * Look until somebody has waited to write for too long, then until it is known why, then until writes pass again.
 * A writer that waits at the first look counts from `known.since`: no attempt has looked in between.
 */
export async function watchWriters(
  deps: Dependencies,
  { cluster, known }: Input,
  ctx: EffectContext,
): Promise<WatchedWriters> {
  const [system, router] = [deps.system(cluster), deps.router(cluster)];
  if (!system.waiting && !router.waiting) return { kind: 'unwatched' };
  /** What could not be learned, for Temporal's UI: whoever needs it for a step says so there. */
  const unlearned: string[] = [];
  const learn = async <T>(look: () => Promise<readonly T[]> | undefined): Promise<readonly T[]> => {
    try {
      return (await look()) ?? [];
    } catch (error) {
      ctx.signal.throwIfAborted();
      unlearned.push(deps.secrets.redact(messageOf(error)));
      return [];
    }
  };
  const clients = { waiting: [] as readonly WaitingWriter[], nextAt: 0, soonUntil: known ? Infinity : 0 };
  const atRouter = async (): Promise<readonly WaitingWriter[]> => {
    const now = performance.now();
    if (now >= clients.nextAt) {
      clients.nextAt = now + askRouterEveryMs[now < clients.soonUntil ? 'soon' : 'usually'];
      clients.waiting = await learn(() => router.waiting?.(cluster, ctx));
    }
    return clients.waiting;
  };

  let askedWhyAt = -Infinity;
  let since = new Map<string, number>();
  for (let began = known && Date.parse(known.since); ; began = undefined) {
    unlearned.length = 0;
    const seen = await Promise.all([learn(() => system.waiting?.(cluster, ctx)), atRouter()]);
    const now = Date.now();
    const waiting = seen.flat();
    if (waiting.some((w) => w.node === undefined)) {
      clients.soonUntil = performance.now() + soonForMs;
      clients.nextAt = Math.min(clients.nextAt, performance.now() + askRouterEveryMs.soon);
    }
    since = new Map(waiting.map(({ key }) => [key, since.get(key) ?? began ?? now]));
    const sinceOf = ({ key }: WaitingWriter): number => since.get(key) ?? now;
    const late = waiting.find((w) => now - sinceOf(w) >= tellAfterMs);
    if (known && !late && unlearned.length === 0) return { kind: 'pass' };
    if (late && late.what !== known?.what) {
      const { what, relief } = late;
      const stall = { since: new Date(sinceOf(late)).toISOString(), what, causes: [] };
      return { kind: 'stalled', stall: { ...stall, ...(relief && { relief }) } };
    }
    if (known?.causes.length === 0 && performance.now() - askedWhyAt >= askWhyEveryMs) {
      askedWhyAt = performance.now();
      const causes = await learn(() => causesOf(deps, cluster, late?.node, ctx));
      if (causes.length > 0) return { kind: 'stalled', stall: { ...known, causes } };
    }
    // The details are a copy, because heartbeats repeat them until the next look has ended.
    ctx.heartbeat({ waitingFor: late?.what, unlearned: [...unlearned] });
    await sleep(lookEveryMs, ctx.signal);
  }
}

/**
 * What a switchover needs is tried again: if a program refuses it, its words are the reason. What somebody may accept keeps no
 * client waiting.
 */
async function causesOf(
  { system, router }: Dependencies,
  cluster: ClusterSpec,
  node: NodeId | undefined,
  ctx: EffectContext,
): Promise<readonly Obstacle[]> {
  const found = async (): Promise<readonly Obstacle[] | undefined> => {
    if (node === undefined) {
      // Without a primary the router is not the cause, and a failed login matters only on a primary.
      const { groups } = await system(cluster).observe(cluster, ctx);
      const primaries = groups.flatMap((g) => g.primaries);
      if (primaries.length === 0) return [];
      return withLoginsAt(
        primaries,
        cluster,
        async (of) => (await router(cluster).obstacles?.(of, ctx)) ?? [],
      );
    }
    const { switchover } = system(cluster);
    return switchover?.kind === 'fence' ? switchover.rehearse?.(cluster, [node], ctx) : undefined;
  };
  return ((await found()) ?? []).filter((o) => o.acceptAs === undefined);
}
