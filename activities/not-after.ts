import { Context } from '@temporalio/activity';
import { whyUnreachable } from '../core/gates/facts.js';
import type { Activities, ClusterSpec, DataSystem, EffectContext, NotAfter, Router } from '../core/index.js';
import { findNode, nodeSpec, RollgateError, valueOf } from '../core/index.js';
import { senderOf } from '../core/kinds/major-upgrade/migration.js';

interface Seeing {
  readonly system: (cluster: ClusterSpec) => DataSystem;
  readonly router: (cluster: ClusterSpec) => Router;
}

type Untouched = {
  readonly [N in keyof Activities]?: (
    deps: Seeing,
    input: Parameters<Activities[N]>[0],
    ctx: EffectContext,
  ) => Promise<boolean>;
};

/**
 * Whether an attempt before this one has left everything as it was. Temporal also counts one that it has handed to a worker
 * which was gone already. Of an activity that is not here that cannot be seen, so it is finished.
 */
const untouched: Untouched = {
  drainNode: async ({ router }, { cluster, node }, ctx) =>
    ['routed', 'not-managed'].includes(await router(cluster).state(cluster, nodeSpec(cluster, node), ctx)),
  stopNode: async ({ system }, { cluster, node }, ctx) => {
    const seen = findNode(await system(cluster).observe(cluster, ctx), node);
    return seen !== undefined && whyUnreachable(seen) === undefined;
  },
  settlePrimary: async ({ system }, { cluster, group, move }, ctx) => {
    const seen = (await system(cluster).observe(cluster, ctx)).groups.find((g) => g.id === group);
    return seen !== undefined && seen.primaries.join() === move?.from && valueOf(seen.epoch) === move.epoch;
  },
  changeLevel: async ({ system }, { cluster, to }, ctx) =>
    (await system(cluster).observe(cluster, ctx)).groups.every(
      ({ featureLevel }) => ![undefined, to].includes(featureLevel && valueOf(featureLevel.active)),
    ),
  fenceSide: async ({ system }, { pair, direction }, ctx) => {
    const sides = await system(pair.source).migration?.open(pair, ctx);
    return sides !== undefined && valueOf(sides[senderOf(direction)]) === true;
  },
  // Writes go on by themselves after a cut, and the run lets go of what is left of one.
  makeCut: () => Promise.resolve(true),
};

/**
 * A task may lie in its queue for as long as no worker is there.
 * @throws WINDOW_CLOSED when it is the first change of a step, and its window has closed since
 */
export async function requireInTime(deps: Seeing, input: NotAfter, ctx: EffectContext): Promise<void> {
  const { notAfter } = input;
  if (notAfter === undefined || Date.now() < notAfter) return;
  const { attempt, activityType } = Context.current().info;
  // The table has under each name the look for the input of that name.
  const look = untouched[activityType as keyof Activities];
  if (attempt > 1 && (await look?.(deps, input as never, ctx)) !== true) return;
  throw new RollgateError(
    'WINDOW_CLOSED',
    `the maintenance window closed at ${new Date(notAfter).toISOString()}, before a worker picked up the step`,
    'No changes were made. The run continues in the next maintenance window.',
  );
}
