import { type ClusterSpec, type EffectContext, nodeSpec, type Obstacle } from '../../../core/index.js';
import type { GrowthProspect, WantedGrowth } from '../../../core/ports/growth.js';
import { loginObstacles } from '../clone/login.js';
import { type Machine, machineOf, outputOf } from '../clone/machine.js';
import { askMembers, type Member, type Members, streamingFrom, without } from '../clone/members.js';
import {
  obstacleOf,
  placeObstacles,
  requireOutlasting,
  sizesOf,
  softwareObstacles,
  sourceObstacles,
} from '../clone/prerequisites.js';
import { acceptsAnyStandby, waitsForStandbys } from '../clone/settings.js';
import { backupName } from '../clone/slot.js';
import { counted } from '../server/standby-names.js';
import { slotOf } from '../upgrade/carry-slots.js';
import { firstUpstream } from '../upgrade/upstream.js';
import { noteBefore } from './before.js';
import { configurationObstacles, hostRulesOf } from './configuration.js';
import { lookAtDisks } from './directory.js';
import { hostRuleObstacles } from './host-rules.js';
import { type GrowthDependencies, type Joiner, lookAtJoiner } from './joiner.js';
import { canBeKept, confirming, ruleOf, rulesOf } from './rule.js';

export async function inspect(
  deps: GrowthDependencies,
  cluster: ClusterSpec,
  wanted: WantedGrowth,
  ctx: EffectContext,
): Promise<GrowthProspect> {
  const joining = [...wanted.rebuild, ...wanted.add];
  const members = await askMembers(deps.sessions, without(cluster, ...joining));
  const { primary, replicas } = members;
  const source = machineOf(deps.host(primary.spec), ctx);
  const [sizes, theirs] = await Promise.all([sizesOf(primary), lookAtDisks(source, [])]);
  const hasLogApart = ({ places }: Pick<Joiner, 'places'>): boolean =>
    places.some((p) => p.link === 'pg_wal');
  const obstacles = rebuildObstacles(cluster, members, wanted);
  const notes: string[] = [];
  const slots = Object.fromEntries(joining.map((id) => [id, slotOf(id)]));

  for (const spec of joining.map((id) => nodeSpec(cluster, id))) {
    const { id } = spec;
    const machine = machineOf(deps.host(spec), ctx);
    try {
      const joiner = await lookAtJoiner(deps.secrets, cluster, machine, members);
      if ('code' in joiner) {
        obstacles.push(joiner);
        continue;
      }
      obstacles.push(
        ...placeObstacles(machine, joiner.places, wanted.begun.includes(id) ? undefined : sizes),
        ...(await joinerObstacles(deps, cluster, { machine, source }, joiner, members)),
      );
      // Others may know its slot by name, as synchronized_standby_slots does.
      const slot = joiner.configuration.settings['primary_slot_name'];
      if (
        slot &&
        wanted.rebuild.includes(id) &&
        !replicas.some((r) => r.settings['primary_slot_name'] === slot)
      )
        slots[id] = slot;
      notes.push(`${id} will connect for replication ${joiner.whose}`);
      if (hasLogApart(theirs) && !hasLogApart(joiner))
        notes.push(
          `pg_wal on ${primary.node} is a symbolic link, but ${id} will store its WAL inside its data directory`,
        );
    } catch (error) {
      obstacles.push(obstacleOf(error, id));
    }
  }

  const rule = ruleOf(primary);
  const able =
    confirming(members).length + joining.filter((id) => nodeSpec(cluster, id).promote !== 'never').length;
  const isAsked = !rule && (wanted.synchronous ?? wanted.members.length + wanted.rebuild.length === 1);
  const becomesSynchronous = isAsked && able >= 2;
  if (isAsked && !becomesSynchronous)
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
    before: noteBefore({ added: [...wanted.add], becomesSynchronous, rules: await rulesOf(members), slots }),
  };
}

function synchronousStandbyNotes(primary: Member, wanted: WantedGrowth): string[] {
  const rule = ruleOf(primary);
  const notes: string[] = [];
  if (acceptsAnyStandby(primary.settings))
    notes.push(
      `${primary.node} retains all WAL written during each base backup. rollgate does not stream WAL during the backup, because the * in synchronous_standby_names would make pg_basebackup count as a synchronous standby`,
    );
  for (const id of wanted.rebuild) {
    if (rule && counted(rule, [id]).length === 0)
      notes.push(`${id} is not listed in synchronous_standby_names and will not be added to that setting`);
  }
  return notes;
}

async function joinerObstacles(
  { sessions }: GrowthDependencies,
  cluster: ClusterSpec,
  { machine, source }: Readonly<Record<'machine' | 'source', Machine>>,
  joiner: Joiner,
  { primary, replicas }: Members,
): Promise<Obstacle[]> {
  const { configuration, bin, own, conninfo, login } = joiner;
  await requireOutlasting(machine);
  const replicator =
    conninfo.get('user') ??
    (await outputOf(machine, 'determine the PostgreSQL system user', { script: 'id -un', args: [] })).trim();
  const rules = { ...(await hostRulesOf(machine, primary, configuration, own)), replicator };
  return [
    ...(await softwareObstacles(machine, source, primary, { bin, settings: configuration.settings })),
    ...(await configurationObstacles(cluster, machine, primary, configuration, joiner)),
    ...(await hostRuleObstacles(cluster, primary, machine.spec, rules)),
    ...(await loginObstacles(sessions, machine, login, [
      primary,
      ...replicas.filter((r) => r.spec.promote !== 'never'),
    ])),
  ];
}

/** Who cannot do without a node for as long as it is made anew. */
function rebuildObstacles(
  cluster: ClusterSpec,
  { primary, replicas }: Members,
  { rebuild }: WantedGrowth,
): Obstacle[] {
  const obstacles: Obstacle[] = [];
  for (const [at, id] of rebuild.entries()) {
    const left = new Set([
      ...streamingFrom(primary),
      ...rebuild.slice(0, at).map((one) => one.toLowerCase()),
    ]);
    left.delete(id.toLowerCase());
    if (!canBeKept(ruleOf(primary), [...left]))
      obstacles.push({
        code: 'COMMITS_WOULD_WAIT',
        node: primary.node,
        message: `commits would block while ${id} is rebuilt, because synchronous_standby_names is "${primary.settings['synchronous_standby_names'] ?? ''}" (other streaming replicas: ${[...left].join(', ') || 'none'})`,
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

export const noProspect = (error: unknown): GrowthProspect => ({
  obstacles: [obstacleOf(error)],
  cures: [],
  notes: [],
  before: {},
  joinsAs: 'replica',
  effects: { fill: [], admit: [] },
});

/** Obstacles of an observation of the members that are caused by the nodes that join, and do not name them. */
export function causedByJoiners(primary: Member, { members, rebuild, begun }: WantedGrowth): string[] {
  const known = [...members, ...rebuild, ...begun, backupName].map((id) => id.toLowerCase());
  const hasStranger = primary.senders.some((s) => s.applies && !known.includes(s.name));
  return [
    ...(hasStranger ? [] : ['PG_REPLICA_LEFT_OUT']),
    ...(begun.length > 0 ? ['PG_BACKUP_IN_PROGRESS'] : []),
  ];
}
