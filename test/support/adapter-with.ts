import { chmod, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { ClusterSpec } from '../../core/index.js';
import { inCheckout } from '../../lab/checkout.js';
import type { ShelfCluster } from '../../lab/shelf/cluster.js';

/**
 * Returns the cluster with a wrapper that runs the shell code `lines` before the adapter of shelf, the lab's
 * sample service. The code can read `$verb` and call the real adapter as `honest`.
 */
export async function adapterWith(sample: ShelfCluster, lines: string): Promise<ClusterSpec> {
  const path = join(sample.directory, 'adapter');
  const honest = `honest() { "${inCheckout('lab/shelf/adapter.sh')}" "$@"; }`;
  await writeFile(path, `#!/usr/bin/env bash\n${honest}\nverb=$2\n${lines}\nhonest "$@"\n`);
  await chmod(path, 0o755);
  const adapter = [path, sample.program('2.0.0')];
  return { ...sample.cluster, settings: { ...sample.cluster.settings, adapter } };
}
