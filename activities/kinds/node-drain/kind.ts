import { word } from '../../inventory/rules/rule.js';
import { planNodeDrain } from '../../../core/kinds/node-drain/plan.js';
import { observeFacts } from '../../plan-facts.js';
import type { KindActivities } from '../kind.js';
import type { DrainRunSpec } from '../../../core/kinds/node-drain/types.js';

export const drainActivities = {
  plan: async (deps, { cluster, drain }, ctx) =>
    planNodeDrain({ ...(await observeFacts(deps, cluster, ctx)), drain }),
  document: { node: word },
  permissions: { NodeDrain: ['drain'] },
} satisfies KindActivities<DrainRunSpec>;
