import { type ClusterSpec, type EffectContext, type NodeId, nodeSpec } from '../../../core/index.js';
import type { GrowthFacet } from '../../../core/ports/growth.js';
import { growthByMembership } from '../../growth-by-membership.js';
import type { EtcdDeps } from '../context.js';
import { launch } from '../launch.js';
import { createMembership } from '../membership/membership.js';
import { unlist } from '../membership/remove-member.js';
import { observe } from '../observe.js';
import { inspectGrowth } from './inspect.js';
import { bar, join, leave, liftBar } from './under-unit.js';

/** A node that is started as we say joins by its first start. One that has a unit is made whole before the unit may start it. */
export function createGrowth(deps: EtcdDeps): GrowthFacet {
  const plain = createMembership(deps);
  const unitOf = (cluster: ClusterSpec, node: NodeId, ctx: EffectContext) =>
    deps.host(nodeSpec(cluster, node)).lifecycle.usesServiceConfig && { ...deps, cluster, node, ctx };
  return growthByMembership({
    host: deps.host,
    launch,
    bar,
    observe: (cluster, ctx) => observe({ ...deps, cluster, ctx }),
    inspect: (cluster, wanted, _seen, ctx) => inspectGrowth({ ...deps, cluster, ctx }, wanted),
    membership: {
      ...plain,
      addLearner(cluster, node, ctx) {
        const unit = unitOf(cluster, node, ctx);
        return unit ? join(unit) : plain.addLearner(cluster, node, ctx);
      },
      async startMember(cluster, node, ctx) {
        const unit = unitOf(cluster, node, ctx);
        if (unit) await liftBar(unit);
        await plain.startMember(cluster, node, ctx);
      },
      // The growth itself stops it, and sets its data aside.
      async removeMember(cluster, node, _limits, ctx) {
        const unit = unitOf(cluster, node, ctx);
        await (unit ? leave(unit) : unlist({ ...deps, cluster, ctx }, node));
      },
    },
  });
}
