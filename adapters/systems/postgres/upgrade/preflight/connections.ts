import { plural } from '../../../../../core/format.js';
import type { ClusterSpec, NodeId, Obstacle } from '../../../../../core/index.js';
import { isUnreachable } from '../../server/primary.js';
import { scalar, sqlState } from '../../server/query.js';
import { applicationName, type Sessions } from '../../server/sessions.js';

/** The connections that a run uses on one node, with the default probe. */
const needed = 16;
const tooManyConnections = '53300';

/** A session that is still logging in has no name yet, and often belongs to another check. Its state is `starting` or null. */
const available = `
  SELECT current_setting('max_connections')::int - count(*)::int FROM pg_stat_activity
   WHERE backend_type = 'client backend' AND state <> 'starting' AND application_name NOT LIKE '${applicationName}%'`;

/**
 * Reports nodes on which applications leave too few free connections for a run. Other checks report
 * unreachable nodes.
 */
export async function connectionObstacles(
  sessions: Sessions,
  cluster: ClusterSpec,
  nodes: readonly NodeId[],
): Promise<Obstacle[]> {
  const obstacles = nodes.map(async (node) => {
    try {
      const free =
        (await sessions.withClient(cluster, node, (client) => scalar<number>(client, available))) ?? 0;
      const observed = `only ${free} free ${plural(free, 'connection')}, including those reserved for superusers`;
      return free < needed ? [shortage(node, observed)] : [];
    } catch (error) {
      if (!isUnreachable(error)) throw error;
      return sqlState(error.cause) === tooManyConnections ? [shortage(node, 'no free connections')] : [];
    }
  });
  return (await Promise.all(obstacles)).flat();
}

const shortage = (node: NodeId, observed: string): Obstacle => ({
  code: 'PG_FEW_CONNECTIONS',
  node,
  message: `${node} has ${observed}. A run needs ${needed} connections with the default write probe, plus two for each writer that you add with probe.writers`,
  remedy: `Shrink the applications' connection pools until ${needed} connections are free. Alternatively, set superuser_reserved_connections to ${needed} and raise max_connections accordingly, which requires a restart.`,
  acceptAs: 'few-connections',
});
