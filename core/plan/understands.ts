import { activeLevel } from '../gates/levels.js';
import { nodesOf, valueOf } from '../view.js';
import { notLearned, type PlanInput } from './input.js';
import type { Plan, PlanNode, Refusal } from './plan.js';
import { series } from './version-path.js';

/** Whether a command sets the feature level of the system: then what a run installs must understand it. */
export const isCommanded = ({ capabilities }: Pick<PlanInput, 'capabilities'>): boolean =>
  capabilities.versionSwitch?.kind === 'by-command';

/** The feature levels of a version: by the word of a node of the same series, else by the system's table. */
function levelsOf(version: string, { view, rules }: PlanInput): readonly string[] | undefined {
  const told = nodesOf(view).flatMap((n) => {
    const [running, levels] = [valueOf(n.version), n.understands && valueOf(n.understands)];
    const same = running !== undefined && series(running, rules) === series(version, rules);
    return same && levels ? [levels] : [];
  });
  return told[0] ?? rules.understands?.[series(version, rules)];
}

const versionsIn = (input: PlanInput, changes: readonly PlanNode[]): string[] => [
  ...new Set([input.change.to, ...changes.map((n) => n.from)].filter((v) => v !== notLearned)),
];

/** What the gates of a run compare the feature level with, before each node. */
export const understoodLevels = (input: PlanInput, changes: readonly PlanNode[]): Plan['understands'] =>
  isCommanded(input)
    ? Object.fromEntries(versionsIn(input, changes).map((v) => [v, levelsOf(v, input) ?? []]))
    : undefined;

/** The target, and what a rollback would install, must understand the feature level that each group is on. */
export function notUnderstoodRefusals(input: PlanInput, changes: readonly PlanNode[]): Refusal[] {
  if (!isCommanded(input) || changes.length === 0) return [];
  const levels = input.view.groups.flatMap((group) => activeLevel(group) ?? []);
  return [...new Set(levels)].flatMap((level) =>
    versionsIn(input, changes).flatMap((version): Refusal[] => {
      const known = levelsOf(version, input);
      if (known?.includes(level)) return [];
      const what = version === input.change.to ? 'target' : 'rollback';
      const seen = known
        ? `does not support it (supported levels: ${known.join(', ') || 'none'})`
        : 'is not known to support it';
      return [
        {
          code: 'LEVEL_NOT_UNDERSTOOD',
          message: `the cluster is at feature level ${level}, but ${what} version ${version} ${seen}`,
          remedy: known
            ? `Choose a release that supports feature level ${level}, or first run a VersionSwitch to a level that ${version} supports.`
            : `Declare the feature levels that ${series(version, input.rules)} supports in the version rules of ${input.view.system} (releases.understands in an adapter).`,
        },
      ];
    }),
  );
}
