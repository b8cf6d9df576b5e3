import type { Plan } from '../plan/plan.js';

/**
 * A worker calls this if the run would violate the cluster's policy, and the workflow calls it if the worker
 * cannot enforce a declared policy.
 */
export const refusedByPolicy = (plan: Plan, message: string, remedy: string): Plan => ({
  ...plan,
  kind: 'refused',
  steps: [],
  refusals: [...plan.refusals, { code: 'POLICY_VIOLATED', message, remedy }],
});
