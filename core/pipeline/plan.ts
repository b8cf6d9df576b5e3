import { hashOf } from '../plan/hash.js';
import type { PlanFacts } from '../plan/input.js';
import type { PipelinePlan, Plan } from '../plan/plan.js';
import type { Projection, ObservedStage } from './projection.js';
import { describeStageRollback, pointOfNoReturnIn } from './reversibility.js';
import type { RunSpec } from '../run/documents.js';

/**
 * Each stage is planned against the expected result of the earlier ones, so that a missing artifact, invalid
 * version path or blocker is reported before anything changes.
 */
export function planPipeline(stages: readonly ObservedStage[], digest: PlanFacts['digest']): PipelinePlan {
  let projection: Projection = {};
  const planned = stages.map(({ name, kind, planAfter }) => {
    const { plan, after } = planAfter(projection);
    projection = after;
    return { name, kind, plan };
  });
  const irreversible = planned.flatMap(({ name, kind, plan }) => {
    const step = pointOfNoReturnIn(kind, plan);
    return step === undefined ? [] : [{ stage: name, step }];
  });
  return {
    kind: overallVerdict(planned.map((s) => s.plan.kind)),
    hash: hashOf(
      planned.map((s) => s.plan.hash),
      digest,
    ),
    stages: planned.map(({ name, kind, plan }) => ({
      name,
      plan,
      operation: kind,
      rollback: describeStageRollback(kind, plan),
    })),
    pointOfNoReturn: irreversible[0],
  };
}

function overallVerdict(kinds: readonly Plan['kind'][]): Plan['kind'] {
  if (kinds.includes('refused')) return 'refused';
  return kinds.every((k) => k === 'done') ? 'done' : 'possible';
}

/** Applies a further check to the plan of each stage. The hash is unchanged. */
export function withStagePlans(
  pipeline: PipelinePlan,
  specs: readonly RunSpec[],
  check: (plan: Plan, spec: RunSpec) => Plan,
): PipelinePlan {
  const stages = pipeline.stages.map((s, i) => (specs[i] ? { ...s, plan: check(s.plan, specs[i]) } : s));
  return { ...pipeline, stages, kind: overallVerdict(stages.map(({ plan }) => plan.kind)) };
}
