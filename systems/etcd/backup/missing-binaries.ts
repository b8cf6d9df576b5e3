import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { asObstacle } from '../../../core/as-obstacle.js';
import type { Obstacle } from '../../../core/index.js';
import type { EtcdOperation } from '../context.js';
import { readStatuses, seriesOf } from '../status.js';
import { binaryNames } from './verify-restore.js';

/**
 * Checks during planning that the worker can obtain the binaries for the test restore of a backup. The
 * restore uses the version that the member runs. Backups are taken at the start of a run and before the
 * cluster version changes, so targets in another release series are needed too. Versions with a declared
 * directory are skipped, because the artifact check covers them.
 */
export async function checkRestoreBinaries(
  etcd: EtcdOperation,
  targets: readonly string[],
): Promise<readonly Obstacle[]> {
  const { cluster, ctx, host } = etcd;
  const node = cluster.nodes.find((n) => host(n).lifecycle.usesServiceConfig);
  if (!node) return [];
  const running = (await readStatuses(etcd)).flatMap((s) => s.status?.version ?? []);
  const otherSeries = targets.filter((target) =>
    running.some((version) => seriesOf(version) !== seriesOf(target)),
  );
  const obstacles: Obstacle[] = [];
  for (const version of new Set([...running, ...otherSeries])) {
    const artifact = cluster.artifacts[version];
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
