import { Context } from '@temporalio/activity';
import { whyUnreachable } from '../core/gates/checks.js';
import {
  type Activities,
  type ClusterSpec,
  type DataSystem,
  type EffectContext,
  type NotAfter,
  type Router,
  findNode,
  nodeSpec,
  RollgateError,
  valueOf,
} from '../core/index.js';
import type { PrimaryRestartInput } from '../core/run/activities.js';

/*
 * Prevents a step from starting after its maintenance window has closed. A step that has already made a
 * change is allowed to finish.
 */

interface Dependencies {
  readonly system: (cluster: ClusterSpec) => DataSystem;
  readonly router: (cluster: ClusterSpec) => Router;
}

export type UnchangedChecks = {
  readonly [N in keyof Activities]?: (
    deps: Dependencies,
    input: Parameters<Activities[N]>[0],
    ctx: EffectContext,
  ) => Promise<boolean>;
};

/**
 * For each activity, checks whether earlier attempts left the cluster unchanged. The attempt number is not
 * enough, because Temporal also counts attempts assigned to a dead worker. The retry of an unlisted activity
 * always runs.
 */
const unchangedChecks: UnchangedChecks = {
  drainNode: async ({ router }, { cluster, node }, ctx) =>
    ['routed', 'not-managed'].includes(await router(cluster).state(cluster, nodeSpec(cluster, node), ctx)),
  stopNode: async ({ system }, { cluster, node }, ctx) => {
    const view = findNode(await system(cluster).observe(cluster, ctx), node);
    return view !== undefined && whyUnreachable(view) === undefined;
  },
  // The switchover (`move`) has not started if the old primary is still the only one, in the same timeline or
  // term.
  settlePrimary: async ({ system }, { cluster, group, move }, ctx) => {
    const view = (await system(cluster).observe(cluster, ctx)).groups.find((g) => g.id === group);
    return view !== undefined && view.primaries.join() === move?.from && valueOf(view.epoch) === move.epoch;
  },
  stopLeader: async ({ system }, { cluster, node }, ctx) =>
    (await system(cluster).observe(cluster, ctx)).groups.some((g) => g.primaries.includes(node)),
  restartPrimary: isPrimaryUnchanged,
};

export async function isPrimaryUnchanged(
  { system }: Dependencies,
  { cluster, node, startedAt }: PrimaryRestartInput,
  ctx: EffectContext,
): Promise<boolean> {
  const view = findNode(await system(cluster).observe(cluster, ctx), node);
  return view !== undefined && valueOf(view.role) === 'primary' && valueOf(view.startedAt) === startedAt;
}

/**
 * Checks the `notAfter` deadline on a step's first change, because a task stays queued while no worker is
 * available.
 * @throws `WINDOW_CLOSED`.
 */
export async function requireOpenWindow(
  deps: Dependencies,
  input: NotAfter,
  ctx: EffectContext,
  ownChecks?: UnchangedChecks,
): Promise<void> {
  const { notAfter } = input;
  if (notAfter === undefined || Date.now() < notAfter) return;
  const { attempt, activityType } = Context.current().info;
  // The casts are safe because each entry takes the input of the activity with the same name.
  const isUnchanged = { ...unchangedChecks, ...ownChecks }[activityType as keyof Activities];
  // A retry proceeds despite the deadline, unless the cluster is known to be unchanged.
  if (attempt > 1 && (await isUnchanged?.(deps, input as never, ctx)) !== true) return;
  throw new RollgateError(
    'WINDOW_CLOSED',
    `the maintenance window closed at ${new Date(notAfter).toISOString()}, before a worker picked up the step`,
    'No changes were made. The run continues in the next maintenance window.',
  );
}
