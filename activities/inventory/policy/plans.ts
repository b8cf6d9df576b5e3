import { documentOf, type RunSpec } from '../../../core/index.js';
import type { PipelinePlan, Plan, PlanStep } from '../../../core/plan/plan.js';
import { refusedByPolicy } from '../../../core/policy/refusal.js';
import type { ApprovalPoint, Policy } from '../../../core/policy/spec.js';
import type { PlanTokens } from '../../../core/policy/state.js';
import type { GuardedCall } from '../guarded-call.js';
import {
  authorizationOf,
  type GatedStep,
  type Grant,
  policiesOf,
  readGrant,
  requiresSignatures,
  sealGrant,
} from './grant.js';
import { verifyStart } from './signatures.js';
import { hasEffect } from '../../../core/plan/step-types.js';
import { allKinds, kindOfSpec } from '../../../core/kinds/registry.js';
import { specIn, clustersOf } from '../../../core/run/documents.js';
import { activitiesOf } from '../../kinds/registry.js';
import { withStagePlans } from '../../../core/pipeline/plan.js';

/** Other keys of the input must not influence the grant. */
export function plannedSpec({ activity, input }: GuardedCall): RunSpec | undefined {
  const kind = allKinds.find(({ planActivity }) => planActivity === activity);
  return kind && specIn(kind, input);
}

const clusterNames = (spec: RunSpec): string[] => clustersOf(spec).map(({ name }) => name);

const narrowTo = (call: GuardedCall, spec: RunSpec): GuardedCall => ({
  ...call,
  clusters: call.clusters.filter(({ name }) => clusterNames(spec).includes(name)),
});

const isAt: Readonly<Record<ApprovalPoint, (step: PlanStep, index: number) => boolean>> = {
  start: (_, index) => index === 0,
  switchover: (step) => hasEffect(step, 'switches-over', 'restarts-primary', 'removes-member'),
  switch: (step) => hasEffect(step, 'changes-level'),
  cutover: (step) => hasEffect(step, 'cuts-over'),
  finalize: (step) => hasEffect(step, 'finalizes'),
};

const gatedSteps = ({ steps }: Plan, policies: readonly Policy[]): GatedStep[] =>
  [...new Set(policies.flatMap(({ approvals = [] }) => approvals))].flatMap((point) =>
    steps.filter(isAt[point]).map(({ id, action }) => ({
      id,
      point,
      group: action.kind === 'switchover' || action.kind === 'restart-primary' ? action.group : undefined,
    })),
  );

function withPolicy(plan: Plan, spec: RunSpec, policies: readonly Policy[]): Plan {
  const forbidden = documentOf(spec).accept.filter((risk) =>
    policies.some(({ allowedRisks }) => allowedRisks?.includes(risk) === false),
  );
  if (forbidden.length > 0)
    return refusedByPolicy(
      plan,
      `the cluster's policy does not allow you to acknowledge ${forbidden.join(', ')}`,
      "Remove the risk from --accept or spec.accept, or add it to policy.allowedRisks in the workers' inventory.",
    );
  const gated = gatedSteps(plan, policies).map(({ id }) => id);
  return { ...plan, steps: plan.steps.map((s) => (gated.includes(s.id) ? { ...s, approval: true } : s)) };
}

/** A pipeline's plan is only a preview. Each stage gets its grant when it is planned again. */
export const withStagePolicies = (call: GuardedCall, pipeline: PipelinePlan): PipelinePlan =>
  withStagePlans(pipeline, call.input['stages'] as readonly RunSpec[], (plan, spec) =>
    withPolicy(plan, spec, policiesOf(narrowTo(call, spec))),
  );

export async function authorizePlan(
  planCall: GuardedCall,
  spec: RunSpec,
  result: Plan,
): Promise<Plan & PlanTokens> {
  const call = narrowTo(planCall, spec);
  const policies = policiesOf(call);
  let plan = withPolicy(result, spec, policies);
  // `rollgate plan` needs neither a signature nor a grant.
  if (!authorizationOf(call)) return plan;

  const previous = await readGrant(call);
  const { starter, problem } = await verifyStart(call, spec, previous);
  if (problem !== undefined && policies.some((policy) => policy.preventSelfApproval))
    plan = refusedByPolicy(
      plan,
      `policy.preventSelfApproval requires a signed start, but ${problem}`,
      'Start the run with --signing-key and a key from policy.approvers or policy.starters. Release trains and Temporal Schedules cannot sign a start.',
    );
  const isNextStage = previous?.isRefused === false && previous.clusters.includes(spec.cluster.name);
  const grant: Grant = {
    ...planFacts(plan, spec),
    run: (await call.caller()).firstRunId,
    cluster: isNextStage ? previous.cluster : spec.cluster.name,
    calendars: isNextStage ? previous.calendars : [],
    gated: gatedSteps(plan, policies),
    starter,
  };
  return {
    ...plan,
    authorization: {
      grant: sealGrant(call, grant),
      requiresSignatures: requiresSignatures(call),
      verifiedStarter: starter?.names[0],
    },
  };
}

const planFacts = (plan: Plan, spec: RunSpec): Omit<Grant, 'run' | 'cluster' | 'calendars' | 'gated'> => ({
  clusters: clusterNames(spec),
  kind: kindOfSpec(spec).name,
  planHash: plan.hash,
  plannedAt: Date.now(),
  isRefused: plan.kind === 'refused',
  firstStep: plan.steps[0]?.id,
  nodes: plan.nodes.map(({ id, role, from, to, joins }) => ({ id, role, from, to, joins })),
  levels: plan.levels,
  risks: documentOf(spec).accept,
  ...activitiesOf(spec).grant?.(spec, plan),
});
