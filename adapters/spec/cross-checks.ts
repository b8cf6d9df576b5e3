import { join } from 'node:path';
import { z } from 'zod';
import type { ClusterSpec } from '../../core/spec.js';
import { hostSettings } from '../registry/settings.js';
import { didYouMean } from '../../core/suggest.js';
import type { Mistake } from '../../core/kinds/document.js';

// These checks compare several values or documents, which a schema cannot do.

/** Matches settings that map each node ID to its peer address, as those of etcd do. */
const Peers = z.looseObject({ peers: z.record(z.string(), z.string()) });

export function clusterMistakes(cluster: ClusterSpec): Mistake[] {
  const peers = Peers.safeParse(cluster.settings).data?.peers;
  const owners = new Map<string, string>();
  const mistakes: Mistake[] = [];
  for (const [i, { id, address, host }] of cluster.nodes.entries()) {
    // Records that this node uses a value, or reports a mistake if the value is taken. `normalized` is
    // compared, and `text` is displayed.
    const claim = (label: string, text: string, path: Mistake['path'], normalized = text): void => {
      const owner = owners.get(`${label} ${normalized}`);
      if (owner === undefined) owners.set(`${label} ${normalized}`, id);
      // A shared directory implies a shared default data directory, so report each path once.
      else if (!mistakes.some((mistake) => mistake.path.join('/') === path.join('/'))) {
        // For a duplicate ID, naming the owner would only repeat that ID.
        const message = `${label} "${text}" is already used by ${owner === text ? 'another node' : `node ${owner}`}`;
        mistakes.push({ path, message, remedy: `Use a unique ${label} for each node.` });
      }
    };
    // Directories conflict only on the same host. `join` normalizes the path, including a trailing slash.
    const claimDirectory = (label: string, directory: string, key: string, hostKey = ''): void =>
      claim(label, directory, ['nodes', i, 'host', key], `${hostKey} ${join(directory, '.')}`);

    // Replication slot names are derived from node IDs. They ignore case, and "-" becomes "_".
    claim('id', id, ['nodes', i, 'id'], id.toLowerCase().replaceAll('_', '-'));
    claim('address', address.toLowerCase(), ['nodes', i, 'address']);
    if (peers?.[id] !== undefined) claim('address', peers[id].toLowerCase(), ['settings', 'peers', id]);
    // Parsing succeeds only for the matching kind of host. All `local` nodes run on the worker's host,
    // whereas an `installed` node identifies its host in `machine`.
    const local = hostSettings.local.safeParse(host).data;
    if (local) {
      claimDirectory('directory', local.directory, 'directory');
      const key = local.dataDir === undefined ? 'directory' : 'dataDir';
      claimDirectory('data directory', local.dataDir ?? join(local.directory, 'data'), key);
    }
    const installed = hostSettings.installed.safeParse(host).data;
    if (installed)
      claimDirectory('data directory', installed.dataDir, 'dataDir', JSON.stringify(installed.machine));
  }
  return peers ? [...mistakes, ...peerMistakes(cluster, Object.keys(peers))] : mistakes;
}

function* peerMistakes(cluster: ClusterSpec, peers: readonly string[]): Iterable<Mistake> {
  const nodes = [...new Set(cluster.nodes.map((n) => n.id))];
  for (const id of nodes.filter((node) => !peers.includes(node)))
    yield {
      path: ['settings', 'peers'],
      message: `the peer address of node "${id}" is missing`,
      remedy: `Add "${id}: host:port", using the peer address from the cluster's member list.`,
    };
  for (const id of peers.filter((peer) => !nodes.includes(peer)))
    yield {
      path: ['settings', 'peers', id],
      onKey: true,
      message: `this cluster has no node named "${id}" (nodes: ${nodes.join(', ')})`,
      remedy: didYouMean(id, nodes) ?? 'Remove the peer entry, or add the node to spec.nodes.',
    };
}
