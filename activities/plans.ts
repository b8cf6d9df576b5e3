import { type RunSpec, documentOf, clustersOf, specIn } from '../core/run/documents.js';
import { asChecks } from '../adapters/util/check-queue.js';
import { type ActivityDependencies, reading } from './effect.js';
import { allKinds, kindOfSpec } from '../core/kinds/registry.js';
import type { EffectContext } from '../core/ports/context.js';
import type { Plan } from '../core/plan/plan.js';
import { activitiesOf } from './kinds/registry.js';
import { withCalendars } from '../core/schedule/plan-schedule.js';
import { merge } from '../core/kinds/kind.js';
import type { PlanActivities } from '../core/run/all-activities.js';
import { makePipelinePlan } from './pipeline.js';
import { withStagePlans } from '../core/pipeline/plan.js';
import { withoutInventory } from '../core/policy/refusal.js';
import { citeRehearsal } from './kinds/rehearsal/citation.js';

export function createPlanActivities(deps: ActivityDependencies) {
  function complete(plan: Plan, spec: RunSpec): Plan {
    const clusters = clustersOf(spec);
    const documents = kindOfSpec(spec).ignoresWindows ? [] : [documentOf(spec), ...clusters];
    return withCalendars(
      deps.lacksInventory ? withoutInventory(plan, clusters) : plan,
      documents,
      Date.now(),
    );
  }
  const planners = allKinds.map((kind) => ({
    [kind.planActivity]: async (input: object, ctx: EffectContext): Promise<Plan> => {
      const spec = specIn(kind, input);
      const plan = await asChecks(() => activitiesOf(spec).plan(deps, spec, ctx));
      return complete(await citeRehearsal(deps, spec, plan, ctx), spec);
    },
  }));
  return reading(deps, {
    ...(merge(planners) as PlanActivities),
    makePipelinePlan: async (input, ctx) =>
      withStagePlans(await asChecks(() => makePipelinePlan(deps, input, ctx)), input.stages, complete),
  });
}
