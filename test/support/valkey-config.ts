import { appendFile, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Deployment } from '../../lab/valkey/deployment.js';

export const configFileOf = ({ directory }: Deployment, node: string): string =>
  join(directory, node, 'valkey.conf');

/**
 * Adds a setting that requires a restart to every node's file. The returned function expects that all nodes use the
 * setting, and that only `replicaof` has changed in the files.
 */
export async function editConfigFiles(sample: Deployment): Promise<() => Promise<void>> {
  const ids = sample.cluster.nodes.map(({ id }) => id);
  const readWithoutRole = async (id: string): Promise<string> =>
    (await readFile(configFileOf(sample, id), 'utf8')).replace(/^replicaof .*\n/m, '');
  for (const id of ids) await appendFile(configFileOf(sample, id), 'tcp-backlog 100\n');
  const edited = await Promise.all(ids.map(readWithoutRole));
  return async () => {
    expect(await Promise.all(ids.map(readWithoutRole))).toEqual(edited);
    for (const id of ids)
      expect(await sample.call(id, 'CONFIG', 'GET', 'tcp-backlog')).toBe('tcp-backlog\n100');
  };
}
