import {
  type ClusterSpec,
  type DataSystem,
  type PortName,
  requirePorts,
  RollgateError,
} from '../core/index.js';
import type { ActivityDependencies } from './effect.js';

/**
 * Every plan starts here, so that a missing port cannot interrupt a run.
 * @param additional The ports that the planned operation needs with any system.
 * @throws `SPEC_INVALID`.
 */
export function systemForPlan(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  additional: readonly PortName[] = [],
): DataSystem {
  const system = deps.system(cluster);
  const required = system.requiredPorts?.(cluster) ?? [];
  for (const host of cluster.nodes.map(deps.host)) {
    if (host.has('template') && !required.every(host.has)) {
      throw new RollgateError(
        'SPEC_INVALID',
        `system ${cluster.system} is not supported on host kind "${host.node.host.kind}", because it needs access to the node's files or commands`,
        'Use etcd, Vault, or an adapter with "runs: worker". See docs/kubernetes.md.',
      );
    }
    requirePorts(host, [...required, ...additional]);
  }
  return system;
}
