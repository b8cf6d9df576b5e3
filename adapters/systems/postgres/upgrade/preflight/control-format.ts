import { asObstacle } from '../../../../../core/as-obstacle.js';
import type { EffectContext, NodeHost, Obstacle } from '../../../../../core/index.js';
import { readControl } from '../switchover/control-file.js';

/** Starting a node requires its control file, so an unknown format must be found before the node is stopped. */
export async function controlFileObstacles(host: NodeHost, ctx: EffectContext): Promise<Obstacle[]> {
  try {
    await readControl(host, ctx).catch((error: unknown) => {
      if (asObstacle(error).code !== 'FORMAT_UNKNOWN') throw error;
      // A read that overlaps the server's write has an incorrect checksum.
      return readControl(host, ctx);
    });
    return [];
  } catch (error) {
    const { id } = host.node;
    const obstacle = asObstacle(error, id);
    // The trial start reports a host or data directory that cannot be read.
    if (obstacle.code !== 'FORMAT_UNKNOWN') return [];
    return [{ ...obstacle, message: `could not parse the control file of ${id}: ${obstacle.message}` }];
  }
}
