import type { Direction } from '../kinds/major-upgrade/migration.js';
import { type Capabilities, comparesAtEnd, comparesCopies } from '../plan/capabilities.js';
import type { SwitchKind } from '../plan/plan.js';
import type { RunSettings } from '../spec.js';
import type { GroupId, NodeId } from '../view.js';
import type { Gate, GateName } from './gate.js';

/**
 * The gates of each step, in the order in which they are asked. The plan prints their names, and the step
 * waits for them: there is no other list. A value that only a running step knows (when a drain began, who was
 * promoted) is a guess in the plan.
 */
export type StepGates = Readonly<Record<string, readonly Gate[] | SingleVerdict>>;

/** The verdict of an activity that tries something, such as a canary: nobody waits for it as for a gate. */
type SingleVerdict = GateName;

/** The gates of a step by name; one that is asked twice is named where it is asked first. */
export const gateNames = (...steps: readonly StepGates[]): GateName[] => [
  ...new Set(
    steps
      .flatMap((step) => Object.values(step))
      .flatMap((asked) => (typeof asked === 'string' ? [asked] : asked.map((g) => g.gate))),
  ),
];

/** Limits from the spec of a run: what its gates pass over, and the lag that they allow. */
type Limits = Pick<RunSettings, 'accept' | 'maxLag'>;

/** Copies of all nodes are equal, and a backup was restored once; asked of systems that can. */
export const savedGates = (means: Saving): StepGates => ({
  ...copiesGates(means),
  ...(means?.backup === true ? { backup: 'backup-verified' } : {}),
});

type Saving = Pick<Capabilities, 'backup' | 'compare'> | undefined;

/** The copies of all nodes are equal after a time with two versions side by side. */
export const endCopies = (means: Saving): StepGates =>
  comparesAtEnd(means) ? { copies: 'copies-identical' } : {};

const copiesGates = (means: Saving): StepGates =>
  comparesCopies(means) ? { copies: 'copies-identical' } : {};

const wellGates = (group: GroupId): Gate[] => [
  { gate: 'cluster-healthy', group, except: [] },
  { gate: 'one-primary', group },
];

/** The group is in order again after a run that was terminated: a plan can be made of it. */
export const wholeGates = (
  { group, primary, replicas }: Omit<Promoted, 'above'>,
  { maxLag }: Limits,
): Gate[] => [
  ...wellGates(group),
  { gate: 'replicas-follow', group, primary, replicas },
  { gate: 'others-in-sync', node: primary, maxLag, except: [] },
];

/** The gates before a node is taken out of service (R-ROLL 3). */
const outGates = (
  { node, group, versions }: { node: NodeId; group: GroupId; versions: readonly string[] },
  { accept, maxLag }: Limits,
): Gate[] => [
  ...wellGates(group),
  { gate: 'no-obstacles', group, accepted: accept },
  { gate: 'quorum-without-node', node, acceptedWindows: accept },
  { gate: 'others-in-sync', node, maxLag, except: [] },
  { gate: 'version-skew', group, versions },
  { gate: 'nothing-else-drained', node },
];

/** The gates that pass when a node serves on its version. */
const upGates = (node: NodeId, version: string): Gate[] => [
  { gate: 'node-healthy', node },
  { gate: 'version-reported', node, version },
];

/** In a downgrade, the data of these nodes is on the lower level before an older program opens it. */
export const levelGates = (nodes: readonly NodeId[], level: string | undefined): Gate[] =>
  level === undefined ? [] : nodes.map((node) => ({ gate: 'node-feature-level', node, level }));

/** The gate after the last node of a group: the feature level that was cleared comes up on every node. */
export const activeGates = (group: GroupId, level: string | undefined): Gate[] =>
  level === undefined ? [] : [{ gate: 'feature-level-active', group, level }];

/** The feature levels that versions understand, where a command changes the level; absent: no command does. */
type Understood = Readonly<Record<string, readonly string[]>> | undefined;

/** The gate before a version runs in a group whose feature level a command changes, perhaps since the plan. */
export const fittingGates = (group: GroupId, version: string, understood: Understood): Gate[] =>
  understood
    ? [{ gate: 'version-understands-level', group, version, levels: understood[version] ?? [] }]
    : [];

/** A node that is out of service comes back on its version (R-ROLL 5, 6). */
export const rejoinGates = ({ node, to, soak }: { node: NodeId; to: string; soak: number }) =>
  ({
    started: upGates(node, to),
    caughtUp: [{ gate: 'caught-up', node }],
    canary: 'canary-replicated',
    soak: [{ gate: 'soak-held', node, forMs: soak }],
  }) satisfies StepGates;

/**
 * One node is taken out, replaced and brought back.
 *
 * @param step `level`: the feature level that the node must be on, when it goes down; `since`: when the drain began
 */
export function replaceGates(
  step: {
    node: NodeId;
    group: GroupId;
    to: string;
    versions: readonly string[];
    level: string | undefined;
    understood?: Understood;
    since: string;
  },
  limits: Limits & Pick<RunSettings, 'soak'>,
) {
  const { node, group, to, level, since } = step;
  const fitting = fittingGates(group, to, step.understood);
  return {
    before: [...outGates(step, limits), ...levelGates([node], level), ...fitting],
    artifact: 'artifact-verified',
    draining: [
      { gate: 'in-flight-finished', node, since },
      { gate: 'lag-zero', node },
      { gate: 'nothing-else-drained', node },
      { gate: 'one-primary', group },
      // The level is asked again directly before the stop: after the last node it rises by itself, some time later.
      ...levelGates([node], level),
      ...fitting,
    ],
    ...rejoinGates({ node, to, soak: limits.soak }),
  } satisfies StepGates;
}

interface Promoted {
  readonly group: GroupId;
  readonly primary: NodeId;
  readonly replicas: readonly NodeId[];
  /** The epoch before. */
  readonly above: number;
}

/** A new primary: alone, on a later epoch, followed by the others. */
export const promotedGates = ({ group, primary, replicas, above }: Promoted) =>
  ({
    verified: [
      { gate: 'epoch-grew', group, node: primary, above },
      { gate: 'replicas-follow', group, primary, replicas },
    ],
    received: 'canary-replicated',
  }) satisfies StepGates;

interface Candidates {
  readonly group: GroupId;
  readonly from: NodeId;
  readonly candidates: readonly NodeId[];
  /** The version that the candidates are to run. */
  readonly version: string;
}

/** The gates before a switchover; `versions` absent: nothing stops, so redundancy of the others is not asked. */
export const switchoverGates = (
  { group, from, candidates, version, versions }: Candidates & { versions?: readonly string[] },
  limits: Limits,
): Gate[] => [
  ...(versions ? outGates({ node: from, group, versions }, limits) : wellGates(group)),
  { gate: 'candidate-in-sync', group, candidates, maxLag: limits.maxLag, version },
];

/** The whole switchover, as a plan sees it: the first candidate is promoted. */
export function plannedSwitchover(
  step: Parameters<typeof switchoverGates>[0] & { how: Capabilities['switchover'] },
  limits: Limits,
): StepGates {
  const [primary = '', ...replicas] = step.candidates;
  return {
    before: switchoverGates(step, limits),
    canary: 'canary-replicated',
    ...(step.how === 'transfer' || step.how === 'handover' ? {} : { chosen: 'candidate-at-fence' }),
    ...promotedGates({ group: step.group, primary, replicas, above: 0 }),
  };
}

/** The gates before the feature level changes (R-SWITCH 1). */
export function switchGates(
  step: {
    group: GroupId;
    how: SwitchKind;
    from: string;
    to: string;
    /** by-last-node: the node whose replacement raises the feature level. */
    last: NodeId | undefined;
    /** The version that each node of the group is to report by then. */
    versions: Readonly<Record<NodeId, string>>;
    /** Every node of the group: each is watched for `burnIn`. */
    members: readonly NodeId[];
    burnIn: number;
    means: Saving;
  },
  { accept }: Limits,
) {
  const { group, how, from, to, last, versions, members, burnIn } = step;
  const byLast = how === 'by-last-node';
  const predicates: Gate[] = [
    ...wellGates(group),
    { gate: 'no-obstacles', group, accepted: accept },
    ...(byLast && last !== undefined
      ? [{ gate: 'all-on-target' as const, group, versions, except: [last] }]
      : []),
    // A level that is lowered before every node is on it would be refused, or rise afterwards.
    ...(how === 'lower' && from !== to ? activeGates(group, from) : []),
  ];
  // Burn-in shows new behaviour, and a level that goes down or stays brings none.
  const burning: Gate[] =
    byLast && burnIn > 0 ? members.map((node) => ({ gate: 'soak-held', node, forMs: burnIn })) : [];
  return {
    predicates,
    // Copies are compared before anybody is asked to approve, and again after: an approval may take a day.
    ...copiesGates(step.means),
    burning,
    ...savedGates(step.means),
  } satisfies StepGates;
}

/** The gates before and after one command changes the feature level of a group (R-SWITCH 1, 2). */
export function commandGates(
  step: {
    group: GroupId;
    /** The level that every node is on before; `undefined`, on the way back: a straggler must not stop that. */
    from: string | undefined;
    to: string;
    /** Every node of the group: each is watched for `burnIn`. */
    members: readonly NodeId[];
    burnIn: number;
    means: Saving;
  },
  { accept }: Limits,
) {
  const { group, from, to, members, burnIn } = step;
  return {
    /** Predicates can change until the command: they are asked once more directly before it. */
    predicates: [
      ...wellGates(group),
      { gate: 'no-obstacles', group, accepted: accept },
      { gate: 'feature-level-understood', group, level: to },
      ...activeGates(group, from),
    ],
    burning: burnIn > 0 ? members.map((node) => ({ gate: 'soak-held', node, forMs: burnIn })) : [],
    ...savedGates(step.means),
    reached: commandedGates(group, to),
  } satisfies StepGates;
}

/** Every node is on the feature level that a command has set; `undefined`: on any. */
export const commandedGates = (group: GroupId, level: string | undefined): Gate[] => [
  ...wellGates(group),
  ...(level === undefined
    ? []
    : [...activeGates(group, level), { gate: 'feature-level-position' as const, group }]),
];

/** The cluster at the end of a run: asked of the cluster, not of the run's own record. */
export const endGates = (
  groups: readonly { readonly group: GroupId; readonly versions: Readonly<Record<NodeId, string>> }[],
  level: string | undefined,
): Gate[] =>
  groups.flatMap(({ group, versions }) => [
    ...wellGates(group),
    { gate: 'all-on-target' as const, group, versions },
    ...activeGates(group, level),
  ]);

/** The first member of a new cluster serves. */
export const serveGates = (node: NodeId, group: GroupId, version: string): Gate[] => [
  ...upGates(node, version),
  { gate: 'one-primary', group },
];

/** A node joins as a learner and gets its vote (R-FORM 4). */
export const joinGates = (
  step: {
    node: NodeId;
    group: GroupId;
    version: string;
    learnerLag: number;
    /** Whether an interrupted learner of ours is there already: it goes on, whatever the obstacles. */
    joined: boolean;
    /** Members that must be on `level` before, when the feature level goes down. */
    members: readonly NodeId[];
    level: string | undefined;
  },
  { accept }: Limits,
) =>
  ({
    before: [
      ...wellGates(step.group),
      ...(step.joined ? [] : [{ gate: 'no-obstacles' as const, group: step.group, accepted: accept }]),
      ...levelGates(step.members, step.level),
    ],
    learning: [{ gate: 'learner-caught-up', node: step.node, maxLag: step.learnerLag }],
    member: [...upGates(step.node, step.version), { gate: 'caught-up', node: step.node }],
    canary: 'canary-replicated',
  }) satisfies StepGates;

/** One node is taken out and brought back as it is. Only the names of these gates count: the step asks `replaceGates`. */
export function restartGates(
  node: NodeId,
  group: GroupId,
  limits: Limits & Pick<RunSettings, 'soak'>,
): StepGates {
  const step = { node, group, to: '', versions: [], level: undefined, since: '' };
  return { ...replaceGates(step, limits), artifact: [] };
}

/** A node comes into a running cluster (R-FORM 5). Nothing stops, so the redundancy of the members is not asked. */
export const growthGates = (
  { node, group, to, joinsAs }: { node: NodeId; group: GroupId; to: string; joinsAs: 'learner' | 'replica' },
  { learnerLag, soak }: { learnerLag: number; soak: number },
) =>
  ({
    before: wellGates(group),
    learning: [
      joinsAs === 'learner'
        ? { gate: 'learner-caught-up', node, maxLag: learnerLag }
        : { gate: 'caught-up', node },
    ],
    ...rejoinGates({ node, to, soak }),
  }) satisfies StepGates;

/** One node changes its storage (R-MIG 6). */
export const storageGates = (
  node: NodeId,
  group: GroupId,
  limits: Limits & { soak: number; feedFor: number },
) =>
  ({
    ...restartGates(node, group, limits),
    compared: 'storage-equal',
    fed: [{ gate: 'soak-held', node, forMs: limits.feedFor }],
    again: [...wellGates(group), ...leaveGates(node, limits), { gate: 'lag-zero', node }],
    wire: 'wire-unchanged',
  }) satisfies StepGates;

/** The gates before a member is removed. */
export const leaveGates = (node: NodeId, { accept, maxLag }: Limits): Gate[] => [
  { gate: 'quorum-without-node', node, acceptedWindows: accept },
  { gate: 'others-in-sync', node, maxLag, except: [] },
];

/** Of a migration: the receiver of a stream has what the sender has. */
export const streamGates = (direction: Direction, { maxLag }: Limits): Gate[] => [
  { gate: 'stream-caught-up', direction, maxLag },
];

/** Of a migration: the side that takes the writes, or is to, has lost none of its servers. */
export const replicaGates = ({ maxLag }: Limits): Gate[] => [{ gate: 'replicas-caught-up', maxLag }];

/** Of a migration: what came up since the plan and would stay behind when the writes move. */
export const nothingLeftBehind = {
  obstacles: 'no-obstacles',
  definitions: 'definitions-equal',
} satisfies StepGates;
