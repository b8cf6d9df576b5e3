import { type ClusterSpec, type EffectContext, nodeSpec, type Obstacle } from '../../../core/index.js';
import type { GrowthPreflight, GrowthRequest } from '../../../core/ports/growth.js';
import { loginObstacles } from '../clone/login.js';
import { type HostContext, createHostContext, runChecked } from '../clone/host-context.js';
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

/**
 * Runs the read-only preflight checks for adding or rebuilding replicas. The result contains the blockers,
 * the notes for the plan, the codes of existing blockers that the run resolves (`cures`), and the baseline
 * for a rollback (`before`).
 */
export async function inspect(
  deps: GrowthDependencies,
  cluster: ClusterSpec,
  wanted: GrowthRequest,
  ctx: EffectContext,
): Promise<GrowthPreflight> {
  const joining = [...wanted.rebuild, ...wanted.add];
  const members = await queryMembers(deps.sessions, omitNodes(cluster, ...joining));
  const { primary, replicas } = members;
  const source = createHostContext(deps.host(primary.spec), ctx);
  const [sizes, primaryDisks] = await Promise.all([
    queryDirectorySizes(primary),
    inspectDiskLayout(source, []),
  ]);
  const hasSeparateWal = ({ directories }: Pick<Joiner, 'directories'>): boolean =>
    directories.some((p) => p.link === 'pg_wal');
  const obstacles = rebuildObstacles(cluster, members, wanted);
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
      obstacles.push(
        ...cloneDirectoryObstacles(
          hostCtx,
          joiner.directories,
          wanted.begun.includes(id) ? undefined : sizes,
        ),
        ...(await joinerObstacles(deps, cluster, { hostCtx, source }, joiner, members)),
      );
      // A rebuilt node keeps its slot name, because settings such as `synchronized_standby_slots` may refer
      // to it.
      const slot = joiner.configuration.settings['primary_slot_name'];
      if (
        slot &&
        wanted.rebuild.includes(id) &&
        !replicas.some((r) => r.settings['primary_slot_name'] === slot)
      )
        slots[id] = slot;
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
  const eligibleCount =
    eligibleStandbys(members).length +
    joining.filter((id) => nodeSpec(cluster, id).promote !== 'never').length;
  const wantsSynchronous =
    !rule && (wanted.synchronous ?? wanted.members.length + wanted.rebuild.length === 1);
  const becomesSynchronous = wantsSynchronous && eligibleCount >= 2;
  if (wantsSynchronous && !becomesSynchronous)
    notes.push(
      'replication remains asynchronous, because a single synchronous standby would block commits whenever it is down',
    );
  notes.push(...synchronousStandbyNotes(primary, wanted));
  const waits = waitsForStandbys(primary.settings);
  return {
    obstacles: [...(await sourceObstacles(primary, source, wanted, slots)), ...obstacles],
    cures: [...causedByJoiners(primary, wanted), ...(becomesSynchronous && waits ? ['PG_ASYNCHRONOUS'] : [])],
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
        ...(rule && wanted.add.length > 0
          ? ['adds the node to synchronous_standby_names on every node']
          : []),
      ],
    },
    before: encodeBaseline({
      added: [...wanted.add],
      becomesSynchronous,
      rules: await readStandbyRules(members),
      slots,
    }),
  };
}

function synchronousStandbyNotes(primary: Member, wanted: GrowthRequest): string[] {
  const rule = ruleOf(primary);
  const notes: string[] = [];
  if (acceptsAnyStandby(primary.settings))
    notes.push(
      `${primary.node} retains all WAL written during each base backup. rollgate does not stream WAL during the backup, because the * in synchronous_standby_names would make pg_basebackup count as a synchronous standby`,
    );
  for (const id of wanted.rebuild) {
    if (rule && matchingStandbys(rule, [id]).length === 0)
      notes.push(`${id} is not listed in synchronous_standby_names and will not be added to that setting`);
  }
  return notes;
}

async function joinerObstacles(
  { sessions }: GrowthDependencies,
  cluster: ClusterSpec,
  { hostCtx, source }: Readonly<Record<'hostCtx' | 'source', HostContext>>,
  joiner: Joiner,
  { primary, replicas }: Members,
): Promise<Obstacle[]> {
  const { configuration, bin, configDir, conninfo, login } = joiner;
  await requireBackgroundJobs(hostCtx);
  const replicator =
    conninfo.get('user') ??
    (
      await runChecked(hostCtx, 'determine the PostgreSQL system user', { script: 'id -un', args: [] })
    ).trim();
  const rules = { ...(await readJoinerHba(hostCtx, primary, configuration, configDir)), replicator };
  return [
    ...(await softwareObstacles(hostCtx, source, primary, { bin, settings: configuration.settings })),
    ...(await configurationObstacles(cluster, hostCtx, primary, configuration, joiner)),
    ...(await hostRuleObstacles(cluster, primary, hostCtx.spec, rules)),
    ...(await loginObstacles(sessions, hostCtx, login, [
      primary,
      ...replicas.filter((r) => r.spec.promote !== 'never'),
    ])),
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
  const hasUnknownReplica = primary.senders.some((s) => s.applies && !known.includes(s.name));
  return [
    ...(hasUnknownReplica ? [] : ['PG_REPLICA_LEFT_OUT']),
    ...(begun.length > 0 ? ['PG_BACKUP_IN_PROGRESS'] : []),
  ];
}
