import { workflowInfo } from '@temporalio/workflow';
import type { Plan } from '../../core/plan/plan.js';
import type { Policy } from '../../core/policy/spec.js';
import type { Authorization, PlanTokens, StarterClaim } from '../../core/policy/state.js';
import type { RunState } from '../../core/run/state.js';
import { currentState } from './current-state.js';
import { clustersOf } from '../../core/run/documents.js';
import { withoutInventory } from '../../core/policy/refusal.js';

/* Passes the tokens that a worker with an inventory adds to a plan on to the later activities of the run. */

export function starterClaim(): StarterClaim | undefined {
  const claim = workflowInfo().memo?.['starter'] as StarterClaim | undefined;
  return typeof claim?.by === 'string' ? claim : undefined;
}

/** Adds what a worker with an inventory needs to authorize an activity of the current run. */
export function withAuthorization<T>(input: T): T {
  const state = currentState();
  if (!state || !('run' in state)) return input;
  // While a terminated run is recovered, the provisional plan still contains its tokens.
  const provisional = state.plan as PlanTokens | undefined;
  const authorization: Authorization = {
    grant: (state.authorization ?? provisional?.authorization)?.grant,
    // Only planning verifies the starter, and a run plans again after it has recovered a terminated run.
    starter: !state.plan || state.plan.cutOff ? starterClaim() : undefined,
  };
  return { ...input, pin: state.pin ?? provisional?.pin, authorization };
}

/** Returns the policies in the run's input, which the caller chose. Workers use those in their inventory. */
export const declaredPolicies = ({ spec }: RunState): Policy[] =>
  clustersOf(spec).flatMap(({ policy }) => policy ?? []);

/** Refuses the plan if the worker does not enforce a declared policy. */
export function storeAuthorization(
  state: RunState,
  { pin, authorization, ...plan }: Plan & PlanTokens,
): Plan {
  state.pin = pin ?? state.pin;
  state.authorization = authorization;
  if (authorization?.verifiedStarter !== undefined)
    state.starter = { by: authorization.verifiedStarter, verified: true };
  return authorization ? plan : withoutInventory(plan, clustersOf(state.spec));
}
