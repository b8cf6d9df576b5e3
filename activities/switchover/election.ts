import { isAcknowledged } from '../../core/risks.js';
import {
  type Activities,
  type EffectContext,
  type Promotion,
  findNode,
  nodeSpec,
  otherServer,
  RollgateError,
  valueOf,
} from '../../core/index.js';
import { poll } from '../../adapters/util/poll.js';
import { createClientControl } from '../clients.js';
import type { ActivityDependencies } from '../effect.js';

/*
 * The two halves of a switchover in a consensus service that cannot transfer leadership. A quorum has every
 * acknowledged write, so stopping the leader loses none. The workflow starts the node again.
 */

type Dependencies = Pick<ActivityDependencies, 'system' | 'host' | 'router'>;
type Input<N extends keyof Activities> = Parameters<Activities[N]>[0];

/**
 * Drains and stops a node once the other voters form a quorum. The node stops even if it has lost the leadership
 * in the meantime, because the run counts the switchover as its restart.
 * @throws `GATE_HELD` or `IDENTITY_CHANGED`, in which case the node was not stopped.
 */
export async function stopLeader(
  deps: Dependencies,
  { cluster, node, accept, timeoutMs, pollMs }: Input<'stopLeader'>,
  ctx: EffectContext,
  drain?: () => Promise<unknown>,
): Promise<void> {
  const system = deps.system(cluster);
  const { lifecycle } = deps.host(nodeSpec(cluster, node));
  const launch = system.launch(cluster, node);
  const whyUnsafe = async (): Promise<string | undefined> => {
    // The shutdown that an earlier attempt requested can finish at any time.
    if ((await lifecycle.status(launch, ctx)).kind === 'stopped') return undefined;
    const view = await system.observe(cluster, ctx);
    const wrongServer = view.obstacles.find((o) => o.code === otherServer && o.node === node);
    if (wrongServer) throw new RollgateError('IDENTITY_CHANGED', wrongServer.message, wrongServer.remedy);
    const {
      verdict,
      window: risk,
      evidence = 'its status is unavailable',
    } = findNode(view, node)?.stop ?? {};
    return verdict === 'pass' || isAcknowledged(risk?.name, accept) ? undefined : evidence;
  };
  const reason = await poll(whyUnsafe, (why) => why === undefined, { timeoutMs, pollMs }, ctx);
  if (reason !== undefined) {
    throw new RollgateError(
      'GATE_HELD',
      `leader ${node} cannot be stopped safely: ${reason}`,
      'Wait until the other nodes are healthy, then retry the step.',
    );
  }
  await drain?.();
  await lifecycle.stop(launch, { timeoutMs, pollMs }, ctx);
}

/**
 * Waits until the group has one serving leader other than `from`, and routes writes to it.
 * @throws `PROMOTION_UNVERIFIED`.
 */
export async function awaitLeader(
  deps: Dependencies,
  { cluster, group, from, timeoutMs, pollMs }: Input<'awaitLeader'>,
  ctx: EffectContext,
): Promise<Promotion> {
  const findLeader = async (): Promise<Promotion | undefined> => {
    const view = (await deps.system(cluster).observe(cluster, ctx)).groups.find((g) => g.id === group);
    const [node, ...others] = view?.primaries ?? [];
    const epoch = view && valueOf(view.epoch);
    if (node === undefined || node === from || others.length > 0 || epoch === undefined) return undefined;
    return { group, node, epoch, at: new Date().toISOString() };
  };
  const leader = await poll(findLeader, Boolean, { timeoutMs, pollMs }, ctx);
  if (!leader) {
    throw new RollgateError(
      'PROMOTION_UNVERIFIED',
      `group ${group} elected no leader within ${timeoutMs} ms${from === undefined ? '' : ` after ${from} stopped`}`,
      'Check the server logs and the connections between the voters, then retry. If elections take longer in this service, raise `timeouts.switchover`.',
    );
  }
  await createClientControl(deps.router(cluster), cluster, ctx).sendTo(leader.node);
  return leader;
}
