import type { ClusterSpec, HostLookup, LaunchSpec, NodeId } from '../../../../../core/index.js';
import type { InPlaceRequest } from '../../../../../core/ports/in-place.js';
import type { MajorChange } from '../../../../../core/ports/node/majors.js';
import { isManaged } from '../../server/sessions.js';

export interface HostDeps {
  readonly host: HostLookup;
  readonly launch: (cluster: ClusterSpec, node: NodeId) => LaunchSpec;
}

export const changeOf = ({ cluster, to }: InPlaceRequest): MajorChange => ({
  to,
  artifacts: cluster.artifacts,
  isSupervised: isManaged(cluster),
});

export function upgradedCluster(deps: Pick<HostDeps, 'host'>, request: InPlaceRequest): ClusterSpec {
  const { cluster, to } = request;
  const nodes = cluster.nodes.map((node) => {
    const host = deps.host(node);
    return host.has('majors') ? { ...node, host: host.majors.upgraded(changeOf(request)) } : node;
  });
  // Later runs would otherwise require sudo rules for the packages of the old version.
  const artifacts = Object.entries(cluster.artifacts).filter(
    ([version, { packages }]) => !packages || Number.parseInt(version, 10) >= Number(to),
  );
  return { ...cluster, nodes, artifacts: Object.fromEntries(artifacts) };
}
