import type { NodeId, NodeSpec } from '../../../core/index.js';
import type { Server } from './servers.js';
import { splitAddress } from '../../util/address.js';

export type NodeServer = Server & { readonly node?: NodeId };

/**
 * Matches HAProxy servers to nodes by name. Nodes without a matching name are matched by address, because
 * `server-template` and SRV records generate numbered names. An address match is ignored if the backend
 * contains no other node, because such a backend follows a role, such as the primary, through DNS.
 * @param names The server names from `routing.servers`.
 * @param resolve Resolves host names to strings of the form `NAME IP`.
 */
export async function matchServers(
  servers: readonly Server[],
  nodes: readonly NodeSpec[],
  names: Readonly<Record<NodeId, string>>,
  resolve: (hosts: readonly string[]) => Promise<ReadonlySet<string>>,
): Promise<readonly NodeServer[]> {
  const byName = new Map(nodes.map(({ id }) => [names[id] ?? id, id]));
  const unnamed = nodes.filter(({ id }) => names[id] === undefined && !servers.some((s) => s.name === id));
  const resolved =
    unnamed.length === 0 ? new Set() : await resolve(unnamed.map((node) => splitAddress(node.address)[0]));
  const matchAddress = ({ address, port }: Server): NodeId | undefined => {
    const candidates = unnamed.filter((node) => resolved.has(`${splitAddress(node.address)[0]} ${address}`));
    return (
      candidates.length > 1
        ? candidates.find((node) => splitAddress(node.address)[1] === port)
        : candidates[0]
    )?.id;
  };
  const matched = servers.map((server) => ({
    ...server,
    node: byName.get(server.name) ?? matchAddress(server),
  }));
  return matched.map(({ node, ...server }) => {
    const hasOtherNode = matched.some(
      (s) => s.backend === server.backend && s.node !== undefined && s.node !== node,
    );
    return { ...server, ...(node !== undefined && (byName.has(server.name) || hasOtherNode) && { node }) };
  });
}
