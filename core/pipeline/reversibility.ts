import { kindNamed } from '../kinds/registry.js';
import type { Plan, StepId } from '../plan/plan.js';
import { stepName } from '../plan/step-name.js';
import type { RunState } from '../run/state.js';

/** Returns the step of a stage after which neither that stage nor an earlier one can be rolled back. */
export const pointOfNoReturnIn = (kind: RunState['kind'], plan: Plan): StepId | undefined =>
  kindNamed(kind)?.stage?.keeps ? undefined : plan.pointOfNoReturn;

export function describeStageRollback(kind: RunState['kind'], plan: Plan): string | undefined {
  if (plan.kind !== 'possible') return undefined;
  const step = pointOfNoReturnIn(kind, plan);
  if (step !== undefined)
    return `possible until step ${stepName(step)}, which also makes any earlier stages permanent`;
  if (plan.rollback === 'unknown')
    return 'not known to work, because the adapter does not declare releases.reversible';
  const kept = kindNamed(kind)?.stage?.keeps?.(plan);
  return kept === undefined
    ? 'possible, also after the stage has completed'
    : `${kept}; other stages can still be rolled back`;
}
