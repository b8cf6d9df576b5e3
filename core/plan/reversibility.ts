import { reportedVersion } from '../gates/checks.js';
import type { PlanInput } from './input.js';
import type { Plan, PlanNode, PlanStep, Refusal } from './plan.js';
import { compareVersions, sharesFormat } from './version-path.js';

/**
 * Returns `undefined` if the previous versions can run on the upgraded data, so that a rollback is possible.
 */
export function rollbackRestriction(
  { rules, view }: PlanInput,
  changes: readonly PlanNode[],
): Plan['rollback'] {
  if (rules.reversible === undefined) return 'unknown';
  const crossesSeries = changes.some(({ from, to }) => !sharesFormat(from, to, rules));
  const isReversible =
    rules.reversible === 'always' || (rules.reversible === 'within-series' && !crossesSeries);
  if (isReversible) return undefined;
  // A replica must be able to copy a primary that runs the older of its two versions.
  const canResync = ({ group, from, to }: PlanNode): boolean => {
    const { nodes = [], primaries = [] } = view.groups.find(({ id }) => id === group) ?? {};
    const version = reportedVersion(nodes.find(({ id }) => primaries.includes(id)));
    return version !== undefined && sharesFormat(version, compareVersions(from, to) < 0 ? from : to, rules);
  };
  return rules.resyncsReplicas && changes.every(canResync) ? 'until-switchover' : 'impossible';
}

/** Marks the steps that cannot be rolled back, the first of which is the point of no return. */
export function markIrreversible(steps: readonly PlanStep[], rollback: Plan['rollback']): PlanStep[] {
  const switchover = steps.findIndex(({ action }) => action.kind === 'switchover');
  const isIrreversible = ({ action: { kind } }: PlanStep, index: number): boolean =>
    rollback === 'until-switchover'
      ? switchover >= 0 && index >= switchover && (kind === 'replace' || kind === 'switchover')
      : rollback === 'impossible' && kind === 'replace';
  return steps.map((step, i) => (isIrreversible(step, i) ? { ...step, reversibility: 'none' } : step));
}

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
