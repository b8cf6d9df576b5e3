import { writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { ClusterSpec } from '../../core/index.js';
import {
  createValkeyCluster,
  type ValkeyCluster,
  valkeyExample,
  type ValkeyOptions,
} from '../../lab/valkey/cluster.js';

/**
 * Creates a Valkey primary and two replicas, set up as `replication.py` requires. The replicas do not persist
 * their upstream across restarts.
 */
export async function createValkeyReplication(
  where: Pick<ValkeyOptions, 'name' | 'directory'> = {},
): Promise<ValkeyCluster> {
  const adapter = await valkeyExample('replication.py');
  const sample = await createValkeyCluster({
    ...where,
    mode: 'replication',
    adapter,
    config: ['aclfile /dev/null'],
  });
  await sample.call('n1', 'HSET', 'rollgate:group', 'id', 'sample', 'epoch', '1');
  return sample;
}

/**
 * Returns the cluster with a variant of the example adapter.
 * @param lines Python code that replaces entries of the `verbs` dictionary
 */
export async function replicationWith(sample: ValkeyCluster, lines: string): Promise<ClusterSpec> {
  const [python = '', flags = '', example = ''] = await valkeyExample('replication.py');
  const path = join(sample.directory, 'adapter.py');
  const source = [
    `import sys; sys.path.insert(0, ${JSON.stringify(dirname(example))})`,
    'from replication import *',
    'verbs = {f.__name__: f for f in (describe, observe, write, read, erase, transfer, attach)}',
    lines,
    'serve(verbs)\n',
  ];
  await writeFile(path, source.join('\n'));
  return { ...sample.cluster, settings: { ...sample.cluster.settings, adapter: [python, flags, path] } };
}
