import type { Plan } from '../plan/plan.js';

export const refusedByPolicy = (plan: Plan, message: string, remedy: string): Plan => ({
  ...plan,
  kind: 'refused',
  steps: [],
  refusals: [...plan.refusals, { code: 'POLICY_VIOLATED', message, remedy }],
});
