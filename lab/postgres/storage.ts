import { execFile } from 'node:child_process';
import { chown, mkdir, readdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { nodeSpec } from '../../core/index.js';
import { layoutOf } from '../../adapters/hosts/local/layout.js';
import type { SampleCluster } from './sample-cluster.js';

/* Helpers for testing storage changes on a local sample PostgreSQL cluster. */

export const dataOf = ({ cluster }: SampleCluster, node: string): string =>
  layoutOf(nodeSpec(cluster, node)).dataDir;

/** Creates a directory that simulates a new disk. The servers can write to it and next to their data. */
export async function newDisk(sample: SampleCluster): Promise<string> {
  const disk = join(sample.directory, 'disk');
  await mkdir(disk);
  for (const { id } of sample.cluster.nodes) {
    const { uid, gid } = await stat(dataOf(sample, id));
    for (const path of [disk, dirname(dataOf(sample, id))]) await chown(path, uid, gid);
  }
  return disk;
}

/** Lists the files and slots that a storage change has left in or next to a node's data directory. */
export async function findStorageLeftovers(sample: SampleCluster, node: string): Promise<string[]> {
  const data = dataOf(sample, node);
  const names = [
    ...(await readdir(data)),
    ...(await readdir(dirname(data))),
    ...(await readdir(join(data, 'pg_replslot'))),
  ];
  return names.filter((name) => /rollgate.(storage|other|old|new|trial|password)|PGSQL/.test(name));
}

/**
 * Runs `pg_checksums --check` on a stopped node and returns its summary.
 * @throws Error if checksums are disabled or invalid
 */
export async function checkPages({ cluster }: SampleCluster, node: string): Promise<string> {
  const { current, dataDir } = layoutOf(nodeSpec(cluster, node));
  const { stdout } = await promisify(execFile)(join(current, 'bin/pg_checksums'), ['--check', '-D', dataDir]);
  return /Bad checksums: *\d+/.exec(stdout)?.[0].replace(/ +/g, ' ') ?? stdout;
}
