import { activeLevel } from '../gates/levels.js';
import { nodesOf, valueOf } from '../view.js';
import { unknownLabel, type PlanInput } from './input.js';
import type { Plan, PlanNode, Refusal } from './plan.js';
import { series } from './version-path.js';

/** Whether the feature level is set by a command, so that it is independent of the installed versions. */
export const setsLevelByCommand = ({ capabilities }: Pick<PlanInput, 'capabilities'>): boolean =>
  capabilities.versionSwitch?.kind === 'by-command';

function levelsOf(version: string, { view, rules }: PlanInput): readonly string[] | undefined {
  const reported = nodesOf(view).flatMap((n) => {
    const [running, levels] = [valueOf(n.version), n.understands && valueOf(n.understands)];
    const same = running !== undefined && series(running, rules) === series(version, rules);
    return same && levels ? [levels] : [];
  });
  return reported[0] ?? rules.understands?.[series(version, rules)];
}

const usedVersions = (input: PlanInput, changes: readonly PlanNode[]): string[] => [
  ...new Set([input.change.to, ...changes.map((n) => n.from)].filter((v) => v !== unknownLabel)),
];

/** Returns the supported levels of each version, which the run's gates check before each node. */
export const supportedLevels = (input: PlanInput, changes: readonly PlanNode[]): Plan['understands'] =>
  setsLevelByCommand(input)
    ? Object.fromEntries(usedVersions(input, changes).map((v) => [v, levelsOf(v, input) ?? []]))
    : undefined;

export function unsupportedLevelRefusals(input: PlanInput, changes: readonly PlanNode[]): Refusal[] {
  if (!setsLevelByCommand(input) || changes.length === 0) return [];
  const levels = input.view.groups.flatMap((group) => activeLevel(group) ?? []);
  return [...new Set(levels)].flatMap((level) =>
    usedVersions(input, changes).flatMap((version): Refusal[] => {
      const supported = levelsOf(version, input);
      if (supported?.includes(level)) return [];
      const purpose = version === input.change.to ? 'target' : 'rollback';
      const problem = supported
        ? `does not support it (supported levels: ${supported.join(', ') || 'none'})`
        : 'is not known to support it';
      return [
        {
          code: 'LEVEL_NOT_UNDERSTOOD',
          message: `the cluster is at feature level ${level}, but ${purpose} version ${version} ${problem}`,
          remedy: supported
            ? `Choose a release that supports feature level ${level}, or first run a VersionSwitch to a level that ${version} supports.`
            : `Declare the feature levels that ${series(version, input.rules)} supports in the version rules of ${input.view.system} (releases.understands in an adapter).`,
        },
      ];
    }),
  );
}
