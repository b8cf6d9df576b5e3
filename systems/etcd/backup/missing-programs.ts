import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { asObstacle } from '../../../core/as-obstacle.js';
import type { Obstacle } from '../../../core/index.js';
import type { EtcdOperation } from '../context.js';
import { askStatuses, seriesOf } from '../status.js';
import { programNames } from './verify-restore.js';

/**
 * A backup is restored by the programs of the version that its member runs: before the start, and again before the cluster version
 * changes. Those in a declared directory are looked at with it; others must be on the worker.
 */
export async function missingPrograms(
  etcd: EtcdOperation,
  targets: readonly string[],
): Promise<readonly Obstacle[]> {
  const { cluster, ctx, host } = etcd;
  const node = cluster.nodes.find((n) => host(n).lifecycle.usesServiceConfig);
  if (!node) return [];
  const running = (await askStatuses(etcd)).flatMap((s) => s.status?.version ?? []);
  const later = targets.filter((target) => running.some((version) => seriesOf(version) !== seriesOf(target)));
  const found: Obstacle[] = [];
  for (const version of new Set([...running, ...later])) {
    const artifact = cluster.artifacts[version];
    if (artifact?.path !== undefined) continue;
    const directory = await mkdtemp(join(tmpdir(), 'rollgate-programs-'));
    try {
      await host(node).scratch.fetchBinaries(version, artifact, { names: programNames, directory }, ctx);
    } catch (error) {
      ctx.signal.throwIfAborted();
      found.push(asObstacle(error));
    } finally {
      await rm(directory, { recursive: true });
    }
  }
  return found;
}
