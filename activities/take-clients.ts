import {
  type ClusterSpec,
  type Direction,
  type EffectContext,
  type MigrationChangingActivities,
  type MigrationFacet,
  type NodeId,
  type Pair,
  senderOf,
  type SentClients,
  type SideFence,
  RollgateError,
  valueOf,
} from '../core/index.js';
import { isRoutingError } from '../core/switchover/failures.js';
import { clientsOf } from './clients.js';
import { type ActivityDependencies, pollInActivity, sleep, toFailure } from './effect.js';

/**
 * The source of a migration with the nodes of both sides, and with those of its routers that can hold clients: they take them to
 * whichever side takes the writes. `undefined`: no router can, and clients find the other side themselves.
 */
export function bothSides(
  { router }: Pick<ActivityDependencies, 'router'>,
  { source, destination }: Pair,
): ClusterSpec | undefined {
  const routing = [source.routing].flat().filter((one) => router({ ...source, routing: one }).hold);
  return routing.length === 0
    ? undefined
    : { ...source, routing, nodes: [...source.nodes, ...destination.nodes] };
}

/** How soon a router is asked again, ms. Each try to hold clients lets all of them wait for a moment, so its pause doubles. */
const againMs = 1000;

/** Close the sending side while its clients wait, as far as a router holds them. They stay held until the other side is open. */
export async function fenceSide(
  deps: Pick<ActivityDependencies, 'router' | 'secrets'>,
  facet: MigrationFacet,
  { pair, direction, ...limits }: Omit<Parameters<MigrationChangingActivities['fenceSide']>[0], 'runId'>,
  ctx: EffectContext,
): Promise<SideFence> {
  const both = bothSides(deps, pair);
  if (!both) return facet.fence(pair, direction, limits, ctx);
  const clients = clientsOf(deps.router(both), both, ctx);
  const end = performance.now() + limits.timeoutMs;
  for (let pauseMs = againMs; ; pauseMs *= 2) {
    const open: { primary?: NodeId } = {};
    const hold = (primary: NodeId): Promise<void> => {
      open.primary = primary;
      return clients.hold(primary);
    };
    try {
      const timeoutMs = Math.max(0, end - performance.now());
      return await facet.fence(pair, direction, { ...limits, timeoutMs, hold }, ctx);
    } catch (error) {
      // The side is open again. If it is not, the router's machine looks for the side that is.
      if (open.primary !== undefined && clients.wait && (await isOpen(facet, pair, direction, ctx)))
        await clients.sendTo(open.primary).catch(() => undefined);
      if (!(error instanceof RollgateError && isRoutingError(error))) throw error;
      if (performance.now() + pauseMs >= end) throw toFailure(error, deps.secrets, { final: true });
    } finally {
      clients.leave();
    }
    await sleep(pauseMs, ctx.signal);
  }
}

/** Whether the sending side lets its clients in. A call that another one has overtaken does not learn it. */
async function isOpen(
  facet: MigrationFacet,
  pair: Pair,
  direction: Direction,
  ctx: EffectContext,
): Promise<boolean> {
  const sides = await facet.open(pair, ctx).catch(() => undefined);
  return sides !== undefined && valueOf(sides[senderOf(direction)]) === true;
}

/** How long a router that refuses is asked again, ms. */
const patienceMs = 30_000;

/** Whoever writes through a router of the source writes to this node from now on. */
export async function takeClients(
  deps: Pick<ActivityDependencies, 'router' | 'secrets'>,
  pair: Pair,
  to: NodeId,
  ctx: EffectContext,
): Promise<SentClients> {
  const both = bothSides(deps, pair);
  if (!both) return {};
  const clients = clientsOf(deps.router(both), both, ctx);
  const release = async (): Promise<{ error?: string }> => {
    try {
      await clients.sendTo(to);
      return {};
    } catch (error) {
      if (!(error instanceof RollgateError && isRoutingError(error))) throw error;
      // The cutover has already happened, so a routing error is reported instead of thrown.
      return { error: deps.secrets.redact(`${error.message}. ${error.remedy}`) };
    }
  };
  const limits = { timeoutMs: patienceMs, pollMs: againMs };
  return { clients: await pollInActivity(release, ({ error }) => error === undefined, limits, ctx) };
}
