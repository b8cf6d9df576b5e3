import { type NodeId, nodeSpec } from '../../../core/index.js';
import { type AdapterContext, callAdapter } from './adapter.js';
import { nodesIn } from './groups.js';
import type { AdapterResponse } from './protocol.js';

type Entry = readonly [key: string, value: string];

/** Returns whether a node has the canary, or throws an error that explains why it may not. */
type CanaryCheck = (node: NodeId) => Promise<boolean>;

export async function canaryByRead(
  adapter: AdapterContext,
  from: NodeId,
  entry: Entry,
): Promise<CanaryCheck> {
  await callAdapter(adapter, from, 'write', { entries: [entry] });
  return (node) => canRead(adapter, node, entry, true);
}

/**
 * The primary's position is taken after the canary was read there, so a replica that has applied the same log
 * up to it has the canary.
 */
export async function canaryByPosition(
  adapter: AdapterContext,
  from: NodeId,
  entry: Entry,
): Promise<CanaryCheck> {
  const { cluster } = adapter;
  const observe = (node: NodeId): Promise<NodeState> => callAdapter(adapter, node, 'observe', {});
  const origin = await observe(from);
  const primary = nodesIn(cluster, nodeSpec(cluster, from).group).find((id) => id === origin.follows) ?? from;
  const before = primary === from ? origin : await observe(primary);
  await callAdapter(adapter, from, 'write', { entries: [entry] });
  let written: NodeState | undefined;
  const locate = async (): Promise<NodeState> => {
    if (!(await canRead(adapter, primary, entry, false)))
      throw new Error(`primary ${primary} does not return the write`);
    const after = await observe(primary);
    if (positionOf(after) > positionOf(before)) return after;
    throw new Error(`the log position of primary ${primary} did not advance with the write`);
  };
  return async (node) => {
    const required = (written ??= await locate());
    const { applied, cluster: id, follows, epoch } = await observe(node);
    // Positions are comparable only within one log.
    if (id !== required.cluster || epoch !== required.epoch || (node !== primary && follows !== primary))
      throw new Error(`${node} is not replicating from ${primary} in epoch ${required.epoch ?? 'unknown'}`);
    if (applied !== undefined && applied >= positionOf(required)) return true;
    throw new Error(`${node} has applied entry ${applied ?? 'unknown'} of ${positionOf(required)}`);
  };
}

type NodeState = AdapterResponse<'observe'>;

const positionOf = ({ applied = 0, committed = 0 }: NodeState): number => Math.max(applied, committed);

async function canRead(
  adapter: AdapterContext,
  node: NodeId,
  [key, value]: Entry,
  stale: boolean,
): Promise<boolean> {
  const { entries } = await callAdapter(adapter, node, 'read', { prefix: key, stale });
  return entries.some(([name, content]) => name === key && content === value);
}
