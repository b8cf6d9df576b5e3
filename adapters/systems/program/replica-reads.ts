import { type NodeId, type NodeSpec, type Obstacle, RollgateError } from '../../../core/index.js';
import { type AdapterContext, callAdapter } from './adapter.js';
import { type Description, lacks } from './describe.js';
import { testKeyPrefix } from './groups.js';

/**
 * Checks that the healthy replicas serve the local reads that a canary write needs. Other checks report
 * unhealthy nodes. If the service lacks replica reads, the nodes must report their applied position instead.
 */
export async function replicaReadObstacles(
  adapter: AdapterContext,
  description: Description,
  nodes: readonly NodeId[],
): Promise<Obstacle[]> {
  const { cluster, ctx } = adapter;
  const asResult = (error: unknown): RollgateError => {
    ctx.signal.throwIfAborted();
    if (error instanceof RollgateError) return error;
    throw error;
  };
  const checkPosition = async ({ id }: NodeSpec): Promise<Obstacle[]> => {
    const state = await callAdapter(adapter, id, 'observe', {}).catch(asResult);
    if (state instanceof RollgateError || state.applied !== undefined) return [];
    const message = `cannot verify replication to ${id} because the service lacks replica reads and the node reports no log position`;
    const remedy = `Include "applied" in the adapter's "observe" response.`;
    return [{ code: 'CANARY_MISSING', node: id, message, remedy }];
  };
  const checkRead = async ({ id, group }: NodeSpec): Promise<Obstacle[]> => {
    // Only the success of the read matters, so the key need not exist.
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
    const remedy = `Make the adapter's "read" operation return the replica's local data when "stale" is true. If the service cannot do that, list "replica-reads" under "lacks" in the "describe" response.`;
    return [{ code: 'CANARY_MISSING', node: id, message, remedy }];
  };
  const check = lacks(description, 'replica-reads') ? checkPosition : checkRead;
  return (await Promise.all(cluster.nodes.filter(({ id }) => nodes.includes(id)).map(check))).flat();
}
