import { type NodeId, type NodeSpec, type Obstacle, RollgateError } from '../../core/index.js';
import { type AdapterContext, callAdapter } from './adapter.js';
import { testKeyPrefix } from './groups.js';

/**
 * Checks before a run that the healthy replicas of a custom service serve local reads. rollgate tests
 * replication by writing a canary key and reading it on each replica. Other checks report unhealthy nodes.
 */
export async function replicaReadObstacles(
  adapter: AdapterContext,
  nodes: readonly NodeId[],
): Promise<Obstacle[]> {
  const { cluster, ctx } = adapter;
  const asResult = (error: unknown): RollgateError => {
    ctx.signal.throwIfAborted();
    if (error instanceof RollgateError) return error;
    throw error;
  };
  const check = async ({ id, group }: NodeSpec): Promise<Obstacle[]> => {
    // `stale` requests the node's local data. Only the success of the read matters, so the key need not
    // exist.
    const args = { prefix: `${testKeyPrefix(cluster, group)}canary`, stale: true };
    const read = (): Promise<unknown> => callAdapter(adapter, id, 'read', args).catch(asResult);
    if (!((await read()) instanceof RollgateError)) return [];
    // The read failed, which blocks the run only if the node is an otherwise healthy replica.
    const state = await callAdapter(adapter, id, 'observe', {}).catch(asResult);
    if (
      state instanceof RollgateError ||
      state.role !== 'replica' ||
      !state.serving ||
      state.inSync === false
    )
      return [];
    // The node may have recovered since the first read.
    const result = await read();
    if (!(result instanceof RollgateError)) return [];
    const message = `cannot verify replication to ${id} because the replica does not serve reads: ${result.message}`;
    const remedy = `Make the adapter's "read" operation return the replica's local data when "stale" is true.`;
    return [{ code: 'CANARY_MISSING', node: id, message, remedy }];
  };
  return (await Promise.all(cluster.nodes.filter(({ id }) => nodes.includes(id)).map(check))).flat();
}
