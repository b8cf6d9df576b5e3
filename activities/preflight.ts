import { isAcknowledged } from '../core/risks.js';
import { asObstacle } from '../core/as-obstacle.js';
import {
  specialReplicasOf,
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
  type PreflightScope,
  RollgateError,
  cascadingReplicas,
  valueOf,
} from '../core/index.js';
import { whyUnreachable } from '../core/gates/checks.js';
import { distinctObstacles } from '../core/plan/distinct-obstacles.js';
import { asChecks } from '../adapters/util/check-queue.js';
import { type ActivityDependencies, pollInActivity } from './effect.js';
import { observed } from './observed.js';
import { checkRouting } from './routing-obstacles.js';
import { enforceRisks } from '../core/plan/enforce-risks.js';
import type { CheckName } from '../core/run/changes.js';
import { checksByActivity } from '../core/run/all-activities.js';
import { removalCheckpointOf } from '../core/kinds/cluster-growth/checkpoints.js';

type Dependencies = Pick<ActivityDependencies, 'host' | 'router' | 'system'>;
/** `staying` lists replicas that keep their upstream after a switchover. */
type CheckScope = PreflightScope & {
  readonly staying?: readonly NodeId[] | undefined;
  /** The acknowledged risks. If set, any other risk of a host or of the switchover blocks the step. */
  readonly accept?: readonly string[] | undefined;
  /** Set in the plan of a run that installs another version. */
  readonly isUpgrade?: boolean;
};
type Check = (
  deps: Dependencies,
  cluster: ClusterSpec,
  scope: CheckScope,
  ctx: EffectContext,
) => Promise<readonly Obstacle[]>;

const checks = {
  host: async (deps, cluster, { nodes, accept, isUpgrade }, ctx) => {
    const touched = cluster.nodes.filter((n) => nodes.includes(n.id));
    const obstacles = touched.flatMap((node) => [
      checkHost(deps, cluster, node, ctx, isUpgrade),
      checkModeFile(deps, node, ctx),
    ]);
    return enforceRisks((await Promise.all(obstacles)).flat(), accept);
  },
  routing: (deps, cluster, _, ctx) => checkRouting(deps, cluster, ctx),
  system: async ({ system }, cluster, scope, ctx) =>
    (await system(cluster).rehearse?.(cluster, scope, ctx)) ?? [],
  backup: async ({ system }, cluster, { versions }, ctx) =>
    (await system(cluster).backup?.rehearse?.(cluster, versions, ctx)) ?? [],
  switchover: async ({ system }, cluster, { nodes, staying }, ctx) => {
    const { switchover } = system(cluster);
    return (
      (switchover?.kind === 'fence' && (await switchover.rehearse?.(cluster, nodes, ctx, staying))) || []
    );
  },
} satisfies Record<CheckName, Check>;

type ActivityName = keyof typeof checksByActivity;

const checksFor = (activities: readonly ActivityName[]): ReadonlySet<CheckName> =>
  new Set(
    activities.flatMap((activity) =>
      'none' in checksByActivity[activity] ? [] : checksByActivity[activity],
    ),
  );

async function runChecks(
  deps: Dependencies,
  cluster: ClusterSpec,
  scope: CheckScope,
  names: ReadonlySet<CheckName>,
  ctx: EffectContext,
): Promise<readonly Obstacle[]> {
  return (await Promise.all([...names].map((name) => checks[name](deps, cluster, scope, ctx)))).flat();
}

/** Runs all preflight checks. `switchoverBlockers` apply only to a run that switches over. */
export async function runPreflight(
  deps: Dependencies,
  cluster: ClusterSpec,
  view: ClusterView,
  versions: readonly string[],
  ctx: EffectContext,
  /** The further versions whose binaries must be able to restore a backup. `undefined` if none is saved. */
  backupVersions: readonly string[] | undefined,
): Promise<{ readonly switchoverBlockers: readonly Obstacle[]; readonly blockers: readonly Obstacle[] }> {
  const nodes = cluster.nodes.map((n) => n.id);
  const specialReplicas = specialReplicasOf(nodesOf(view));
  // Check every promotable node, because a rollback may need a different candidate than the upgrade.
  const candidates = {
    nodes: nodes.filter((id) => !specialReplicas[id]),
    versions,
    staying: cascadingReplicas(specialReplicas),
  };
  const names = new Set(checksFor(Object.keys(checksByActivity) as ActivityName[]));
  const isUpgrade = versions.some((to) => nodesOf(view).some((n) => valueOf(n.version) !== to));
  names.delete('switchover');
  names.delete('backup');
  const [switchoverBlockers, blockers, backup = []] = await Promise.all([
    runChecks(deps, cluster, candidates, new Set(['switchover']), ctx),
    runChecks(deps, cluster, { nodes, versions, isUpgrade }, names, ctx),
    backupVersions && checks.backup(deps, cluster, { nodes, versions: backupVersions }, ctx),
  ]);
  return {
    switchoverBlockers: withoutRedundant(view, switchoverBlockers),
    blockers: [...blockers, ...backup],
  };
}

/**
 * Removes duplicate blockers, and "could not check" blockers for nodes that the view already shows as
 * unreachable.
 */
export const withoutRedundant = (view: ClusterView, obstacles: readonly Obstacle[]): readonly Obstacle[] =>
  distinctObstacles(obstacles).filter((o) => {
    if (!isNotTried(o)) return true;
    const node = nodesOf(view).find((n) => n.id === o.node);
    return !(node && whyUnreachable(node));
  });

/**
 * The plan's results may be hours old, or predate a software installation.
 * @throws The first blocker's error code, or `REHEARSAL_FAILED`.
 */
export async function requirePreflight(
  deps: Dependencies,
  cluster: ClusterSpec,
  activities: readonly ActivityName[],
  scope: CheckScope,
  ctx: EffectContext,
): Promise<void> {
  const check = () => runChecks(deps, cluster, scope, checksFor(activities), ctx);
  await requireNoBlockers(check, ctx, scope.accept);
}

/**
 * Runs `check`, retries while its blockers may be transient, and throws if any remain.
 * @param accept The acknowledged risks. Pass them before a switchover, so that new risks block it.
 * @throws The first blocker's error code, or `REHEARSAL_FAILED`.
 */
export async function requireNoBlockers(
  check: () => Promise<readonly Obstacle[]>,
  ctx: EffectContext,
  accept?: readonly string[],
  closingRemark = 'The failed check made no changes, and the primary was not stopped.',
): Promise<void> {
  // A blocker without `acceptAs` always counts. A risk that has not passed through `enforceRisks` counts
  // only if it affects the upcoming switchover and is missing from `accept`.
  const blocks = ({ acceptAs, blocksSwitchover }: Obstacle): boolean =>
    acceptAs === undefined ||
    (blocksSwitchover === true && accept !== undefined && !isAcknowledged(acceptAs, accept));
  const findBlockers = async (): Promise<readonly Obstacle[]> => {
    const obstacles = await asChecks(check);
    // Ignore unreachable nodes. The step's gates cover them, and they were checked during planning.
    return obstacles.filter((o) => blocks(o) && !isNotTried(o));
  };
  const startedAt = performance.now();
  const previousCodes = new Set<string>();
  // A concurrent node restart can fail any check once, so a blocker counts only when it recurs.
  const mayBeTransient = ({ code }: Obstacle): boolean =>
    !previousCodes.has(code) || performance.now() - startedAt < (gracePeriodsMs[code] ?? 0);
  const isFinal = (found: readonly Obstacle[]): boolean => {
    if (found.length === 0 || !found.every(mayBeTransient)) return true;
    for (const { code } of found) previousCodes.add(code);
    return false;
  };
  const details = (found: readonly Obstacle[]) => ({ waitingFor: found.map((o) => o.message).join('; ') });
  const blockers = await pollInActivity(findBlockers, isFinal, { pollMs, details }, ctx);
  const [first] = blockers;
  if (!first) return;
  throw new RollgateError(
    isErrorCode(first.code) ? first.code : 'REHEARSAL_FAILED',
    blockers.map((o) => o.message).join('; '),
    `${[...new Set(blockers.map((o) => o.remedy))].join(' ')} ${closingRemark}`,
  );
}

/**
 * How long to wait for blockers that can clear automatically. The step has not stopped a node at this point.
 */
const gracePeriodsMs: Readonly<Record<string, number>> = {
  // The host is running its own package upgrade.
  UPGRADE_UNDER_WAY: 600_000,
  // A node may be restarting outside rollgate.
  ROUTER_NO_LOGIN: 60_000,
  // A connection to the host may have been interrupted.
  FACTS_UNREADABLE: 5000,
  // A failed eviction by any client counts against a PodDisruptionBudget for two minutes.
  EVICTION_REFUSED: 150_000,
};
const pollMs = 1000;

const isErrorCode = (code: string): code is ErrorCode => code in errorCatalogue;

/** An unreachable host is itself a blocker. */
export async function checkHost(
  { host, system }: Pick<ActivityDependencies, 'host' | 'system'>,
  cluster: ClusterSpec,
  node: NodeSpec,
  ctx: EffectContext,
  isUpgrade = false,
): Promise<readonly Obstacle[]> {
  const result = await observed(async () => {
    const nodeHost = host(node);
    if (!nodeHost.lifecycle.preflight) return [];
    return nodeHost.lifecycle.preflight(
      system(cluster).launch(cluster, node.id),
      cluster.artifacts,
      ctx,
      isUpgrade ? { members: cluster.nodes } : undefined,
    );
  }, ctx);
  if (result.kind === 'known') return result.value;
  return [
    {
      code: 'HOST_UNKNOWN',
      node: node.id,
      message: `could not run preflight checks on the host of ${node.id}: ${result.reason}`,
      remedy: 'Make sure that the worker can connect to the host with the settings in the cluster file.',
    },
  ];
}

/** A node whose mode file is unreadable or says `preparing` could be stopped but not restarted. */
async function checkModeFile(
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
    // `checkHost` reports unreachable hosts, and a plugin's host may not support mode files.
    return error instanceof RollgateError && error.code === 'FORMAT_UNKNOWN'
      ? [asObstacle(error, node.id)]
      : [];
  }
  if (record?.mode !== 'preparing') return [];
  const { runId, resumeHint } = record;
  if (removalCheckpointOf(record)) {
    const message = `run ${runId} removed ${node.id} from the cluster, but the cluster file still lists it`;
    const remedy = `${resumeHint} If you have returned ${node.id} to the cluster yourself, remove the file <data directory>.rollgate-mode.json.`;
    return [{ code: 'HOST_PREPARING', node: node.id, message, remedy }];
  }
  return [
    {
      code: 'HOST_PREPARING',
      node: node.id,
      message: `run ${runId} left the data directory of ${node.id} marked as incomplete (mode "preparing"), so rollgate cannot restart the node`,
      remedy: `If the node's data is complete, remove the file <data directory>.rollgate-mode.json. Otherwise, resume the interrupted operation: ${resumeHint}`,
    },
  ];
}
