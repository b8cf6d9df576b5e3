import { asObstacle } from '../core/as-obstacle.js';
import {
  asidesOf,
  type ClusterSpec,
  type ClusterView,
  type EffectContext,
  errorCatalogue,
  type ErrorCode,
  isNotTried,
  type NodeId,
  nodesOf,
  type NodeSpec,
  type Obstacle,
  type Rehearsed,
  RollgateError,
  staying,
} from '../core/index.js';
import { whyUnreachable } from '../core/gates/facts.js';
import { distinctObstacles } from '../core/plan/distinct-obstacles.js';
import { type ActivityDependencies, type RehearsedActivities, sleep } from './effect.js';
import { observed } from './observed.js';
import { inRouting } from './routing-obstacles.js';

type Dependencies = Pick<ActivityDependencies, 'host' | 'router' | 'system'>;
/** `staying`: replicas that go on following whom they follow, whoever the primary is. */
type Planned = Rehearsed & { readonly staying?: readonly NodeId[] | undefined };
type Try = (
  deps: Dependencies,
  cluster: ClusterSpec,
  of: Planned,
  ctx: EffectContext,
) => Promise<readonly Obstacle[]>;

/** Who tries what an effect will need, up to where something would change. */
const ways = {
  /** The machine, the service and the package of each node. */
  host: async (deps, cluster, { nodes }, ctx) => {
    const touched = cluster.nodes.filter((n) => nodes.includes(n.id));
    const found = touched.flatMap((node) => [
      onHost(deps, cluster, node, ctx),
      leftPreparing(deps, node, ctx),
    ]);
    return (await Promise.all(found)).flat();
  },
  routing: (deps, cluster, _, ctx) => inRouting(deps, cluster, ctx),
  system: async ({ system }, cluster, of, ctx) => (await system(cluster).rehearse?.(cluster, of, ctx)) ?? [],
  backup: async ({ system }, cluster, { versions }, ctx) =>
    (await system(cluster).backup?.rehearse?.(cluster, versions, ctx)) ?? [],
  /** A switchover to each of the nodes. */
  switchover: async ({ system }, cluster, { nodes, staying }, ctx) => {
    const { switchover } = system(cluster);
    return (
      (switchover?.kind === 'fence' && (await switchover.rehearse?.(cluster, nodes, ctx, staying))) || []
    );
  },
} satisfies Record<string, Try>;

type Way = keyof typeof ways;
/** How each of these effects is rehearsed, or why that is not needed. */
export type Rehearsals<A> = { readonly [K in keyof A]: readonly [Way, ...Way[]] | { readonly none: string } };

const looksFirst = { none: 'planning a major upgrade inspects both the source and target clusters' };
const inspects = {
  none: 'the `inspect` method checks this operation during planning and before each node is changed',
};
const undoes = {
  none: 'this operation reverts an earlier change and needs only the access already checked for that change',
};

/** The compiler asks for an entry for each effect. */
const rehearsals: Rehearsals<RehearsedActivities> = {
  holdData: ['host'],
  releaseData: undoes,
  createScratch: ['system'],
  dropScratch: undoes,
  startProbe: {
    none: 'the probe is an ordinary client that writes only to its own temporary test tables or keys',
  },
  stopProbe: undoes,
  proveReplication: ['system'],
  drainNode: ['routing'],
  restoreNode: ['routing'],
  borrowSetting: ['system'],
  giveBackSetting: undoes,
  stopNode: ['host'],
  fetchArtifacts: ['host'],
  installArtifact: ['host'],
  startNode: ['host', 'system'],
  prepareSwitchover: ['switchover'],
  settlePrimary: ['host', 'routing', 'switchover'],
  writeMode: ['host'],
  stopStandalone: ['host'],
  snapshotStandalone: ['host'],
  restoreSeed: { none: 'this operation works on a copy of the data' },
  verifySeed: { none: 'this operation works on a copy of the data' },
  finalizeSeed: ['host'],
  restoreStandalone: undoes,
  addLearner: ['system'],
  startMember: ['host'],
  promoteLearner: ['system'],
  removeMember: ['system'],
  startDowngrade: ['system'],
  cancelDowngrade: undoes,
  changeLevel: ['system'],
  saveBackup: ['backup'],
  writeReport: { none: 'writing the report is retried, and the run does not depend on it' },
  clearNode: inspects,
  fillNode: inspects,
  startJoiner: inspects,
  admitNode: inspects,
  withdrawNode: undoes,
  noteProven: inspects,
  exportStorage: inspects,
  makeStorage: inspects,
  compareStorage: inspects,
  feedStorage: inspects,
  cutOverStorage: inspects,
  dropStorage: undoes,

  prepareMigration: looksFirst,
  exportSource: looksFirst,
  createSchema: looksFirst,
  copyRanges: looksFirst,
  finishSchema: looksFirst,
  startStream: looksFirst,
  stopStream: undoes,
  makeCut: looksFirst,
  releaseCut: undoes,
  followSource: looksFirst,
  promoteStandby: looksFirst,
  upgradeStandby: looksFirst,
  startDestination: looksFirst,
  checkIndexes: looksFirst,
  gatherStatistics: looksFirst,
  addReplicas: looksFirst,
  fenceSide: looksFirst,
  unfenceSide: undoes,
  openSide: looksFirst,
  openSurvivor: looksFirst,
  acceptMigration: looksFirst,
  discardMigration: undoes,
};

type Effect = keyof typeof rehearsals;

const waysOf = (effects: readonly Effect[]): ReadonlySet<Way> =>
  new Set(effects.flatMap((effect) => ('none' in rehearsals[effect] ? [] : rehearsals[effect])));

async function rehearse(
  deps: Dependencies,
  cluster: ClusterSpec,
  of: Planned,
  by: ReadonlySet<Way>,
  ctx: EffectContext,
): Promise<readonly Obstacle[]> {
  return (await Promise.all([...by].map((way) => ways[way](deps, cluster, of, ctx)))).flat();
}

/**
 * What would fail of any effect. `moving`: of those that move the primary.
 * @param saves whether a run saves a backup
 */
export async function rehearseAll(
  deps: Dependencies,
  cluster: ClusterSpec,
  view: ClusterView,
  versions: readonly string[],
  ctx: EffectContext,
  saves = true,
): Promise<{ readonly moving: readonly Obstacle[]; readonly others: readonly Obstacle[] }> {
  const nodes = cluster.nodes.map((n) => n.id);
  const asides = asidesOf(nodesOf(view));
  // A rollback may need another successor than the upgrade.
  const heirs = { nodes: nodes.filter((id) => !asides[id]), versions, staying: staying(asides) };
  const by = new Set(waysOf(Object.keys(rehearsals) as Effect[]));
  by.delete('switchover');
  if (!saves) by.delete('backup');
  const [moving, others] = await Promise.all([
    rehearse(deps, cluster, heirs, new Set(['switchover']), ctx),
    rehearse(deps, cluster, { nodes, versions }, by, ctx),
  ]);
  return { moving: withoutEchoes(view, moving), others };
}

/** A node that was not there when the cluster was observed is refused for that, and one that was busy is named once. */
export const withoutEchoes = (view: ClusterView, obstacles: readonly Obstacle[]): readonly Obstacle[] =>
  distinctObstacles(obstacles).filter((o) => {
    if (!isNotTried(o)) return true;
    const node = nodesOf(view).find((n) => n.id === o.node);
    return !(node && whyUnreachable(node));
  });

/**
 * The rehearsal of the plan may be out of date: it was hours ago, or before other software was installed. So the effects of a
 * step are rehearsed again directly before it.
 * @throws REHEARSAL_FAILED, or the code of what would fail
 */
export async function requireRehearsed(
  deps: Dependencies,
  cluster: ClusterSpec,
  effects: readonly Effect[],
  of: Planned & { readonly accept?: readonly string[] },
  ctx: EffectContext,
): Promise<void> {
  await requireNone(() => rehearse(deps, cluster, of, waysOf(effects), ctx), ctx, of.accept);
}

/**
 * @param accept the acknowledged risks, before a switchover that new risks should block
 * @throws REHEARSAL_FAILED, or the code of what would fail
 */
export async function requireNone(
  tried: () => Promise<readonly Obstacle[]>,
  ctx: EffectContext,
  accept?: readonly string[],
): Promise<void> {
  const blocks = ({ acceptAs, blocksSwitchover }: Obstacle): boolean =>
    acceptAs === undefined || (blocksSwitchover === true && accept?.includes(acceptAs) === false);
  const look = async (): Promise<readonly Obstacle[]> => {
    const found = await tried();
    // The gates of the step know who is there; what is tried here was tried before the run, too.
    return found.filter((o) => blocks(o) && !isNotTried(o));
  };
  const began = performance.now();
  const seen = new Set<string>();
  // Any rehearsal can fail once because somebody restarts a node meanwhile, so an obstacle counts when it is seen again.
  const mayPass = ({ code }: Obstacle): boolean =>
    !seen.has(code) || performance.now() - began < (patienceMs[code] ?? 0);
  let against = await look();
  while (against.length > 0 && against.every(mayPass)) {
    for (const { code } of against) seen.add(code);
    ctx.heartbeat({ waitingFor: against.map((o) => o.message).join('; ') });
    await sleep(pollMs, ctx.signal);
    against = await look();
  }
  const [first] = against;
  if (!first) return;
  throw new RollgateError(
    isErrorCode(first.code) ? first.code : 'REHEARSAL_FAILED',
    against.map((o) => o.message).join('; '),
    `${against.map((o) => o.remedy).join(' ')} Then retry the step. The failed check made no changes, and the primary was not stopped.`,
  );
}

/** How long to wait for obstacles that may go away by themselves. We have stopped no node meanwhile. */
const patienceMs: Readonly<Record<string, number>> = {
  // A machine's own upgrade of its packages.
  UPGRADE_UNDER_WAY: 600_000,
  // A node that others restart.
  ROUTER_NO_LOGIN: 60_000,
};
const pollMs = 1000;

const isErrorCode = (code: string): code is ErrorCode => code in errorCatalogue;

/** Obstacles that a node's host names. A host that does not answer is an obstacle itself. */
export async function onHost(
  { host, system }: Pick<ActivityDependencies, 'host' | 'system'>,
  cluster: ClusterSpec,
  node: NodeSpec,
  ctx: EffectContext,
): Promise<readonly Obstacle[]> {
  const found = await observed(async () => {
    const at = host(node);
    if (!at.lifecycle.preflight) return [];
    return at.lifecycle.preflight(system(cluster).launch(cluster, node.id), cluster.artifacts, ctx);
  }, ctx);
  if (found.kind === 'known') return found.value;
  return [
    {
      code: 'HOST_UNKNOWN',
      node: node.id,
      message: `could not run preflight checks on the host of ${node.id}: ${found.reason}`,
      remedy: 'Make sure that the worker can connect to the host with the settings in the cluster file.',
    },
  ];
}

/** A node whose mode file says `preparing`, or cannot be understood, would be stopped and not started again. */
async function leftPreparing(
  { host }: Dependencies,
  node: NodeSpec,
  ctx: EffectContext,
): Promise<readonly Obstacle[]> {
  if (!host(node).has('data')) return [];
  let record;
  try {
    record = await host(node).data.readMode(ctx);
  } catch (error) {
    ctx.signal.throwIfAborted();
    // A host that does not answer is refused by `onHost`, and that of a plugin may know no modes.
    return error instanceof RollgateError && error.code === 'FORMAT_UNKNOWN'
      ? [asObstacle(error, node.id)]
      : [];
  }
  if (record?.mode !== 'preparing') return [];
  const { runId, resumeHint } = record;
  return [
    {
      code: 'HOST_PREPARING',
      node: node.id,
      message: `run ${runId} left the data directory of ${node.id} marked as incomplete (mode "preparing"), so rollgate cannot restart the node`,
      remedy: `If the node's data is complete, remove the file <data directory>.rollgate-mode.json. Otherwise, resume the interrupted operation: ${resumeHint}`,
    },
  ];
}
