import type { PlanInput } from './input.js';
import type { Plan, PlanNode, PlanStep, Refusal } from './plan.js';
import { compareVersions, series } from './version-path.js';

/**
 * Determines from the system's version rules whether the previous versions can run on the upgraded data.
 * Returns `undefined` if they can, so that a rollback is possible.
 */
export function rollbackRestriction({ rules }: PlanInput, changes: readonly PlanNode[]): Plan['rollback'] {
  if (rules.reversible === undefined) return 'unknown';
  const crossesSeries = changes.some(({ from, to }) => series(from, rules) !== series(to, rules));
  const isReversible =
    rules.reversible === 'always' || (rules.reversible === 'within-series' && !crossesSeries);
  return isReversible ? undefined : 'impossible';
}

/** Marks the upgrade of each node as irreversible, which makes the first one the point of no return. */
export const asIrreversible = (steps: readonly PlanStep[]): PlanStep[] =>
  steps.map((step) => (step.action.kind === 'replace' ? { ...step, reversibility: 'none' } : step));

/** Rejects a downgrade that would undo an irreversible upgrade. */
export const irreversibleRefusals = (input: PlanInput, changes: readonly PlanNode[]): Refusal[] =>
  changes
    .filter((node) => input.change.downgrade === true && rollbackRestriction(input, [node]) === 'impossible')
    .filter(({ from, to }) => compareVersions(to, from) < 0)
    .map(({ id, from, to }) => ({
      code: 'VERSION_DOWNGRADE',
      node: id,
      message: `${input.view.system} ${to} cannot run on data written by ${from}`,
      remedy: `Restore a backup taken with ${to}, or stay on ${from}.`,
    }));
