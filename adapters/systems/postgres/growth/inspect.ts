import { type ClusterSpec, type EffectContext, nodeSpec, type Obstacle } from '../../../../core/index.js';
import type { GrowthPreflight, GrowthRequest } from '../../../../core/ports/growth.js';
import { loginObstacles } from '../clone/login.js';
import { type HostContext, createHostContext, runForValue } from '../clone/host-context.js';
import { queryMembers, type Member, type Members, streamingFrom, omitNodes } from '../clone/members.js';
import {
  errorToObstacle,
  cloneDirectoryObstacles,
  requireBackgroundJobs,
  queryDirectorySizes,
  softwareObstacles,
  sourceObstacles,
} from '../clone/prerequisites.js';
import { acceptsAnyStandby, waitsForStandbys } from '../clone/settings.js';
import { backupName } from '../clone/slot.js';
import { matchingStandbys } from '../server/standby-names.js';
import { slotOf } from '../upgrade/switchover-slots.js';
import { firstUpstream } from '../upgrade/upstream.js';
import { encodeBaseline } from './baseline.js';
import { configurationObstacles, readJoinerHba } from './configuration.js';
import { inspectDiskLayout } from './directory.js';
import { hostRuleObstacles } from './host-rules.js';
import { type GrowthDependencies, type Joiner, inspectJoiner } from './joiner.js';
import { isRuleSatisfied, eligibleStandbys, ruleOf, readStandbyRules } from './synchronous-standbys.js';

/** Runs the read-only preflight checks of `rollgate grow` for a cluster without Patroni. */
export async function inspect(
  deps: GrowthDependencies,
  cluster: ClusterSpec,
  request: GrowthRequest,
  ctx: EffectContext,
): Promise<GrowthPreflight> {
  const joining = [...request.rebuild, ...request.add];
  const members = await queryMembers(deps.sessions, omitNodes(cluster, ...joining));
  const { primary, replicas } = members;
  const primaryHost = createHostContext(deps.host(primary.spec), ctx);
  const [sizes, primaryDisks] = await Promise.all([
    queryDirectorySizes(primary),
    inspectDiskLayout(primaryHost, []),
  ]);
  const hasSeparateWal = ({ directories }: Pick<Joiner, 'directories'>): boolean =>
    directories.some((p) => p.link === 'pg_wal');
  const obstacles = rebuildObstacles(cluster, members, request);
  const notes: string[] = [];
  const slots = Object.fromEntries(joining.map((id) => [id, slotOf(id)]));

  for (const spec of joining.map((id) => nodeSpec(cluster, id))) {
    const { id } = spec;
    const hostCtx = createHostContext(deps.host(spec), ctx);
    try {
      const joiner = await inspectJoiner(deps.secrets, cluster, hostCtx, members);
      if ('code' in joiner) {
        obstacles.push(joiner);
        continue;
      }
      // A copy in progress already occupies disk space, so skip the checks for free space and empty directories.
      const sizesToFit = request.begun.includes(id) ? undefined : sizes;
      obstacles.push(
        ...cloneDirectoryObstacles(hostCtx, joiner.directories, sizesToFit),
        ...(await joinerObstacles(deps, cluster, { hostCtx, primaryHost }, joiner, members)),
      );
      // A rebuilt node keeps its slot name, because settings such as `synchronized_standby_slots` may refer
      // to it.
      const slot = joiner.configuration.settings['primary_slot_name'];
      const isUsedByReplica = replicas.some((r) => r.settings['primary_slot_name'] === slot);
      if (slot && request.rebuild.includes(id) && !isUsedByReplica) slots[id] = slot;
      notes.push(`${id} will connect for replication ${joiner.loginNote}`);
      if (hasSeparateWal(primaryDisks) && !hasSeparateWal(joiner))
        notes.push(
          `pg_wal on ${primary.node} is a symbolic link, but ${id} will store its WAL inside its data directory`,
        );
    } catch (error) {
      obstacles.push(errorToObstacle(error, id));
    }
  }

  const rule = ruleOf(primary);
  // Count the replicas that could acknowledge commits after the run. Only promotable ones qualify.
  const eligibleJoiners = joining.filter((id) => nodeSpec(cluster, id).promote !== 'never');
  const eligibleCount = eligibleStandbys(members).length + eligibleJoiners.length;
  // Unless the request says otherwise, a single server that gains replicas becomes synchronous, while a
  // cluster that already has replicas keeps its replication mode.
  const wasSingleServer = request.members.length + request.rebuild.length === 1;
  const wantsSynchronous = !rule && (request.synchronous ?? wasSingleServer);
  const becomesSynchronous = wantsSynchronous && eligibleCount >= 2;
  if (wantsSynchronous && !becomesSynchronous)
    notes.push(
      'replication remains asynchronous, because a single synchronous standby would block commits whenever it is down',
    );
  notes.push(...synchronousStandbyNotes(primary, request));
  // Listing standbys resolves PG_ASYNCHRONOUS only if `synchronous_commit` makes commits wait for them.
  const waits = waitsForStandbys(primary.settings);
  return {
    obstacles: [...(await sourceObstacles(primary, primaryHost, request, slots)), ...obstacles],
    cures: [
      ...causedByJoiners(primary, request),
      ...(becomesSynchronous && waits ? ['PG_ASYNCHRONOUS'] : []),
    ],
    notes,
    joinsAs: 'replica',
    effects: {
      fill: [
        'creates a replication slot for the node on the primary',
        'takes a base backup into a temporary directory, verifies it, configures it as a replica, and moves it to the data directory',
      ],
      admit: [
        ...(becomesSynchronous
          ? ['sets synchronous_standby_names to ANY 1 on every node once two replicas are streaming']
          : []),
        ...(rule && request.add.length > 0
          ? ['adds the node to synchronous_standby_names on every node']
          : []),
      ],
    },
    before: encodeBaseline({
      added: [...request.add],
      becomesSynchronous,
      rules: await readStandbyRules(members),
      slots,
    }),
  };
}

function synchronousStandbyNotes(primary: Member, request: GrowthRequest): string[] {
  const rule = ruleOf(primary);
  const notes: string[] = [];
  if (acceptsAnyStandby(primary.settings))
    notes.push(
      `${primary.node} retains all WAL written during each base backup. rollgate does not stream WAL during the backup, because the * in synchronous_standby_names would make pg_basebackup count as a synchronous standby`,
    );
  for (const id of request.rebuild) {
    if (rule && matchingStandbys(rule, [id]).length === 0)
      notes.push(`${id} is not listed in synchronous_standby_names and will not be added to that setting`);
  }
  return notes;
}

async function joinerObstacles(
  { sessions }: GrowthDependencies,
  cluster: ClusterSpec,
  { hostCtx, primaryHost }: Readonly<Record<'hostCtx' | 'primaryHost', HostContext>>,
  joiner: Joiner,
  { primary, replicas }: Members,
): Promise<Obstacle[]> {
  const { configuration, bin, configDir, conninfo, login } = joiner;
  await requireBackgroundJobs(hostCtx);
  // Without a `user` option, libpq connects with the name of the system user.
  const replicator =
    conninfo.get('user') ?? (await runForValue(hostCtx, 'determine the PostgreSQL system user', 'id -un'));
  const hba = { ...(await readJoinerHba(hostCtx, primary, configuration, configDir)), replicator };
  // After a switchover, the node may have to stream from any promotable member.
  const upstreams = [primary, ...replicas.filter((r) => r.spec.promote !== 'never')];
  return [
    ...(await softwareObstacles(hostCtx, primaryHost, primary, { bin, settings: configuration.settings })),
    ...(await configurationObstacles(cluster, hostCtx, primary, configuration, joiner)),
    ...(await hostRuleObstacles(cluster, primary, hostCtx.spec, hba)),
    ...(await loginObstacles(sessions, hostCtx, login, upstreams)),
  ];
}

/** Checks whether synchronous commits or cascading replicas depend on a node while it is rebuilt. */
function rebuildObstacles(
  cluster: ClusterSpec,
  { primary, replicas }: Members,
  { rebuild }: GrowthRequest,
): Obstacle[] {
  const obstacles: Obstacle[] = [];
  for (const [index, id] of rebuild.entries()) {
    // Nodes are rebuilt in order, so the earlier ones are streaming again by this node's turn.
    const remaining = new Set([
      ...streamingFrom(primary),
      ...rebuild.slice(0, index).map((name) => name.toLowerCase()),
    ]);
    remaining.delete(id.toLowerCase());
    if (!isRuleSatisfied(ruleOf(primary), [...remaining]))
      obstacles.push({
        code: 'COMMITS_WOULD_WAIT',
        node: primary.node,
        message: `commits would block while ${id} is rebuilt, because synchronous_standby_names is "${primary.settings['synchronous_standby_names'] ?? ''}" (other streaming replicas: ${[...remaining].join(', ') || 'none'})`,
        remedy: `Add another replica first, or require fewer standbys in synchronous_standby_names on ${primary.node} until ${id} is rebuilt.`,
      });
    for (const { node, spec, settings } of replicas) {
      if (firstUpstream(cluster, spec, settings['primary_conninfo'] ?? '') !== id) continue;
      obstacles.push({
        code: 'PG_GROWTH_SOURCE',
        node,
        message: `${node} streams from ${id}, and rebuilding ${id} would remove WAL that ${node} may need`,
        remedy: `Point ${node} at ${primary.node} first, or rebuild ${node} as well.`,
      });
    }
  }
  return obstacles;
}

export const failedInspection = (error: unknown): GrowthPreflight => ({
  obstacles: [errorToObstacle(error)],
  cures: [],
  notes: [],
  before: {},
  joinsAs: 'replica',
  effects: { fill: [], admit: [] },
});

/**
 * Returns the codes of cluster-level blockers that the joining nodes cause, and that therefore must not block
 * the plan.
 */
export function causedByJoiners(primary: Member, { members, rebuild, begun }: GrowthRequest): string[] {
  const known = [...members, ...rebuild, ...begun, backupName].map((id) => id.toLowerCase());
  // PG_REPLICA_LEFT_OUT reports a replica that is not a member, as a joiner is. The blocker remains if any
  // other client replays WAL (`applies`). A backup in progress is attributed to the run that has `begun`.
  const hasUnknownReplica = primary.senders.some((s) => s.applies && !known.includes(s.name));
  return [
    ...(hasUnknownReplica ? [] : ['PG_REPLICA_LEFT_OUT']),
    ...(begun.length > 0 ? ['PG_BACKUP_IN_PROGRESS'] : []),
  ];
}
