import {
  type ClusterSpec,
  type EffectContext,
  type HostLookup,
  type LaunchSpec,
  type NodeId,
  nodeSpec,
  RollgateError,
} from '../../../core/index.js';
import { DataDirectory } from '../data-directory.js';
import { settingsOf } from './client.js';
import type { EtcdSettings } from './settings.js';
import { hostPart } from '../../util/address.js';

export const etcdProcess: LaunchSpec = {
  executable: 'etcd',
  args: [],
  env: {},
  versionArgs: ['--version'],
  stopSignal: 'SIGTERM',
};

/**
 * Returns the command line and stop signal for an existing member. See
 * https://etcd.io/docs/v3.6/op-guide/configuration/. The cluster state is always `existing`, so that a member
 * whose directory is accidentally empty cannot bootstrap a separate cluster.
 *
 * On SIGTERM, etcd stops accepting requests and lets in-flight requests finish (`Close` and `stopServers` in
 * https://github.com/etcd-io/etcd/blob/main/server/embed/etcd.go).
 * @throws SPEC_INVALID if the cluster file lacks a peer address or the node's data directory.
 */
export function launch(cluster: ClusterSpec, node: NodeId): LaunchSpec {
  const members = cluster.nodes.map((n) => n.id);
  return launchAmong(cluster, node, members);
}

/**
 * Like {@link launch}, but lists only `members` in `--initial-cluster`. A member that joins with an empty
 * directory must list exactly the current members. See
 * https://etcd.io/docs/v3.6/op-guide/runtime-configuration/.
 */
export function launchAmong(cluster: ClusterSpec, node: NodeId, members: readonly NodeId[]): LaunchSpec {
  const settings = settingsOf(cluster);
  const { address, host } = nodeSpec(cluster, node);
  const directory = DataDirectory.parse(host);
  if (directory === undefined) {
    throw new RollgateError(
      'SPEC_INVALID',
      `no data directory is configured for ${node}`,
      "Set the node's host.directory or host.dataDir.",
    );
  }
  const clientScheme = settings.tls ? 'https' : 'http';
  const peers = members.map((id) => `${id}=${peerUrl(settings, id)}`);
  return {
    ...etcdProcess,
    args: [
      // The last occurrence of a flag wins, so `settings.args` can override the listen URLs but not the
      // member's identity.
      `--listen-client-urls=${clientScheme}://${bindAddress(address)}`,
      `--listen-peer-urls=${settings.peerTls ? 'https' : 'http'}://${bindAddress(peerAddress(settings, node))}`,
      ...settings.args,
      `--name=${node}`,
      `--data-dir=${directory}`,
      `--advertise-client-urls=${clientScheme}://${address}`,
      `--initial-advertise-peer-urls=${peerUrl(settings, node)}`,
      `--initial-cluster=${peers.join(',')}`,
      '--initial-cluster-state=existing',
    ],
  };
}

export const peerUrl = (settings: EtcdSettings, node: NodeId): string =>
  `${settings.peerTls ? 'https' : 'http'}://${peerAddress(settings, node)}`;

function peerAddress(settings: EtcdSettings, node: NodeId): string {
  const address = settings.peers[node];
  if (address !== undefined) return address;
  throw new RollgateError(
    'SPEC_INVALID',
    `spec.settings.peers has no peer address for ${node}`,
    `Add "${node}: host:port" to spec.settings.peers, using the peer address shown by etcdctl member list.`,
  );
}

/** Replaces a host name with 0.0.0.0, because etcd binds only to IP addresses and localhost. */
function bindAddress(address: string): string {
  const host = hostPart(address);
  const isAddress = host === 'localhost' || host.startsWith('[') || /^[\d.]+$/.test(host);
  return isAddress ? address : `0.0.0.0${address.slice(address.lastIndexOf(':'))}`;
}

/**
 * No configuration is needed, because a member finds the leader automatically. A member without data must be
 * removed and added again: it would either fail to start or rejoin without its record of past votes.
 */
export async function startAsReplica(
  host: HostLookup,
  cluster: ClusterSpec,
  node: NodeId,
  ctx: EffectContext,
): Promise<void> {
  const spec = nodeSpec(cluster, node);
  const facts = await host(spec).data.inspect(ctx);
  if (facts && !facts.empty) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot restart member ${node} because its data directory is ${facts ? `empty (${facts.path})` : 'missing'}`,
    `Rebuild ${node} as a new member: rollgate grow FILE --rebuild ${node}`,
  );
}
