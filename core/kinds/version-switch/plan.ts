import { answers } from '../../gates/facts.js';
import { levelActive } from '../../gates/judge.js';
import { understands } from '../../gates/levels.js';
import { commandedGates, commandGates, endCopies, gateNames } from '../../gates/of-step.js';
import { comparesAtEnd, savingEffects } from '../../plan/capabilities.js';
import { finished } from '../../plan/hash.js';
import { acceptedWindows, notLearned, type PlanFacts, type PlanInput, planNodes } from '../../plan/input.js';
import type { Plan, Refusal } from '../../plan/plan.js';
import { refusalsOf, refusalsOfDone } from '../../plan/preconditions.js';
import { approved, closing, type Draft, prepare } from '../../plan/steps.js';
import { compareVersions } from '../../plan/version-path.js';
import type { VersionSwitchSpec } from '../../spec.js';
import { duration } from '../../text.js';
import { findNode, type GroupView, nodesOf, valueOf } from '../../view.js';
import { notesOf } from '../rolling-upgrade/plan.js';

/** The step of a version switch that is one command for the whole cluster. */
export const commandStep = 'switch';

export interface SwitchPlanInput extends PlanFacts {
  readonly versionSwitch: VersionSwitchSpec;
}

/** What a version switch by command would do, or why it is refused. Read-only and pure. */
export function planVersionSwitch({ versionSwitch, ...seen }: SwitchPlanInput): Plan {
  const { approval, burnIn } = versionSwitch;
  // Each node keeps its release.
  const input: PlanInput = { ...seen, change: { ...versionSwitch, switch: { approval, burnIn } } };
  const { view } = input;
  const { to } = versionSwitch;
  const from = levelOf(view.groups, to);
  const steps = approved(input, [prepare(input, false), command(input, from), finish(input)]);
  const unfit = unfitRefusals(input);
  const isDone = unfit.length === 0 && view.groups.every((g) => levelActive(g, to).verdict === 'pass');
  const found = isDone
    ? refusalsOfDone(input)
    : [...refusalsOf(input, [], steps), ...levelRefusals(input, from)];
  const refusals = unfit.length > 0 ? unfit : found;
  const kind = refusals.length > 0 ? 'refused' : isDone ? 'done' : 'possible';
  const plan = {
    kind,
    nodes: planNodes(input).map((n) => {
      const level = findNode(view, n.id)?.featureLevel;
      return { ...n, to: n.from, level: (level && valueOf(level)) ?? notLearned };
    }),
    steps: kind === 'possible' ? steps : [],
    refusals,
    windows: isDone ? [] : acceptedWindows(input, []),
  } as const;
  return finished(input, plan, {
    target: `feature level ${to}`,
    notes: notesOf(input, [], plan.steps),
    levels: kind === 'possible' ? { from, to } : undefined,
  });
}

const activeIn = (g: GroupView): string | undefined => g.featureLevel && valueOf(g.featureLevel.active);

/** The feature level that the cluster is on. Some groups may be on the target already: a run has ended between two of them. */
function levelOf(groups: readonly GroupView[], to: string): string {
  const levels = groups.flatMap((g) => activeIn(g) ?? []);
  return levels.find((level) => level !== to) ?? levels[0] ?? '';
}

function command(input: PlanInput, from: string): Draft {
  const { change, view, capabilities } = input;
  const { burnIn } = change.switch;
  const { to } = change;
  const goesDown = compareVersions(to, from) < 0;
  const back = goesDown || capabilities.versionSwitch?.lowers === true;
  return {
    id: commandStep,
    title: `Switch the feature level ${from} → ${to}`,
    action: { kind: 'switch', how: 'by-command', from, to },
    reversibility: back ? 're-roll' : 'none',
    gates: gateNames(
      ...view.groups.map((g) =>
        commandGates(
          {
            ...{ group: g.id, from, to, members: g.nodes.map((n) => n.id) },
            ...{ burnIn, means: capabilities },
          },
          change,
        ),
      ),
    ),
    effects: [
      ...(burnIn > 0 ? [`lets every node hold for ${duration(burnIn)}`] : []),
      ...savingEffects(capabilities),
      `${goesDown ? 'lowers' : 'raises'} the feature level by one committed entry: every node changes its behaviour at the same point of the log, and none is restarted`,
      ...(view.groups.length > 1
        ? [
            `does so in ${view.groups
              .filter((g) => activeIn(g) !== to)
              .map((g) => g.id)
              .join(
                ', then ',
              )}, once the gates of all have passed: each group has an entry of its own, so for a moment their levels differ`,
          ]
        : []),
      `waits up to ${duration(change.timeouts.gate)} until every node says that it is on ${to}`,
      back
        ? `a rollback brings the feature level back to ${from}, as long as the run has not ended`
        : `there is no way back to ${from}: ${view.system} does not lower its feature level`,
    ],
  };
}

const finish = (input: PlanInput): Draft => ({
  id: 'finish',
  title: 'Finish',
  action: { kind: 'finish' },
  reversibility: 'free',
  gates: gateNames({
    end: input.view.groups.flatMap((g) => commandedGates(g.id, input.change.to)),
    ...endCopies(input.capabilities),
  }),
  effects: [
    `verifies that every node is on feature level ${input.change.to} and the cluster is healthy`,
    ...(comparesAtEnd(input.capabilities) ? ['compares the copies of all nodes'] : []),
    ...closing(input),
  ],
});

/** Refusals of a system whose feature level no command changes: nothing else that is wrong matters then. */
function unfitRefusals({ capabilities, rules, view }: PlanInput): Refusal[] {
  const { versionSwitch } = capabilities;
  if (versionSwitch?.kind === 'by-command') return [];
  return [
    versionSwitch || rules.levels
      ? {
          code: 'SWITCH_BY_LAST_NODE',
          message: `${view.system} raises its feature level by itself, when its last node changes`,
          remedy:
            'Use a RollingUpgrade to a release of that feature level: it has the same gates, approval and burn-in before its last node.',
        }
      : {
          code: 'NO_FEATURE_LEVELS',
          message: `${view.system} has no feature level that a command changes`,
          remedy: 'Use a RollingUpgrade: a new release brings its behaviour with each node.',
        },
  ];
}

function levelRefusals(input: PlanInput, from: string): Refusal[] {
  const { change, view, capabilities } = input;
  const { to } = change;
  const order = compareVersions(to, from);
  return [
    ...view.groups.flatMap((g) => differingRefusals(g, activeIn(g) === to ? to : from)),
    // A node that does not answer is refused for that.
    ...nodesOf(view).flatMap((n): Refusal[] => {
      const objection = answers(n) ? undefined : understands(n, to);
      if (!objection) return [];
      return [
        {
          code: 'LEVEL_NOT_UNDERSTOOD',
          node: n.id,
          message: `${n.id} runs ${valueOf(n.version) ?? 'an unknown version'}: ${objection.observed}`,
          remedy: `Upgrade ${n.id} to a release that understands feature level ${to}, then plan again.`,
        },
      ];
    }),
    ...(order < 0 && capabilities.versionSwitch?.lowers !== true
      ? [
          {
            code: 'LEVEL_DOWNGRADE',
            message: `the cluster is on feature level ${from}, and ${view.system} has no way down to ${to}`,
            remedy: `Name a feature level above ${from}; what was before it is in a backup only.`,
          },
        ]
      : []),
    ...(Number.isNaN(order) && from !== ''
      ? [
          {
            code: 'FEATURE_LEVEL_UNKNOWN',
            message: `"${from}", the feature level of the cluster, is not made of numbers: whether ${to} is above it is not known`,
            remedy: "Change it by the system's own command.",
          },
        ]
      : []),
  ];
}

/** Nodes that have not come to the feature level of their group need somebody to look, not another change. */
function differingRefusals(group: GroupView, from: string): Refusal[] {
  if (activeIn(group) === undefined || group.nodes.some(answers)) return [];
  const { verdict, observed } = levelActive(group, from);
  if (verdict === 'pass') return [];
  return [
    {
      code: verdict === 'unknown' ? 'FEATURE_LEVEL_UNKNOWN' : 'LEVELS_DIFFER',
      message: `not every node is on feature level ${from}: ${observed}`,
      remedy:
        'Let every node come to one feature level (see the log of the one that has not), then plan again.',
    },
  ];
}
