import {
  type ClusterSpec,
  type EffectContext,
  type NodeId,
  RollgateError,
} from '../../../../../core/index.js';
import { sleep } from '../../../../util/poll.js';
import { filterNodes, ifReachable, isPrimaryServer } from '../../server/primary.js';
import { patchConfig, readDynamicConfig } from '../dynamic-config.js';
import { loopGraceMs } from '../maintenance.js';
import { controlMember, type Dependencies } from './member.js';

/*
 * Keeps Patroni in maintenance mode during an in-place upgrade. Unlike in a switchover, no watchdog ends the mode,
 * because Patroni must not elect a leader among partly converted nodes. For the same reason, the marker is
 * `rollgate_upgrade`: the cleanup of a switchover ends a pause that is marked `rollgate`.
 */

export async function suspendFailover(
  deps: Dependencies,
  cluster: ClusterSpec,
  primary: NodeId,
  ctx: EffectContext,
): Promise<void> {
  const { client } = deps;
  const settings = await readDynamicConfig(client, cluster);
  if (settings.pause && !settings.rollgate_upgrade) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `${cluster.name} is already in Patroni maintenance mode, which this upgrade did not enable`,
      'Check that the maintenance work is finished, then run "patronictl resume".',
    );
  }
  await controlMember(deps, cluster, primary, ctx).host.lock.claim(ctx);
  await patchConfig(client, cluster, { pause: true, rollgate_upgrade: { run: ctx.runId } });
  await Promise.all(
    cluster.nodes.map(async ({ id }) => {
      const member = controlMember(deps, cluster, id, ctx);
      await member.wake();
      const isPaused = async () => (await member.readStatus()).pause === true;
      await member.waitFor('enter maintenance mode', isPaused);
    }),
  );
  await sleep(loopGraceMs, ctx.signal);
}

export async function resumeFailover(
  deps: Dependencies,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<void> {
  const { client, sessions } = deps;
  if (!(await readDynamicConfig(client, cluster)).rollgate_upgrade) return;
  const primaries = await filterNodes(cluster, ({ id }) =>
    ifReachable(sessions.withClient(cluster, id, isPrimaryServer)),
  );
  // Patroni would demote a primary that does not hold the leader lock. Without a primary, it starts or elects one.
  for (const primary of primaries.map((id) => controlMember(deps, cluster, id, ctx)))
    await primary.waitFor('acquire the leader lock', primary.hasLeaderLock);
  await patchConfig(client, cluster, { pause: null, rollgate_upgrade: null });
  await Promise.all(cluster.nodes.map(({ id }) => ifReachable(controlMember(deps, cluster, id, ctx).wake())));
}
