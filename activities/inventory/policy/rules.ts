import { isDeepStrictEqual } from 'node:util';
import type { CheckedActivities } from '../../effect.js';
import { nodeSpec } from '../../../core/index.js';
import type { ApprovalPoint } from '../../../core/policy/spec.js';
import type { BackupWorkerActivities } from '../../../core/run/activities.js';
import type { JoiningNode, SeedTarget } from '../../../core/run/node-activities.js';
import type { Grant, GrantKind } from './grant.js';
import type { InPlaceTarget } from '../../../core/kinds/in-place-upgrade/activities.js';
import type { TaskTarget } from '../../../core/kinds/maintenance/activities.js';
import type { MajorTarget } from '../../../core/run/backup-activities.js';

/** What an activity needs in addition to a grant and the approval of `start`. */
export interface Requirements {
  /** The kinds of run that use the activity. The default is all kinds. */
  readonly kinds?: readonly GrantKind[];
  /** Names the part of the input that differs from the plan, if any. */
  readonly unplanned?: string;
  readonly approval?: ApprovalPoint;
  /** The replication group that the approval must be for. */
  readonly group?: string;
  /**
   * When the cluster's schedule must have been open. A rollback can come at any time after a change, so the
   * activities that it shares with forward steps need only `since-approval`.
   */
  readonly open?: 'since-approval' | 'recently';
  readonly needsSkip?: boolean;
}

/** `exempt` activities clean up or recover, possibly after another run, so they need no grant. */
export type Rule = Requirements | 'exempt';

type Guarded = CheckedActivities & BackupWorkerActivities;
type Rules = {
  readonly [N in keyof Guarded]: Rule | ((input: Parameters<Guarded[N]>[0], grant?: Grant) => Rule);
};

const anyRun: Requirements = {};
const upgrade = { kinds: ['RollingUpgrade', 'MembershipUpgrade'] } as const;
const formation: Requirements = { kinds: ['ClusterFormation'] };
const membership: Requirements = { kinds: ['ClusterFormation', 'MembershipUpgrade'] };
const storage: Requirements = { kinds: ['StorageChange'] };
const major: Requirements = { kinds: ['StorageMigration'] };
const cutover: Requirements = { ...major, approval: 'cutover' };
const restarting = [...upgrade.kinds, 'ClusterGrowth', 'StorageChange', 'Maintenance'] as const;
const draining = [...restarting, 'ClusterFormation', 'NodeDrain'] as const;

const plannedNode = (grant: Grant | undefined, node: string) => grant?.nodes.find(({ id }) => id === node);

function switchover({ move, group }: { move?: { from: string }; group: string }, grant?: Grant): Rule {
  if (!move) return 'exempt';
  // A rollback never waits for approval, and must be able to switch over from a node that a failover promoted.
  const role = plannedNode(grant, move.from)?.role ?? 'primary';
  const needsApproval = role === 'primary' || grant?.kind === 'ClusterFormation';
  return {
    kinds: draining,
    open: 'since-approval',
    group,
    approval: needsApproval ? 'switchover' : undefined,
  };
}

function levelChange(to: string, grant?: Grant): Requirements {
  if (to === grant?.levels?.from) return {};
  return to === grant?.levels?.to
    ? { approval: 'switch', open: 'recently' }
    : { unplanned: `feature level ${to}` };
}

const joining = ({ joining: { node } }: JoiningNode, grant?: Grant): Requirements => ({
  kinds: ['ClusterGrowth'],
  unplanned: (plannedNode(grant, node)?.joins ?? 'no') === 'no' ? `adding or rebuilding ${node}` : undefined,
});

const seeding = ({ seed }: SeedTarget, grant?: Grant): Requirements => ({
  kinds: ['ClusterGrowth'],
  unplanned: seed === grant?.seed ? undefined : `converting ${seed}`,
});

const inPlace =
  (requirements: Requirements = {}) =>
  ({ inPlace: document, layout }: InPlaceTarget, grant?: Grant): Requirements => ({
    ...requirements,
    kinds: ['InPlaceUpgrade'],
    unplanned: isDeepStrictEqual({ document, layout }, grant?.inPlace) ? undefined : 'these upgrade settings',
  });

const anyMajor = (input: MajorTarget, grant?: Grant): Requirements =>
  'pair' in input ? major : inPlace()(input, grant);

const plannedTask = ({ task, node }: TaskTarget, grant?: Grant): Requirements => ({
  kinds: ['Maintenance'],
  // An update can outlast the maintenance window in which its node was drained.
  open: 'since-approval',
  unplanned:
    grant?.task?.name === task && grant.task.nodes.includes(node) ? undefined : `task ${task} on ${node}`,
});

const rules: Rules = {
  holdData: 'exempt',
  releaseData: 'exempt',
  dropScratch: 'exempt',
  stopProbe: 'exempt',
  restoreNode: 'exempt',
  startNode: 'exempt',
  writeReport: 'exempt',
  createScratch: anyRun,
  startProbe: anyRun,
  proveReplication: anyRun,
  borrowSetting: anyRun,
  giveBackSetting: anyRun,
  fetchArtifacts: anyRun,
  saveBackup: anyRun,

  drainNode: { kinds: draining, open: 'since-approval' },
  stopNode: { kinds: restarting, open: 'since-approval' },
  installArtifact: ({ node, version }, grant) => {
    const planned = plannedNode(grant, node);
    const kinds = [...upgrade.kinds, 'ClusterGrowth', 'ClusterFormation'] as const;
    if (version === planned?.from) return { kinds };
    return version === planned?.to
      ? { kinds, open: 'recently' }
      : { unplanned: `version ${version} on ${node}` };
  },
  startRetention: { kinds: draining },
  releaseRetention: 'exempt',
  preparePrimaryRestart: { kinds: ['Maintenance'] },
  restartPrimary: ({ group }) => ({
    kinds: ['Maintenance'],
    open: 'since-approval',
    approval: 'switchover',
    group,
  }),
  prepareSwitchover: { kinds: draining },
  settlePrimary: switchover,
  connectBackupWorker: 'exempt',
  standBy: switchover,
  stopLeader: ({ cluster, node }, grant) =>
    switchover({ move: { from: node }, group: nodeSpec(cluster, node).group }, grant),
  awaitLeader: 'exempt',

  startDowngrade: ({ to }, grant) => ({ ...upgrade, ...levelChange(to, grant) }),
  cancelDowngrade: upgrade,
  changeLevel: ({ to }, grant) => ({ kinds: ['VersionSwitch'], ...levelChange(to, grant) }),

  // `rollgate form rollback` has no plan.
  restoreStandalone: 'exempt',
  writeMode: formation,
  stopStandalone: { ...formation, open: 'since-approval' },
  snapshotStandalone: formation,
  restoreSeed: formation,
  verifySeed: formation,
  finalizeSeed: formation,
  addLearner: { ...membership, open: 'since-approval' },
  startMember: membership,
  promoteLearner: membership,
  removeMember: { ...membership, open: 'since-approval' },

  clearNode: (input, grant) => ({ ...joining(input, grant), open: 'recently' }),
  fillNode: joining,
  enrollNode: joining,
  restartMembers: joining,
  // An interrupted conversion must finish regardless of the schedule, because the server is down.
  advanceSeed: (input, grant) => ({
    ...seeding(input, grant),
    open: input.checkpoint === 'mode-preparing-written' ? 'recently' : undefined,
  }),
  recordExpansion: seeding,
  revertSeed: 'exempt',
  startJoiner: joining,
  admitNode: joining,
  withdrawNode: joining,
  noteProven: { kinds: ['ClusterGrowth'] },

  vacateHost: plannedTask,
  runTaskJob: plannedTask,
  rebootHost: plannedTask,
  reclaimHost: plannedTask,

  exportStorage: storage,
  makeStorage: storage,
  compareStorage: storage,
  feedStorage: storage,
  cutOverStorage: ({ use }) => (use === 'old' ? 'exempt' : { ...storage, open: 'since-approval' }),
  dropStorage: ({ which }) => (which === 'new' ? storage : { ...storage, approval: 'finalize' }),

  // `rollgate major validate` and `rollgate major discard` have no plan.
  makeCut: 'exempt',
  releaseCut: 'exempt',
  discardMigration: 'exempt',
  prepareMigration: major,
  exportSource: major,
  createSchema: major,
  copyRanges: major,
  finishSchema: major,
  startStream: major,
  stopStream: major,
  // With `validation`, the activity includes `openSide`.
  fenceSide: ({ direction, validation }) => ({
    ...cutover,
    open: direction === 'back' ? validation && 'since-approval' : 'recently',
  }),
  unfenceSide: cutover,
  standByCutover: cutover,
  openSide: { ...cutover, open: 'since-approval' },
  openSurvivor: { ...major, needsSkip: true },
  acceptMigration: ({ without }) =>
    without === 'source' ? { ...major, needsSkip: true } : { ...major, approval: 'finalize' },
  followSource: major,
  promoteStandby: major,
  upgradeStandby: major,
  startDestination: major,
  checkIndexes: major,
  gatherStatistics: major,
  addReplicas: major,

  installInPlace: inPlace(),
  tryInPlace: inPlace(),
  prepareInPlace: inPlace({ approval: 'cutover', open: 'since-approval' }),
  cutOverInPlace: inPlace({ approval: 'cutover', open: 'recently' }),
  reconcileInPlace: inPlace(),
  restoreRedundancy: inPlace(),
  refreshInPlace: inPlace(),
  finalizeInPlace: inPlace({ approval: 'finalize' }),
  discardInPlace: inPlace(),

  handOverBackups: anyMajor,
  ensureBackup: anyMajor,
};

/** Activities that change nothing are exempt. Whether a call is exempt never depends on `grant`. */
export function ruleOf(activity: string, input: object, grant?: Grant): Rule {
  if (!Object.hasOwn(rules, activity)) return 'exempt';
  const rule = rules[activity as keyof Rules];
  // Each entry takes the input of the activity with the same name.
  return typeof rule === 'function' ? rule(input as never, grant) : rule;
}
