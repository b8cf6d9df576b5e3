import type { SwitchKind } from '../plan/plan.js';
import type { GroupId, NodeId } from '../view.js';
import type { Gate } from './gate.js';
import { groupLevelGates, backupGates, copiesGates, healthGates } from './step-gates.js';
import type { BackupSupport, Limits, StepGates } from './step-gates.js';

interface LevelChange {
  readonly group: GroupId;
  readonly to: string;
  /** The nodes that must stay healthy for `burnIn` milliseconds. */
  readonly members: readonly NodeId[];
  readonly burnIn: number;
  readonly capabilities: BackupSupport;
}

const burnInGates = ({ members, burnIn }: LevelChange): Gate[] =>
  burnIn > 0 ? members.map((node) => ({ gate: 'soak-held', node, forMs: burnIn })) : [];

/** Returns the gates before the feature level changes during a rolling upgrade. See R-SWITCH 1. */
export function levelChangeGates(
  step: LevelChange & {
    how: SwitchKind;
    from: string;
    /** For `by-last-node`, the node whose upgrade raises the feature level. */
    last?: NodeId;
    /** The version that each node must run by this step. */
    versions: Readonly<Record<NodeId, string>>;
  },
  { accept }: Limits,
) {
  const { group, how, from, to, last, versions } = step;
  const levelRises = how === 'by-last-node';
  const preconditions: Gate[] = [
    ...healthGates(group),
    { gate: 'no-obstacles', group, accepted: accept },
    ...(levelRises && last !== undefined
      ? [{ gate: 'all-on-target' as const, group, versions, except: [last] }]
      : []),
    // Wait until every node is at the higher level. Otherwise, the downgrade is rejected or the level rises
    // later.
    ...(how === 'lower' && from !== to ? groupLevelGates(group, from) : []),
  ];
  return {
    preconditions,
    // The data is compared before the approval and again after it, because an approval can take a day.
    ...copiesGates(step.capabilities),
    // The burn-in period tests new behavior, so it applies only if the level rises.
    burnIn: levelRises ? burnInGates(step) : [],
    ...backupGates(step.capabilities),
  } satisfies StepGates;
}

/** Returns the gates before and after a command changes a group's feature level. See R-SWITCH 1 and 2. */
export function levelCommandGates(
  step: LevelChange & {
    /** The required current level. It is `undefined` in a rollback, which a lagging node must not block. */
    from: string | undefined;
  },
  { accept }: Limits,
) {
  const { group, from, to } = step;
  return {
    /** These preconditions are checked again immediately before the command. */
    preconditions: [
      ...healthGates(group),
      { gate: 'no-obstacles', group, accepted: accept },
      { gate: 'feature-level-understood', group, level: to },
      ...groupLevelGates(group, from),
    ],
    burnIn: burnInGates(step),
    ...backupGates(step.capabilities),
    reached: healthyAtLevelGates(group, to),
  } satisfies StepGates;
}

export const healthyAtLevelGates = (group: GroupId, level: string | undefined): Gate[] => [
  ...healthGates(group),
  ...(level === undefined
    ? []
    : [...groupLevelGates(group, level), { gate: 'feature-level-position' as const, group }]),
];
