import { word } from '../../inventory/rules/rule.js';
import { planSwitchover, switchoverStage } from '../../../core/kinds/switchover/plan.js';
import { observeFacts } from '../../plan-facts.js';
import type { KindActivities } from '../kind.js';
import type { SwitchoverRunSpec } from '../../../core/kinds/switchover/types.js';

export const switchoverActivities = {
  plan: async (deps, { cluster, switchover }, ctx) =>
    planSwitchover(await observeFacts(deps, cluster, ctx), switchover),
  inspectStage: async ({ facts }, { switchover }) => switchoverStage(switchover, await facts()),
  document: { to: word, from: word },
  permissions: { Switchover: ['drain', 'stop'] },
} satisfies KindActivities<SwitchoverRunSpec>;
