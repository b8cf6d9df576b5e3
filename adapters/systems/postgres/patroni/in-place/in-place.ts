import type { ClusterSpec } from '../../../../../core/index.js';
import type { InPlaceFacet, InPlaceView } from '../../../../../core/ports/in-place.js';
import { createInPlace } from '../../in-place/in-place.js';
import { createServiceSupervisor } from '../../in-place/service-supervisor.js';
import { isManaged } from '../../server/sessions.js';
import { repmgrInPlaceObstacles } from '../../upgrade/repmgr/checks.js';
import { type PatroniFacts, readPatroni } from '../facts.js';
import { hasTag } from '../status.js';
import { checkPatroni } from './checks.js';
import type { Dependencies } from './member.js';
import { createPatroniSupervisor } from './supervisor.js';

const notes = [
  'Patroni is in maintenance mode, without automatic failover, from shortly before the outage until clients have resumed',
  'rollgate changes bin_dir, data_dir, config_dir and the data directory of replica creation commands in the Patroni configuration file of each node. Make the same change in your configuration management',
];

/** A rollback can promote the spare, so a member that is tagged `nofailover` must not be selected. */
function withPromotionTags(cluster: ClusterSpec, { shared }: PatroniFacts): ClusterSpec {
  const members = typeof shared === 'string' ? [] : shared.cluster.members;
  const isBarred = (id: string): boolean => members.some((m) => m.name === id && hasTag(m, 'nofailover'));
  return {
    ...cluster,
    nodes: cluster.nodes.map((node) => (isBarred(node.id) ? { ...node, promote: 'never' } : node)),
  };
}

export function inPlaceWithManagers(deps: Dependencies): InPlaceFacet {
  const [patroni, services] = [createPatroniSupervisor(deps), createServiceSupervisor(deps)];
  const base = createInPlace(deps, (cluster) => (isManaged(cluster) ? patroni : services));
  return {
    ...base,
    async inspect(request, ctx): Promise<InPlaceView> {
      const { cluster } = request;
      const facts = isManaged(cluster) ? await readPatroni(deps.client, cluster) : undefined;
      const view = await base.inspect(
        { ...request, cluster: facts ? withPromotionTags(cluster, facts) : cluster },
        ctx,
      );
      if (view.unfinished) return view;
      const obstacles = await (facts
        ? checkPatroni(deps, request, facts, view.layout, ctx)
        : repmgrInPlaceObstacles(deps.sessions, cluster));
      return {
        ...view,
        obstacles: [...view.obstacles, ...obstacles],
        notes: [...view.notes, ...(facts ? notes : [])],
      };
    },
  };
}
