import { type RunSpec, documentOf, clustersOf, specIn } from '../core/run/documents.js';
import { type ActivityDependencies, reading } from './effect.js';
import { allKinds } from '../core/kinds/registry.js';
import type { EffectContext } from '../core/ports/context.js';
import type { Plan } from '../core/plan/plan.js';
import { activitiesOf } from './kinds/registry.js';
import { withCalendars, withStageCalendars } from '../core/schedule/plan-schedule.js';
import { merge } from '../core/kinds/kind.js';
import type { PlanActivities } from '../core/run/all-activities.js';
import { makePipelinePlan } from './pipeline.js';

const calendarDocuments = (spec: RunSpec) => [documentOf(spec), ...clustersOf(spec)];

export function createPlanActivities(deps: ActivityDependencies) {
  const planners = allKinds.map((kind) => ({
    [kind.planActivity]: async (input: object, ctx: EffectContext): Promise<Plan> => {
      const spec = specIn(kind, input);
      const plan = await activitiesOf(spec).plan(deps, spec, ctx);
      return kind.ignoresWindows ? plan : withCalendars(plan, calendarDocuments(spec), Date.now());
    },
  }));
  return reading(deps, {
    ...(merge(planners) as PlanActivities),
    makePipelinePlan: async (input, ctx) =>
      withStageCalendars(
        await makePipelinePlan(deps, input, ctx),
        input.stages.map(calendarDocuments),
        Date.now(),
      ),
  });
}
