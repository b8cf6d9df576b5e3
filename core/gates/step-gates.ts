import type { Direction } from '../kinds/major-upgrade/migration.js';
import { type Capabilities, comparesAtEnd, comparesCopies } from '../plan/capabilities.js';
import type { RunSettings } from '../spec.js';
import type { GroupId, NodeId } from '../view.js';
import type { Gate, GateName } from './gate.js';

/*
 * Plans print the gate names and workflows wait for the gates, both from these functions, so they cannot
 * disagree. Plans pass placeholders for values that are known only at run time, such as the start time of a
 * drain.
 */

/** The gates of a step, keyed by phase in execution order. */
export type StepGates = Readonly<Record<string, readonly Gate[] | SingleVerdict>>;

/** The name of a check that an activity performs once, such as a canary write. Such a check is not polled. */
type SingleVerdict = GateName;

export const gateNames = (...steps: readonly StepGates[]): GateName[] => [
  ...new Set(
    steps
      .flatMap((step) => Object.values(step))
      .flatMap((gates) => (typeof gates === 'string' ? [gates] : gates.map((g) => g.gate))),
  ),
];

export type Limits = Pick<RunSettings, 'accept' | 'maxLag'>;

export const backupGates = (capabilities: BackupSupport): StepGates => ({
  ...copiesGates(capabilities),
  ...(capabilities?.backup === true ? { backup: 'backup-verified' } : {}),
});

export type BackupSupport = Pick<Capabilities, 'backup' | 'compare'> | undefined;

/** The comparison detects nodes that diverged while running different versions. */
export const finalComparisonGates = (capabilities: BackupSupport): StepGates =>
  comparesAtEnd(capabilities) ? { copies: 'copies-identical' } : {};

export const copiesGates = (capabilities: BackupSupport): StepGates =>
  comparesCopies(capabilities) ? { copies: 'copies-identical' } : {};

export const healthGates = (group: GroupId): Gate[] => [
  { gate: 'cluster-healthy', group, except: [] },
  { gate: 'one-primary', group },
];

/**
 * Returns the gates that confirm that a group has recovered from a terminated run and is ready for planning.
 */
export const recoveredGates = (
  { group, primary, replicas }: Omit<Promoted, 'above'>,
  { maxLag }: Limits,
): Gate[] => [
  ...healthGates(group),
  { gate: 'replicas-follow', group, primary, replicas },
  { gate: 'others-in-sync', node: primary, maxLag, except: [] },
];

/** See R-ROLL 3 in test/RULES.md. */
const stopGates = (
  { node, group, versions }: { node: NodeId; group: GroupId; versions: readonly string[] },
  { accept, maxLag }: Limits,
): Gate[] => [
  ...healthGates(group),
  { gate: 'no-obstacles', group, accepted: accept },
  ...leaveGates(node, { accept, maxLag }),
  { gate: 'version-skew', group, versions },
  { gate: 'nothing-else-drained', node },
];

const startGates = (node: NodeId, version: string): Gate[] => [
  { gate: 'node-healthy', node },
  { gate: 'version-reported', node, version },
];

/**
 * Requires the nodes to reach the lower feature level of a downgrade before an older binary opens their data.
 */
export const nodeLevelGates = (nodes: readonly NodeId[], level: string | undefined): Gate[] =>
  level === undefined ? [] : nodes.map((node) => ({ gate: 'node-feature-level', node, level }));

export const groupLevelGates = (group: GroupId, level: string | undefined): Gate[] =>
  level === undefined ? [] : [{ gate: 'feature-level-active', group, level }];

/** The feature levels that each version supports, or `undefined` if no command can change the level. */
type SupportedLevels = Readonly<Record<string, readonly string[]>> | undefined;

/**
 * Requires a version to support the current feature level, which a command may have changed since planning.
 */
export const levelSupportGates = (group: GroupId, version: string, supported: SupportedLevels): Gate[] =>
  supported ? [{ gate: 'version-understands-level', group, version, levels: supported[version] ?? [] }] : [];

/** See R-ROLL 5 and 6. */
export const rejoinGates = ({ node, to, soak }: { node: NodeId; to: string; soak: number }) =>
  ({
    started: startGates(node, to),
    caughtUp: [{ gate: 'caught-up', node }],
    canary: 'canary-replicated',
    soak: [{ gate: 'soak-held', node, forMs: soak }],
  }) satisfies StepGates;

/**
 * @param step.level In a downgrade, the feature level that the node must reach before it stops.
 * @param step.since The start time of the drain.
 */
export function nodeUpgradeGates(
  step: {
    node: NodeId;
    group: GroupId;
    to: string;
    versions: readonly string[];
    level: string | undefined;
    supportedLevels?: SupportedLevels;
    since: string;
  },
  limits: Limits & Pick<RunSettings, 'soak'>,
) {
  const { node, group, to, level, since } = step;
  const levelSupport = levelSupportGates(group, to, step.supportedLevels);
  return {
    before: [...stopGates(step, limits), ...nodeLevelGates([node], level), ...levelSupport],
    artifact: 'artifact-verified',
    draining: [
      { gate: 'in-flight-finished', node, since },
      { gate: 'lag-zero', node },
      { gate: 'nothing-else-drained', node },
      { gate: 'one-primary', group },
      // Check the level again just before the stop, because it rises asynchronously after the last node is
      // upgraded.
      ...nodeLevelGates([node], level),
      ...levelSupport,
    ],
    ...rejoinGates({ node, to, soak: limits.soak }),
  } satisfies StepGates;
}

interface Promoted {
  readonly group: GroupId;
  readonly primary: NodeId;
  readonly replicas: readonly NodeId[];
  /** The epoch before the switchover. */
  readonly above: number;
}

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
  /** The version that the candidates must run. */
  readonly version: string;
}

/** Omit `versions` if no node stops, which skips the redundancy checks. */
export const switchoverGates = (
  { group, from, candidates, version, versions }: Candidates & { versions?: readonly string[] },
  limits: Limits,
): Gate[] => [
  ...(versions ? stopGates({ node: from, group, versions }, limits) : healthGates(group)),
  { gate: 'candidate-in-sync', group, candidates, maxLag: limits.maxLag, version },
];

/** Assumes that the first candidate is promoted. */
export function plannedSwitchover(
  step: Parameters<typeof switchoverGates>[0] & { how: Capabilities['switchover'] },
  limits: Limits,
): StepGates {
  const [primary = '', ...replicas] = step.candidates;
  return {
    before: switchoverGates(step, limits),
    canary: 'canary-replicated',
    // Only if rollgate itself fences the primary is there a final position for the candidate to reach.
    ...((step.how ?? 'fence') === 'fence' ? { chosen: 'candidate-at-fence' } : {}),
    ...promotedGates({ group: step.group, primary, replicas, above: 0 }),
  };
}

export const endGates = (
  groups: readonly { readonly group: GroupId; readonly versions: Readonly<Record<NodeId, string>> }[],
  level: string | undefined,
): Gate[] =>
  groups.flatMap(({ group, versions }) => [
    ...healthGates(group),
    { gate: 'all-on-target' as const, group, versions },
    ...groupLevelGates(group, level),
  ]);

export const serveGates = (node: NodeId, group: GroupId, version: string): Gate[] => [
  ...startGates(node, version),
  { gate: 'one-primary', group },
];

/** Returns the gates for adding a learner and promoting it to a voting member. See R-FORM 4. */
export const joinGates = (
  step: {
    node: NodeId;
    group: GroupId;
    version: string;
    learnerLag: number;
    /** Whether an interrupted attempt has already added the learner, which would itself count as a blocker. */
    joined: boolean;
    /** In a downgrade, the members that must reach `level` first. */
    members: readonly NodeId[];
    level: string | undefined;
  },
  { accept }: Limits,
) =>
  ({
    before: [
      ...healthGates(step.group),
      ...(step.joined ? [] : [{ gate: 'no-obstacles' as const, group: step.group, accepted: accept }]),
      ...nodeLevelGates(step.members, step.level),
    ],
    learning: [{ gate: 'learner-caught-up', node: step.node, maxLag: step.learnerLag }],
    member: [...startGates(step.node, step.version), { gate: 'caught-up', node: step.node }],
    canary: 'canary-replicated',
  }) satisfies StepGates;

/** Only the gate names are meaningful, which a plan shows. The workflow uses `nodeUpgradeGates`. */
export function restartGates(
  node: NodeId,
  group: GroupId,
  limits: Limits & Pick<RunSettings, 'soak'>,
): StepGates {
  const step = { node, group, to: '', versions: [], level: undefined, since: '' };
  return { ...nodeUpgradeGates(step, limits), artifact: [] };
}

/** No member stops, so redundancy is not checked. See R-FORM 5. */
export const growthGates = (
  {
    node,
    group,
    to,
    joinsAs,
  }: { node: NodeId; group: GroupId; to: string; joinsAs: 'learner' | 'replica' | 'voter' },
  { learnerLag, soak }: { learnerLag: number; soak: number },
) =>
  ({
    before: healthGates(group),
    learning: [
      joinsAs === 'learner'
        ? { gate: 'learner-caught-up', node, maxLag: learnerLag }
        : { gate: 'caught-up', node },
    ],
    ...rejoinGates({ node, to, soak }),
  }) satisfies StepGates;

/** See R-MIG 6. */
export const storageGates = (
  node: NodeId,
  group: GroupId,
  limits: Limits & { soak: number; feedFor: number },
) =>
  ({
    ...restartGates(node, group, limits),
    compared: 'storage-equal',
    // The old and new storage both receive changes for `feedFor` milliseconds, and are then compared again.
    fed: [{ gate: 'soak-held', node, forMs: limits.feedFor }],
    again: [...healthGates(group), ...leaveGates(node, limits), { gate: 'lag-zero', node }],
    // The node must present the same identity and protocol settings to its peers as before.
    wire: 'wire-unchanged',
  }) satisfies StepGates;

export const leaveGates = (node: NodeId, { accept, maxLag }: Limits): Gate[] => [
  { gate: 'quorum-without-node', node, acceptedWindows: accept },
  { gate: 'others-in-sync', node, maxLag, except: [] },
];

export const streamGates = (direction: Direction, { maxLag }: Limits): Gate[] => [
  { gate: 'stream-caught-up', direction, maxLag },
];

export const replicaGates = ({ maxLag }: Limits): Gate[] => [{ gate: 'replicas-caught-up', maxLag }];

/** The checks of a major upgrade for objects that appeared after planning and would not be migrated. */
export const driftGates = {
  obstacles: 'no-obstacles',
  definitions: 'definitions-equal',
} satisfies StepGates;
