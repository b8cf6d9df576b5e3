import type { ClusterSpec, NodeId } from '../../../../core/index.js';
import type { PatroniClient } from './client.js';
import { ClusterStatus, DynamicConfig } from './status.js';

/** Lists are replaced, and `null` removes a key. */
export const patchConfig = (client: PatroniClient, cluster: ClusterSpec, settings: object): Promise<void> =>
  tryEachNode(cluster, async (node) => {
    // Check that Patroni responds. A hung Patroni would apply the change later, when it may no longer be
    // wanted.
    await client.get(cluster, node, '/cluster', ClusterStatus);
    await client.send(cluster, node, 'PATCH', '/config', settings);
  });

/**
 * Sends a change that has no effect. Patroni still authenticates it, and runs its HA loop without waiting for
 * `loop_wait`.
 */
export const triggerHaLoop = (
  client: PatroniClient,
  cluster: ClusterSpec,
  node: NodeId,
  timeoutMs?: number,
): Promise<void> => client.send(cluster, node, 'PATCH', '/config', { rollgateWakes: null }, timeoutMs);

/** The timeout of {@link triggerHaLoop} in a check. It exceeds Patroni's default `retry_timeout` for the DCS. */
export const checkTimeoutMs = 15_000;

export const readDynamicConfig = (client: PatroniClient, cluster: ClusterSpec): Promise<DynamicConfig> =>
  tryEachNode(cluster, async (node) => {
    // Patroni serves `/config` from a cache, which a request for `/cluster` refreshes.
    await client.get(cluster, node, '/cluster', ClusterStatus);
    return client.get(cluster, node, '/config', DynamicConfig);
  });

async function tryEachNode<T>({ nodes }: ClusterSpec, request: (node: NodeId) => Promise<T>): Promise<T> {
  const errors: unknown[] = [];
  for (const { id } of nodes) {
    try {
      return await request(id);
    } catch (error) {
      errors.push(error);
    }
  }
  throw errors[0];
}
