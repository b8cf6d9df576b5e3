import { flag, number, word } from '../../inventory/rules/rule.js';
import { systemForPlan } from '../../required-ports.js';
import { gatherFacts } from '../../plan-facts.js';
import { planVersionSwitch, switchStage } from '../../../core/kinds/version-switch/plan.js';
import { createSwitchActivities } from './change-level.js';
import { levelChange } from '../../inventory/policy/requirements.js';
import type { KindActivities } from '../kind.js';
import type { SwitchRunSpec } from '../../../core/kinds/version-switch/types.js';

export const switchActivities = {
  async plan(deps, { cluster, versionSwitch }, ctx) {
    const view = await systemForPlan(deps, cluster).observe(cluster, ctx);
    const facts = await gatherFacts(deps, cluster, view, /* target versions */ [], ctx);
    return planVersionSwitch({ ...facts, versionSwitch });
  },
  inspectStage: async ({ facts, versions }, spec) =>
    switchStage(spec.versionSwitch, await facts(versions.all)),
  activities: createSwitchActivities,
  document: { to: word, approval: flag, burnIn: number },
  permissions: { VersionSwitch: [] },
  policy: { changeLevel: ({ to }, grant) => levelChange(to, grant) },
} satisfies KindActivities<SwitchRunSpec>;
