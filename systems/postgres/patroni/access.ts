import { asObstacle } from '../../../core/as-obstacle.js';
import type { ClusterSpec, EffectContext, NodeId, RehearsalObstacle } from '../../../core/index.js';
import { nodeSpec } from '../../../core/index.js';
import { settingsOf } from '../server/sessions.js';
import type { SwitchoverDependencies } from '../upgrade/switchover/control-file.js';
import type { PatroniClient } from './client.js';
import type { PatroniFacts } from './facts.js';
import { changeNothing } from './shared-settings.js';
import { isPaused } from './status.js';
import { stopCallbackIn } from './stop-callback.js';
import { requireTool } from './tool.js';

type Dependencies = SwitchoverDependencies & { readonly client: PatroniClient };

/**
 * What a switchover asks of Patroni, by the same ways: changes on each node, and patronictl on its machine. Not in maintenance mode,
 * where whatever wakes a Patroni can cost its node the lock.
 */
export async function tryAccess(
  deps: Dependencies,
  cluster: ClusterSpec,
  { nodes, shared }: PatroniFacts,
  ctx: EffectContext,
): Promise<readonly RehearsalObstacle[]> {
  if (typeof shared === 'string' || isPaused(shared)) return [];
  // A node that does not answer is refused for that.
  const asked = nodes.flatMap(({ id, status }) =>
    typeof status === 'string' ? [] : [{ id, scope: status.patroni.scope }],
  );
  const changes = asked.map(({ id }) => refusalOf(id, () => changeNothing(deps.client, cluster, id)));
  const callbacks: { readonly node: NodeId; readonly callback: string }[] = [];
  const machines = asked.map(({ id, scope }) =>
    refusalOf(id, async () => {
      if (settingsOf(cluster).patroni.switchover === 'patroni') return;
      const spec = nodeSpec(cluster, id);
      const callback = stopCallbackIn(await requireTool(deps.host(spec), scope, ctx));
      if (callback?.isRunnable === false)
        callbacks.push({ node: id, callback: `on_stop: ${callback.command}` });
    }),
  );
  const found = await Promise.all([...changes, ...machines]);
  ctx.signal.throwIfAborted();
  return [...found.flat(), ...callbackLate(callbacks)];
}

async function refusalOf(node: NodeId, attempt: () => Promise<unknown>): Promise<RehearsalObstacle[]> {
  try {
    await attempt();
    return [];
  } catch (error) {
    return [asObstacle(error, node)];
  }
}

/**
 * Patroni runs `on_stop` where it stops a server itself. After ours it runs `on_role_change`, when it starts the server as a replica.
 * https://github.com/patroni/patroni/blob/v4.1.4/patroni/postgresql/__init__.py (stop, follow)
 */
function callbackLate(
  found: readonly { readonly node: NodeId; readonly callback: string }[],
): RehearsalObstacle[] {
  const [first] = found;
  if (!first) return [];
  const nodes = found.map((f) => f.node).sort();
  return [
    {
      code: 'CALLBACK_LATE',
      message: `the Patroni callback "${first.callback}" on ${nodes.join(', ')} does not run when rollgate stops the primary. If the callback removes a virtual IP, both the old and the new primary will have that address for a few seconds`,
      remedy: 'Set settings.patroni.switchover to patroni if your clients depend on the callback.',
      acceptAs: 'callback-late',
    },
  ];
}
