import type { ClusterSpec, EffectContext, Obstacle } from '../../../../../core/index.js';
import { namesNodeAddresses, parseConninfo, targetsOf, withTargets } from '../../server/conninfo.js';
import { connectionTo } from '../replica.js';
import type { SwitchoverDependencies } from '../switchover/control-file.js';
import { usesVirtualIp } from '../virtual-ip.js';
import { clientRuleObstacles } from './client-rules.js';
import { type LoginTest, type ReplicationPair, checkLogins } from './logins.js';
import { type PreflightNode, readPreflightNodes } from './node.js';
import { quorumObstacles } from './quorum.js';
import { pairsToTry } from './sample.js';

/** @param staying Replicas that keep their upstream after the switchover. */
export async function checkSwitchover(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  candidates: readonly string[],
  ctx: EffectContext,
  staying: readonly string[] = [],
): Promise<readonly Obstacle[]> {
  const { nodes, unreachable } = await readPreflightNodes(deps.sessions, cluster);
  const connection = (
    follower: PreflightNode,
    candidate: PreflightNode,
  ): Promise<LoginTest['connection']> => {
    // A primary may have no `primary_conninfo`. It then inherits the candidate's options, as it would when it
    // rejoins.
    const options = follower.conninfo || candidate.conninfo;
    const conninfo = parseConninfo(connectionTo(cluster, follower.id, candidate.id, options));
    // Test only the first host of a list, because a fallback to another host would hide a failure.
    return Promise.resolve({ conninfo: withTargets(conninfo, targetsOf(conninfo).slice(0, 1)) });
  };
  // A connection through the virtual IP or a host name does not prove that the login works at the primary's address.
  // Such replicas are removed from `standbys`, so that `replicationPairs` does not skip them.
  const indirect = nodes
    .filter((n) => usesVirtualIp(cluster, n.conninfo) || !namesNodeAddresses(cluster, n.id, n.conninfo))
    .map((n) => n.id.toLowerCase());
  const following = nodes
    .filter((n) => !staying.includes(n.id))
    .map((n) => ({ ...n, standbys: n.standbys.filter((s) => !indirect.includes(s.name.toLowerCase())) }));
  const pairs = await pairsToTry(deps.sessions, cluster, replicationPairs(following, candidates), candidates);
  const [logins, clients] = await Promise.all([
    checkLogins(deps, cluster, pairs, connection, ctx),
    clientRuleObstacles(deps.sessions, cluster, nodes, candidates),
  ]);
  return [...unreachable, ...quorumObstacles(cluster, nodes, candidates, staying), ...logins, ...clients];
}

/**
 * Pairs each candidate with every other node of its group, including the primary, unless that node already
 * streams from it.
 */
export const replicationPairs = (
  nodes: readonly PreflightNode[],
  candidates: readonly string[],
): ReplicationPair[] =>
  nodes
    .filter((candidate) => candidates.includes(candidate.id))
    .flatMap((candidate) =>
      nodes
        .filter((n) => n.id !== candidate.id && n.spec.group === candidate.spec.group)
        .filter((n) => !candidate.standbys.some((s) => s.name.toLowerCase() === n.id.toLowerCase()))
        .map((follower) => ({ follower, candidate })),
    );
