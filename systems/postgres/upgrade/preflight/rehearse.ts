import type { ClusterSpec, EffectContext, Obstacle } from '../../../../core/index.js';
import { parseConninfo, targetsOf, withTargets } from '../../server/conninfo.js';
import { connectionTo } from '../replica.js';
import type { SwitchoverDependencies } from '../switchover/control-file.js';
import { usesVirtualIp } from '../virtual-ip.js';
import { clientsTurnedAway } from './client-rules.js';
import { type LogIn, type Pair, tryLogIns } from './log-ins.js';
import { type Answering, askAll } from './node.js';
import { hangingCommits } from './quorum.js';
import { pairsToTry } from './sample.js';

/** Obstacles to a switchover to any of `heirs` that only a try can show. */
export async function rehearse(
  deps: SwitchoverDependencies,
  cluster: ClusterSpec,
  heirs: readonly string[],
  ctx: EffectContext,
  staying: readonly string[] = [],
): Promise<readonly Obstacle[]> {
  const { nodes, silent } = await askAll(deps.sessions, cluster);
  const connection = (follower: Answering, heir: Answering): Promise<LogIn['connection']> => {
    const options = follower.conninfo || heir.conninfo;
    const conninfo = parseConninfo(connectionTo(cluster, follower.id, heir.id, options));
    // The other hosts of a list would let it in as well.
    return Promise.resolve({ conninfo: withTargets(conninfo, targetsOf(conninfo).slice(0, 1)) });
  };
  // A connection through the virtual IP does not prove that the login works at the primary's own address.
  const indirect = nodes.filter((n) => usesVirtualIp(cluster, n.conninfo)).map((n) => n.id.toLowerCase());
  const following = nodes
    .filter((n) => !staying.includes(n.id))
    .map((n) => ({ ...n, standbys: n.standbys.filter((s) => !indirect.includes(s.name.toLowerCase())) }));
  const pairs = await pairsToTry(deps.sessions, cluster, pairsOf(following, heirs), heirs);
  const [logIns, clients] = await Promise.all([
    tryLogIns(deps, cluster, pairs, connection, ctx),
    clientsTurnedAway(deps.sessions, cluster, nodes, heirs),
  ]);
  return [...silent, ...hangingCommits(cluster, nodes, heirs, staying), ...logIns, ...clients];
}

/** All other nodes have to follow a new primary, the present one too. A pair that streams already needs no try. */
export const pairsOf = (nodes: readonly Answering[], heirs: readonly string[]): Pair[] =>
  nodes
    .filter((heir) => heirs.includes(heir.id))
    .flatMap((heir) =>
      nodes
        .filter((n) => n.id !== heir.id && n.spec.group === heir.spec.group)
        .filter((n) => !heir.standbys.some((s) => s.name.toLowerCase() === n.id.toLowerCase()))
        .map((follower) => ({ follower, heir })),
    );
