import { type ClusterSpec, type Done, type EffectContext, messageOf } from '../../../core/index.js';
import { endpointOf } from '../server/conninfo.js';
import { settingsOf } from '../server/sessions.js';
import type { SwitchoverDependencies } from '../upgrade/switchover/control-file.js';

/** Long enough for a switchover that gains by it, ms. */
const forMs = 10_000;

/**
 * Patroni sends each request to etcd in two parts, and the second one waits until the first is acknowledged, which the machine of
 * etcd puts off by 40 ms. Clients wait for several such requests. So where etcd runs beside a node, its machine acknowledges at once
 * for a moment. A switchover does not depend on that: what fails is only told.
 */
export async function quickenStore(
  { host }: Pick<SwitchoverDependencies, 'host'>,
  cluster: ClusterSpec,
  ctx: EffectContext,
): Promise<readonly Done[]> {
  if (!settingsOf(cluster).patroni.quickAcknowledgements) return [];
  const peers = ['127.0.0.1', ...cluster.nodes.map((node) => endpointOf(node).host)];
  const told = cluster.nodes.map(async (node): Promise<Done[]> => {
    const say = (text: string): Done[] => [{ node: node.id, text, isSentence: true }];
    try {
      if (!host(node).has('network')) return [];
      const became = await host(node).network.enableQuickack({ program: 'etcd', peers, forMs }, ctx);
      if (became === 'borrowed')
        return say(
          `Enabled quickack on the network routes of ${node.id} for ${forMs / 1000} s to speed up requests to etcd`,
        );
      if (became !== 'not-permitted') return [];
      return say(
        `Could not enable quickack on ${node.id}, so the switchover may take longer: permission denied (run "rollgate host-access" to print the sudo rule)`,
      );
    } catch (error) {
      ctx.signal.throwIfAborted();
      return say(
        `Could not enable quickack on ${node.id}, so the switchover may take longer: ${messageOf(error)}`,
      );
    }
  });
  return (await Promise.all(told)).flat();
}
