import {
  findNode,
  type ClusterSpec,
  type EffectContext,
  type NodeId,
  nodeSpec,
  RollgateError,
  valueOf,
} from '../core/index.js';
import { pauseAfter } from '../core/soon.js';
import { type ActivityDependencies, sleep } from './effect.js';
import { observed } from './observed.js';

/** How long a node is watched that does not answer yet, ms. Afterwards it is for the gates to wait. */
const watchMs = 10_000;
const pollMs = 200;

/**
 * Returns when a node that was just started answers, or has lived for a while. A program that refuses its settings or its data
 * ends within moments, and its service may start it again and again: that is a failed start at once.
 * @throws HOST_START_FAILED
 */
export async function outliveStart(
  { host, system }: Pick<ActivityDependencies, 'host' | 'system'>,
  cluster: ClusterSpec,
  node: NodeId,
  ctx: EffectContext,
): Promise<void> {
  const spec = nodeSpec(cluster, node);
  const launch = system(cluster).launch(cluster, node);
  // A supervisor starts and stops it as it likes, until it fits.
  if (launch.supervisor !== undefined) return;
  const begun = performance.now();
  const pids = new Set<number>();
  while (performance.now() - begun < watchMs) {
    const status = await host(spec).lifecycle.status(launch, ctx);
    if (status.kind === 'running') pids.add(status.pid);
    if (status.kind === 'stopped' || pids.size > 1) {
      throw new RollgateError(
        'HOST_START_FAILED',
        `the server process on ${node} exited during startup${pids.size > 1 ? ' and was restarted by its service manager' : ''}`,
        `Check the server log on ${node}. Fix the problem and retry the step, or roll back.`,
      );
    }
    const view = valueOf(await observed(() => system(cluster).observe(cluster, ctx), ctx));
    const seen = view && findNode(view, node);
    if (seen && valueOf(seen.reachable) === true) return;
    await sleep(pauseAfter(performance.now() - begun, pollMs), ctx.signal);
  }
}
