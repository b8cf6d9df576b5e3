import { lookup } from 'node:dns/promises';
import { type NodeId, type Obstacle, otherServerAt, valueOf } from '../../../core/index.js';
import { orUnknown } from '../failures.js';
import type { Vault } from './client.js';
import type { ServerConfig } from './server-config.js';
import { readMembers } from './status.js';

/**
 * Finds addresses in the cluster file that lead to another node's host. The active node is identified by its Raft
 * node ID. A standby does not report one, so it is identified only if its configuration names its own address.
 */
export async function identityObstacles(
  v: Vault,
  active: NodeId,
  configs: ReadonlyMap<NodeId, ServerConfig>,
): Promise<Obstacle[]> {
  const leader = (await readMembers(v, active)).find(({ status }) => status === 'leader')?.id;
  const declared = await Promise.all(
    v.cluster.nodes.map(async ({ id, address }) => ({ id, endpoints: await resolve(v, address) })),
  );
  const ownAddress = ({ settings }: ServerConfig): string =>
    settings['VAULT_API_ADDR'] ?? settings['api_addr'] ?? '';
  const obstacles = [...configs].map(async ([node, config]) => {
    // Several nodes can advertise one load balancer.
    const isUnique =
      [...configs.values()].filter((other) => ownAddress(other) === ownAddress(config)).length === 1;
    const advertised = isUnique ? await resolve(v, ownAddress(config)) : [];
    const matching = declared
      .filter(({ endpoints }) => endpoints.some((e) => advertised.includes(e)))
      .map(({ id }) => id);
    const isLeader = leader !== undefined && leader === valueOf(await orUnknown(readRaftId(config), v.ctx));
    const [actual] = isLeader ? [active] : matching.includes(node) ? [] : matching;
    return actual === undefined || actual === node
      ? []
      : otherServerAt(node, `the host of ${node} runs the server that responds at the address of ${actual}`);
  });
  return (await Promise.all(obstacles)).flat();
}

/** Without a configured ID, Vault generates one and stores it in the data directory. */
async function readRaftId({ settings, onHost }: ServerConfig): Promise<string | undefined> {
  const directory = settings['VAULT_RAFT_PATH'] ?? settings['storage.raft.path'] ?? '';
  return (
    settings['VAULT_RAFT_NODE_ID'] ??
    settings['storage.raft.node_id'] ??
    (await onHost('read', [`${directory}/node-id`]))[0]
  );
}

/** Returns nothing for an address template or a name that the worker cannot resolve. */
async function resolve(v: Vault, address: string): Promise<string[]> {
  const [, host, port = ''] = /^(?:https?:\/\/)?\[?([\w.:-]+?)\]?:(\d+)\/?$/.exec(address) ?? [];
  const found = host === undefined ? [] : valueOf(await orUnknown(lookup(host, { all: true }), v.ctx));
  return (found ?? []).map((entry) => `${entry.address}:${port}`);
}
