import { type ClusterSpec, type DataSystem, type PortName, requirePorts } from '../core/index.js';
import type { ActivityDependencies } from './effect.js';

/**
 * Returns the cluster's system after checking that every host has the ports (optional host interfaces, such
 * as `data` or `exec`) that the system declares. Every plan starts here, so that a missing port cannot
 * interrupt a run.
 * @param additional The ports that the planned operation needs with any system.
 * @throws `SPEC_INVALID`.
 */
export function systemForPlan(
  deps: ActivityDependencies,
  cluster: ClusterSpec,
  additional: readonly PortName[] = [],
): DataSystem {
  const system = deps.system(cluster);
  const required = [...(system.requiredPorts?.(cluster) ?? []), ...additional];
  for (const node of cluster.nodes) requirePorts(deps.host(node), required);
  return system;
}
