import { chown, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { layoutOf } from '../../hosts/local/layout.js';
import { ownerOf } from '../../hosts/local/run-as.js';
import { freePort } from '../free-port.js';
import { clusterDocument, replicationUser, sampleNode } from './configuration.js';
import { openSampleCluster, type SampleCluster } from './sample-cluster.js';

/** The same cluster with more nodes in its file, which have a directory and nothing in it. */
export async function withSpareNodes(
  { cluster, directory }: SampleCluster,
  ids: readonly string[],
): Promise<SampleCluster> {
  const nodes = [...cluster.nodes];
  for (const id of ids) nodes.push(sampleNode(id, await freePort(), directory));
  for (const layout of nodes.map(layoutOf)) {
    await mkdir(layout.directory, { recursive: true, mode: 0o755 });
    // A copy is made beside the data directory, by the user of the node.
    const owner = await ownerOf(layout);
    if (owner) await chown(layout.directory, owner.uid, owner.gid);
  }
  const settings = { ...cluster.settings, replication: await replicationOf(directory) };
  await writeFile(join(directory, 'cluster.yaml'), clusterDocument({ ...cluster, settings, nodes }));
  return openSampleCluster(directory);
}

/** `settings.replication` for the sample cluster in a directory. */
export async function replicationOf(directory: string): Promise<{ user: string; password: string }> {
  const file = join(directory, 'replication-password');
  const line = await readFile(join(directory, 'replication.pgpass'), 'utf8');
  await writeFile(file, line.slice(line.lastIndexOf(':') + 1).trimEnd(), { mode: 0o600 });
  return { user: replicationUser, password: `file:${file}` };
}
