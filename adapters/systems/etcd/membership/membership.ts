import { type MembershipFacet, type NodeId, nodeSpec, RollgateError } from '../../../../core/index.js';
import { settingsOf } from '../client.js';
import type { EtcdDeps, EtcdOperation } from '../context.js';
import { peerUrl } from '../launch.js';
import { changeMembers, memberOf, readLeaderView } from './change.js';
import { removeMember } from './remove-member.js';
import { serviceManagedError, promoteLearner, startMember } from './start-member.js';

/**
 * Changes are made one at a time, and a new member joins as a learner. See
 * https://etcd.io/docs/v3.6/op-guide/runtime-configuration/ and
 * https://etcd.io/docs/v3.6/learning/design-learner/.
 */
export function createMembership(deps: EtcdDeps): MembershipFacet {
  return {
    async members(cluster, ctx) {
      const { members } = await readLeaderView({ ...deps, cluster, ctx });
      return members.map(({ id, node, role, started }) => ({ id, node, role, started }));
    },
    // Blocks an upgrade by member replacement if a service manager starts any of the nodes. With an empty
    // data directory, such a node follows its own configuration and might bootstrap a separate cluster.
    obstacles(cluster, nodes) {
      const withUnit = nodes.filter((id) => deps.host(nodeSpec(cluster, id)).lifecycle.usesServiceConfig);
      if (withUnit.length === 0) return [];
      const { message, remedy } = serviceManagedError(withUnit);
      return [{ code: 'STRATEGY_UNSUPPORTED', message, remedy }];
    },
    addLearner: (cluster, node, ctx) => addLearner({ ...deps, cluster, ctx }, node),
    startMember: (cluster, node, ctx) => startMember({ ...deps, cluster, ctx }, node),
    promoteLearner: (cluster, node, ctx) => promoteLearner({ ...deps, cluster, ctx }, node),
    removeMember: (cluster, node, options, ctx) => removeMember({ ...deps, cluster, ctx }, node, options),
  };
}

/** Adds the node to the member list as a learner, unless it is already listed. The node is not started. */
export async function addLearner(etcd: EtcdOperation, node: NodeId): Promise<void> {
  const url = peerUrl(settingsOf(etcd.cluster), node);
  const view = await changeMembers(etcd, {
    action: `add ${node} (${url}) as a learner`,
    remedy:
      'Make sure that every member has been running for at least 5 seconds and that the cluster has no other learner, then retry.',
    isApplied: (current) => memberOf(current, node) !== undefined,
    request: () => ({ path: '/v3/cluster/member/add', body: { peerURLs: [url], isLearner: true } }),
  });
  const matches = view.members.filter((m) => m.node === node);
  if (matches.length === 1) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${matches.length} entries in the member list have the peer address of ${node}`,
    'Remove the unstarted member with etcdctl member remove, then retry.',
  );
}
