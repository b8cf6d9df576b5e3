import { type ClusterSpec, type EffectContext, type NodeId, nodeSpec } from '../../../../core/index.js';
import type { GrowthFacet } from '../../../../core/ports/growth.js';
import { growthByMembership } from '../../growth-by-membership.js';
import type { EtcdDeps } from '../context.js';
import { launch } from '../launch.js';
import { createMembership } from '../membership/membership.js';
import { removeFromList } from '../membership/remove-member.js';
import { observe } from '../observe.js';
import { inspectGrowth } from './inspect.js';
import { startBlocker, joinCluster, leaveCluster, unblockUnit } from './unit-join.js';

/**
 * If rollgate starts the node itself, the node joins the cluster on its first start. If a systemd unit starts
 * it, rollgate first syncs the data outside the unit and blocks the unit until the data is complete (see
 * unit-join.ts).
 */
export function createGrowth(deps: EtcdDeps): GrowthFacet {
  const direct = createMembership(deps);
  // Returns the context for the unit operations, or a falsy value if rollgate starts the node itself.
  const asUnitNode = (cluster: ClusterSpec, node: NodeId, ctx: EffectContext) =>
    deps.host(nodeSpec(cluster, node)).lifecycle.usesServiceConfig && { ...deps, cluster, node, ctx };
  return growthByMembership({
    host: deps.host,
    launch,
    startBlocker,
    observe: (cluster, ctx) => observe({ ...deps, cluster, ctx }),
    inspect: (cluster, wanted, _state, ctx) => inspectGrowth({ ...deps, cluster, ctx }, wanted),
    membership: {
      ...direct,
      addLearner(cluster, node, ctx) {
        const unit = asUnitNode(cluster, node, ctx);
        return unit ? joinCluster(unit) : direct.addLearner(cluster, node, ctx);
      },
      async startMember(cluster, node, ctx) {
        const unit = asUnitNode(cluster, node, ctx);
        if (unit) await unblockUnit(unit);
        await direct.startMember(cluster, node, ctx);
      },
      // `growthByMembership` stops the node and moves its data aside afterward.
      async removeMember(cluster, node, _limits, ctx) {
        const unit = asUnitNode(cluster, node, ctx);
        await (unit ? leaveCluster(unit) : removeFromList({ ...deps, cluster, ctx }, node));
      },
    },
  });
}
