import { chown, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { layoutOf } from '../../adapters/hosts/local/layout.js';
import { resolveOwner } from '../../adapters/hosts/local/run-as.js';
import { freePort } from '../free-port.js';
import { clusterDocument, replicationUser, sampleNode } from './configuration.js';
import { openSampleCluster, type SampleCluster } from './sample-cluster.js';

/** Adds nodes with empty directories to a sample cluster's file, for tests of `rollgate grow`. */
export async function withSpareNodes(
  { cluster, directory }: SampleCluster,
  ids: readonly string[],
): Promise<SampleCluster> {
  const nodes = [...cluster.nodes];
  for (const id of ids) nodes.push(sampleNode(id, await freePort(), directory));
  for (const layout of nodes.map(layoutOf)) {
    await mkdir(layout.directory, { recursive: true, mode: 0o755 });
    // The node's user must be able to create the base backup next to the data directory.
    const owner = await resolveOwner(layout);
    if (owner) await chown(layout.directory, owner.uid, owner.gid);
  }
  const settings = { ...cluster.settings, replication: await replicationOf(directory) };
  await writeFile(join(directory, 'cluster.yaml'), clusterDocument({ ...cluster, settings, nodes }));
  return openSampleCluster(directory);
}

/** Writes a sample cluster's replication password to a file and returns its `settings.replication`. */
export async function replicationOf(directory: string): Promise<{ user: string; password: string }> {
  const file = join(directory, 'replication-password');
  const line = await readFile(join(directory, 'replication.pgpass'), 'utf8');
  await writeFile(file, line.slice(line.lastIndexOf(':') + 1).trimEnd(), { mode: 0o600 });
  return { user: replicationUser, password: `file:${file}` };
}
