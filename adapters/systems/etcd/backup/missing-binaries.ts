import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { asObstacle } from '../../../../core/as-obstacle.js';
import type { Obstacle } from '../../../../core/index.js';
import { type EtcdOperation, runsInContainers } from '../context.js';
import { readStatuses, seriesOf } from '../status.js';
import { binaryNames } from './verify-restore.js';

/**
 * Checks during planning that the worker can obtain `etcd` and `etcdutl`, and returns a blocker for each
 * version that it cannot obtain. A run verifies each backup by restoring it on the worker host, with the
 * version that the member runs at that time. The check fetches the binaries and then discards them.
 * @param targets The versions that the run will install.
 */
export async function checkRestoreBinaries(
  etcd: EtcdOperation,
  targets: readonly string[],
): Promise<readonly Obstacle[]> {
  const { cluster, ctx, host } = etcd;
  // If rollgate starts etcd itself, the binaries are in declared directories. Only nodes that a service
  // manager starts may need a fetch, and the first such node represents them all.
  const node = cluster.nodes.find((n) => host(n).lifecycle.usesServiceConfig);
  if (!node || runsInContainers(etcd, cluster)) return [];
  const running = (await readStatuses(etcd)).flatMap((s) => s.status?.version ?? []);
  // The first backup uses a running version. Another backup precedes a change of the cluster version, which
  // happens only for a target in another release series.
  const otherSeries = targets.filter((target) =>
    running.some((version) => seriesOf(version) !== seriesOf(target)),
  );
  const obstacles: Obstacle[] = [];
  for (const version of new Set([...running, ...otherSeries])) {
    const artifact = cluster.artifacts[version];
    // Another preflight check covers versions with a directory in `spec.artifacts`.
    if (artifact?.path !== undefined) continue;
    const directory = await mkdtemp(join(tmpdir(), 'rollgate-programs-'));
    try {
      await host(node).scratch.fetchBinaries(version, artifact, { names: binaryNames, directory }, ctx);
    } catch (error) {
      ctx.signal.throwIfAborted();
      obstacles.push(asObstacle(error));
    } finally {
      await rm(directory, { recursive: true });
    }
  }
  return obstacles;
}
