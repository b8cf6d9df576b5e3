import { whyUnreachable } from '../../gates/checks.js';
import { checkLevelActive } from '../../gates/check-gate.js';
import { activeLevel, whyLevelUnsupported } from '../../gates/levels.js';
import { finalComparisonGates, gateNames } from '../../gates/step-gates.js';
import { comparesAtEnd, backupEffects } from '../../plan/capabilities.js';
import { completePlan } from '../../plan/hash.js';
import {
  applicableRisks,
  unknownLabel,
  type PlanFacts,
  type PlanInput,
  planNodes,
} from '../../plan/input.js';
import type { Plan, Refusal } from '../../plan/plan.js';
import { preconditionRefusals, upToDateRefusals } from '../../plan/preconditions.js';
import { withApprovals, cleanupEffects, type Draft, finishStep, draftPrepare } from '../../plan/steps.js';
import { decidePlan } from '../../plan/verdict.js';
import { compareVersions } from '../../plan/version-path.js';
import type { VersionSwitchSpec } from './spec.js';
import { duration } from '../../format.js';
import { findNode, type GroupView, nodesOf, valueOf } from '../../view.js';
import { planNotes } from '../rolling-upgrade/plan.js';
import { healthyAtLevelGates, levelCommandGates } from '../../gates/level-change-gates.js';
import { type ObservedStage, projectCluster } from '../../pipeline/projection.js';

export const commandStep = 'switch';

export interface SwitchPlanInput extends PlanFacts {
  readonly versionSwitch: VersionSwitchSpec;
}

export function planVersionSwitch({ versionSwitch, ...facts }: SwitchPlanInput): Plan {
  const { approval, burnIn } = versionSwitch;
  // Here `change.to` is a feature level. Every node keeps its software version.
  const input: PlanInput = { ...facts, change: { ...versionSwitch, switch: { approval, burnIn } } };
  const { view } = input;
  const { to } = versionSwitch;
  const from = currentLevel(view.groups, to);
  // No node stops, so `false` omits the initial replication test.
  const steps = withApprovals(input, [draftPrepare(input, false), command(input, from), finish(input)]);
  const unsupported = unsupportedRefusals(input);
  const isDone =
    unsupported.length === 0 && view.groups.every((g) => checkLevelActive(g, to).verdict === 'pass');
  const failed = isDone
    ? upToDateRefusals(input)
    : [...preconditionRefusals(input, stoppedNodes, steps), ...levelRefusals(input, from)];
  const refusals = unsupported.length > 0 ? unsupported : failed;
  const nodes = planNodes(input).map((n) => {
    const level = findNode(view, n.id)?.featureLevel;
    return { ...n, to: n.from, level: (level && valueOf(level)) ?? unknownLabel };
  });
  const plan = decidePlan({ nodes, steps, refusals, windows: applicableRisks(input, stoppedNodes), isDone });
  return completePlan('VersionSwitch', input, plan, {
    target: `feature level ${to}`,
    notes: planNotes(input, stoppedNodes, plan.steps),
    levels: plan.kind === 'possible' ? { from, to } : undefined,
  });
}

/** After an interrupted run, some groups may already be at the target level. */
function currentLevel(groups: readonly GroupView[], to: string): string {
  const levels = groups.flatMap((g) => activeLevel(g) ?? []);
  return levels.find((level) => level !== to) ?? levels[0] ?? '';
}

function command(input: PlanInput, from: string): Draft {
  const { change, view, capabilities } = input;
  const { burnIn } = change.switch;
  const { to } = change;
  const isDowngrade = compareVersions(to, from) < 0;
  const pending = view.groups.filter((g) => activeLevel(g) !== to).map((g) => g.id);
  const isReversible = isDowngrade || capabilities.versionSwitch?.lowers === true;
  return {
    id: commandStep,
    title: `Change the feature level from ${from} to ${to}`,
    type: 'change-level',
    action: { kind: 'switch', how: 'by-command', from, to },
    reversibility: isReversible ? 're-roll' : 'none',
    gates: gateNames(
      ...view.groups.map((g) =>
        levelCommandGates(
          { group: g.id, from, to, members: g.nodes.map((n) => n.id), burnIn, capabilities },
          change,
        ),
      ),
    ),
    effects: [
      ...(burnIn > 0 ? [`requires all nodes to stay healthy for ${duration(burnIn)} (burn-in)`] : []),
      ...backupEffects(capabilities),
      `${isDowngrade ? 'lowers' : 'raises'} the feature level with one replicated command, without restarting any node`,
      ...(view.groups.length > 1
        ? [
            `checks all replication groups first, then changes them one at a time (${pending.join(', ')}), so their feature levels differ briefly`,
          ]
        : []),
      `waits up to ${duration(change.timeouts.gate)} for every node to report feature level ${to}`,
      isReversible
        ? `can be rolled back to feature level ${from} until the run finishes`
        : `cannot be rolled back to ${from}, because ${view.system} does not support lowering the feature level`,
    ],
  };
}

const finish = (input: PlanInput): Draft => ({
  ...finishStep,
  gates: gateNames({
    end: input.view.groups.flatMap((g) => healthyAtLevelGates(g.id, input.change.to)),
    ...finalComparisonGates(input.capabilities),
  }),
  effects: [
    `verifies that every node is at feature level ${input.change.to} and the cluster is healthy`,
    ...(comparesAtEnd(input.capabilities) ? ['verifies that all nodes have identical data'] : []),
    ...cleanupEffects(input),
  ],
});

/**
 * Rejects a system whose feature level cannot be changed by a command. This replaces all other failed checks.
 */
function unsupportedRefusals({ capabilities, rules, view }: PlanInput): Refusal[] {
  const { versionSwitch } = capabilities;
  if (versionSwitch?.kind === 'by-command') return [];
  return [
    versionSwitch || rules.levels
      ? {
          code: 'SWITCH_BY_LAST_NODE',
          message: `${view.system} raises its feature level automatically when the last node is upgraded`,
          remedy:
            'Use a RollingUpgrade instead. It applies the same gates, approval and burn-in period before it upgrades the last node.',
        }
      : {
          code: 'NO_FEATURE_LEVELS',
          message: `${view.system} has no feature level that can be changed by a command`,
          remedy: 'Use a RollingUpgrade instead. New features take effect as each node is upgraded.',
        },
  ];
}

function levelRefusals(input: PlanInput, from: string): Refusal[] {
  const { change, view, capabilities } = input;
  const { to } = change;
  const order = compareVersions(to, from);
  const refusals = view.groups.flatMap((g) => differingRefusals(g, activeLevel(g) === to ? to : from));
  for (const n of nodesOf(view)) {
    // An unreachable node already has its own failed check.
    const objection = whyUnreachable(n) ? undefined : whyLevelUnsupported(n, to);
    if (objection)
      refusals.push({
        code: 'LEVEL_NOT_UNDERSTOOD',
        node: n.id,
        message: `${n.id} runs ${valueOf(n.version) ?? 'an unknown version'}: ${objection.observed}`,
        remedy: `Upgrade ${n.id} to a release that supports feature level ${to}.`,
      });
  }
  if (order < 0 && capabilities.versionSwitch?.lowers !== true)
    refusals.push({
      code: 'LEVEL_DOWNGRADE',
      message: `${view.system} does not support lowering the feature level from ${from} to ${to}`,
      remedy: `Specify a feature level higher than ${from}. To return to a lower level, restore a backup.`,
    });
  // `from` is empty if no group reports a level, in which case there is nothing to compare.
  if (Number.isNaN(order) && from !== '')
    refusals.push({
      code: 'FEATURE_LEVEL_UNKNOWN',
      message: `the current feature level "${from}" is not numeric and cannot be compared with ${to}`,
      remedy: `Change the feature level with the tools that ${view.system} provides.`,
    });
  return refusals;
}

/** Rejects a group whose nodes disagree on the feature level, which an operator must investigate first. */
function differingRefusals(group: GroupView, from: string): Refusal[] {
  if (activeLevel(group) === undefined || group.nodes.some(whyUnreachable)) return [];
  const { verdict, observed } = checkLevelActive(group, from);
  if (verdict === 'pass') return [];
  return [
    {
      code: verdict === 'unknown' ? 'FEATURE_LEVEL_UNKNOWN' : 'LEVELS_DIFFER',
      message: `not all nodes are at feature level ${from}: ${observed}`,
      remedy: 'Wait until all nodes report the same feature level. If a node does not, check its server log.',
    },
  ];
}

/** A version switch is one replicated command, and stops no node. */
const stoppedNodes = [] as const;

export const switchStage = (versionSwitch: VersionSwitchSpec, seen: PlanFacts): ObservedStage => ({
  name: versionSwitch.name,
  kind: 'VersionSwitch',
  planAfter: (before) => ({
    plan: planVersionSwitch({ ...projectCluster(before, seen), versionSwitch }),
    after: { ...before, level: versionSwitch.to },
  }),
});
