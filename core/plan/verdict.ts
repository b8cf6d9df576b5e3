import type { GroupId } from '../view.js';
import type { PlanInput } from './input.js';
import type { Plan, Refusal } from './plan.js';

/** What a planner found, before it is known whether the run can start. */
interface Findings extends Pick<Plan, 'nodes' | 'steps' | 'refusals' | 'windows' | 'cutOff'> {
  /** Whether the cluster is already in the requested state. */
  readonly isDone?: boolean;
}

/**
 * Decides whether a plan is refused, has nothing to do, or is possible. Only a possible plan keeps its steps.
 * If an earlier run left nodes stopped (`cutOff`), one failed check replaces those that follow from it.
 */
export function decidePlan({ isDone = false, ...found }: Findings): Findings & Pick<Plan, 'kind'> {
  const refusals = found.cutOff ? [cutOffRefusal(found.cutOff)] : found.refusals;
  const kind = refusals.length > 0 ? 'refused' : isDone ? 'done' : 'possible';
  const steps = kind === 'possible' ? found.steps : [];
  return { kind, ...found, refusals, steps, windows: isDone ? [] : found.windows };
}

/** Refusals that follow from nodes being down, or without a primary. */
const ofStoppedNodes: readonly string[] = [
  'NO_PRIMARY',
  'NODE_UNREACHABLE',
  'NODE_NOT_SERVING',
  'NODE_STATE_UNKNOWN',
  'NOT_IN_SYNC',
  'NOT_FOLLOWING_PRIMARY',
  'NO_QUORUM',
  // While nodes are down, clients wait at the router, and the router cannot log in.
  'ROUTER_PAUSED',
  'ROUTER_NO_LOGIN',
];

/** Groups that a run has left stopped. Other refusals come first: the cluster file may name other data. */
export function cutOffGroups(
  { cutOff }: PlanInput,
  found: readonly Refusal[],
): readonly GroupId[] | undefined {
  const isLeft = cutOff !== undefined && cutOff.length > 0 && found.length > 0;
  return isLeft && found.every((r) => ofStoppedNodes.includes(r.code)) ? cutOff : undefined;
}

const cutOffRefusal = (groups: readonly GroupId[]): Refusal => ({
  code: 'CUT_OFF',
  message: `another run stopped nodes in group ${groups.join(', ')} and has not restarted them`,
  remedy:
    'If the other run is still active, wait for it to finish. If it was terminated, start a new run, which first restores a writable primary and restarts the stopped nodes.',
});
