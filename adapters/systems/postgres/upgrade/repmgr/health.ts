import type { NodeId } from '../../../../../core/index.js';
import type { HealthCheck } from '../../../../../core/ports/safety.js';
import { ifReachable, type Server } from '../../server/primary.js';
import type { Sessions } from '../../server/sessions.js';
import { readDaemon } from './daemon.js';
import { findRepmgr } from './metadata.js';

const prefix = 'repmgrd runs on ';

/**
 * Checks repmgrd on each node, because a failover neither promotes nor repoints a node without it.
 * @param expected The checks that passed in the plan.
 */
export async function daemonChecks(
  sessions: Sessions,
  { cluster, node: primary }: Server,
  expected?: readonly string[],
): Promise<HealthCheck[]> {
  const members = cluster.nodes.map(({ id }) => id);
  const nodes =
    expected?.flatMap((name) => (name.startsWith(prefix) ? name.slice(prefix.length) : [])) ?? members;
  const repmgr = nodes.length > 0 && (await findRepmgr(sessions, cluster, primary));
  if (!repmgr) return [];
  const check = async (node: NodeId): Promise<HealthCheck[]> => {
    const name = prefix + node;
    // The run has removed the node.
    if (!members.includes(node)) return [{ name }];
    const daemon = await ifReachable(readDaemon(sessions, repmgr, node));
    if (!daemon) return [];
    const problem = { message: `repmgrd is not running on ${node}`, remedy: `start repmgrd on ${node}` };
    return [{ name, problem: daemon.running ? undefined : problem }];
  };
  return (await Promise.all(nodes.map(check))).flat();
}
