import { type ClusterSpec, type NodeId, nodeSpec } from '../../../core/index.js';
import type { GrowthFacet } from '../../../core/ports/growth.js';
import { growthByMembership } from '../../growth-by-membership.js';
import { launch } from '../launch.js';
import type { MembershipDeps } from '../membership/change.js';
import { createMembership } from '../membership/membership.js';
import { unlist } from '../membership/remove-member.js';
import { observe } from '../observe.js';
import { inspectGrowth } from './inspect.js';
import { bar, join, leave, liftBar } from './under-unit.js';

/** A node that is started as we say joins by its first start. One that has a unit is made whole before the unit may start it. */
export function createGrowth(deps: MembershipDeps): GrowthFacet {
  const plain = createMembership(deps);
  const unitOf = (cluster: ClusterSpec, node: NodeId) =>
    deps.host(nodeSpec(cluster, node)).startsAsBefore && { ...deps, cluster, node };
  return growthByMembership({
    host: deps.host,
    launch,
    bar,
    observe: (cluster, ctx) => observe(deps, cluster, ctx),
    inspect: (cluster, wanted, _seen, ctx) => inspectGrowth(deps, cluster, wanted, ctx),
    membership: {
      ...plain,
      addLearner(cluster, node, ctx) {
        const unit = unitOf(cluster, node);
        return unit ? join(unit, ctx) : plain.addLearner(cluster, node, ctx);
      },
      async startMember(cluster, node, ctx) {
        const unit = unitOf(cluster, node);
        if (unit) await liftBar(unit, ctx);
        await plain.startMember(cluster, node, ctx);
      },
      // The growth itself stops it, and sets its data aside.
      async removeMember(cluster, node, _limits, ctx) {
        const unit = unitOf(cluster, node);
        await (unit ? leave(unit, ctx) : unlist(deps, cluster, node, ctx));
      },
    },
  });
}
