import type { NodeId, NodeSpec } from '../../core/index.js';
import type { Server } from './servers.js';

/** A server of HAProxy, and whose it is, where that is known. */
export type NodeServer = Server & { readonly node?: NodeId };

const hostAndPort = ({ address }: NodeSpec): [string, string] => {
  const at = address.lastIndexOf(':');
  return [address.slice(0, at).replace(/^\[(.*)\]$/, '$1'), address.slice(at + 1)];
};

/**
 * A server is that of a node by its name; where no server has the name of a node, by its address: `server-template` and SRV records
 * name them by numbers. A backend with one node only is left out then: DNS makes it follow that node's role.
 *
 * @param names those of the cluster file
 * @param addresses where the host of such a node is
 */
export async function ofNodes(
  servers: readonly Server[],
  nodes: readonly NodeSpec[],
  names: Readonly<Record<NodeId, string>>,
  addresses: (hosts: readonly string[]) => Promise<ReadonlySet<string>>,
): Promise<readonly NodeServer[]> {
  const byName = new Map(nodes.map(({ id }) => [names[id] ?? id, id]));
  const unnamed = nodes.filter(({ id }) => names[id] === undefined && !servers.some((s) => s.name === id));
  const known =
    unnamed.length === 0 ? new Set() : await addresses(unnamed.map((node) => hostAndPort(node)[0]));
  const atAddress = ({ address, port }: Server): NodeId | undefined => {
    const there = unnamed.filter((node) => known.has(`${hostAndPort(node)[0]} ${address}`));
    return (there.length > 1 ? there.find((node) => hostAndPort(node)[1] === port) : there[0])?.id;
  };
  const found = servers.map((server) => ({ ...server, node: byName.get(server.name) ?? atAddress(server) }));
  return found.map(({ node, ...server }) => {
    const isShared = found.some(
      (s) => s.backend === server.backend && s.node !== undefined && s.node !== node,
    );
    return { ...server, ...(node !== undefined && (byName.has(server.name) || isShared) && { node }) };
  });
}
