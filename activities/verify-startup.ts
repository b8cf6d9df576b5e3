import {
  findNode,
  type ClusterSpec,
  type DataSystem,
  type EffectContext,
  type NodeId,
  nodeSpec,
  RollgateError,
  valueOf,
} from '../core/index.js';
import { nextPollDelay } from '../core/poll-delay.js';
import { withOnly } from '../core/with-only.js';
import { type ActivityDependencies, pollInActivity, sleep } from './effect.js';
import { observed } from './observed.js';

/** How long to watch a node that is not responding yet. After that, the run's health gates wait for it. */
const watchMs = 10_000;
const pollMs = 200;

/**
 * Waits until a newly started node responds or has stayed up for `watchMs`. This quickly detects a server
 * that rejects its configuration or data and exits, even if its service manager restarts it in a loop.
 * @throws `HOST_START_FAILED`.
 */
export async function verifyStartup(
  { host, system }: Pick<ActivityDependencies, 'host' | 'system'>,
  cluster: ClusterSpec,
  node: NodeId,
  ctx: EffectContext,
): Promise<void> {
  const spec = nodeSpec(cluster, node);
  const launch = system(cluster).launch(cluster, node);
  // A supervisor such as Patroni may legitimately restart the server several times.
  if (launch.supervisor !== undefined) return;
  const startedAt = performance.now();
  const pids = new Set<number>();
  while (performance.now() - startedAt < watchMs) {
    const status = await host(spec).lifecycle.status(launch, ctx);
    if (status.kind === 'running') pids.add(status.pid);
    // A second PID means that the first process exited between two polls.
    if (status.kind === 'stopped' || pids.size > 1) {
      throw new RollgateError(
        'HOST_START_FAILED',
        `the server process on ${node} exited during startup${pids.size > 1 ? ' and was restarted by its service manager' : ''}`,
        `Check the server log on ${node}. Fix the problem and retry the step, or roll back.`,
      );
    }
    if (await isReachable(system(cluster), cluster, node, ctx)) return;
    await sleep(nextPollDelay(performance.now() - startedAt, pollMs), ctx.signal);
  }
}

/**
 * Like {@link verifyStartup}, for a node that an orchestrator starts. Its host decides when a start has failed.
 * @throws `HOST_START_FAILED`.
 */
export async function awaitRecreation(
  ...[{ host, system }, cluster, node, ctx]: Parameters<typeof verifyStartup>
): Promise<void> {
  const check = async (): Promise<boolean> => {
    await host(nodeSpec(cluster, node)).lifecycle.start(system(cluster).launch(cluster, node), ctx);
    return isReachable(system(cluster), cluster, node, ctx);
  };
  // The orchestrator delays each restart of a crashing server.
  await pollInActivity(check, Boolean, { pollMs, timeoutMs: 4 * watchMs }, ctx);
}

async function isReachable(
  system: DataSystem,
  cluster: ClusterSpec,
  node: NodeId,
  ctx: EffectContext,
): Promise<boolean> {
  const view = valueOf(await observed(() => system.observe(withOnly(cluster, [node]), ctx), ctx));
  const nodeView = view && findNode(view, node);
  return nodeView !== undefined && valueOf(nodeView.reachable) === true;
}
