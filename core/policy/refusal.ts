import type { Plan } from '../plan/plan.js';
import type { ClusterSpec } from '../spec.js';

export const refusedByPolicy = (plan: Plan, message: string, remedy: string): Plan => ({
  ...plan,
  kind: 'refused',
  steps: [],
  refusals: [...plan.refusals, { code: 'POLICY_VIOLATED', message, remedy }],
});

export function withoutInventory(plan: Plan, clusters: readonly ClusterSpec[]): Plan {
  if (!clusters.some((c) => c.policy) || plan.refusals.some((r) => r.code === 'POLICY_VIOLATED')) return plan;
  return refusedByPolicy(
    plan,
    "the cluster has a policy that cannot be enforced, because it is not in the worker's inventory",
    'Put the cluster file in a directory on each worker host, and start the workers with --clusters DIR.',
  );
}
