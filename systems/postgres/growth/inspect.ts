import { type ClusterSpec, type EffectContext, nodeSpec, type Obstacle } from '../../../core/index.js';
import type { GrowthProspect, WantedGrowth } from '../../../core/ports/growth.js';
import { counted } from '../server/standby-names.js';
import { slotOf } from '../upgrade/carry-slots.js';
import { firstUpstream } from '../upgrade/upstream.js';
import { noteBefore } from './before.js';
import { configurationObstacles, hostRulesOf } from './configuration.js';
import { lookAtDisks } from './directory.js';
import { hostRuleObstacles } from './host-rules.js';
import { type GrowthDependencies, type Joiner, lookAtJoiner } from './joiner.js';
import { loginObstacles } from './login.js';
import { type Machine, machineOf, outputOf } from './machine.js';
import { askMembers, type Members, streamingFrom, without } from './members.js';
import {
  obstacleOf,
  causedByJoiners,
  placeObstacles,
  requireOutlasting,
  sizesOf,
  softwareObstacles,
  sourceObstacles,
} from './needs.js';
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
  const source = machineOf(deps.host(primary.spec), primary.spec, ctx);
  const [sizes, theirs] = await Promise.all([sizesOf(primary), lookAtDisks(source, [])]);
  const hasLogApart = ({ places }: Pick<Joiner, 'places'>): boolean =>
    places.some((p) => p.link === 'pg_wal');
  const obstacles = rebuildObstacles(cluster, members, wanted);
  const notes: string[] = [];
  const slots = Object.fromEntries(joining.map((id) => [id, slotOf(id)]));

  for (const spec of joining.map((id) => nodeSpec(cluster, id))) {
    const { id } = spec;
    const machine = machineOf(deps.host(spec), spec, ctx);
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
      notes.push(`${id} logs in for replication ${joiner.whose}`);
      if (hasLogApart(theirs) && !hasLogApart(joiner))
        notes.push(
          `pg_wal of ${primary.node} is a link; ${id} will have its log inside of its data directory`,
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
      'commits go on waiting for no replica: with only one, they would stand still whenever it is down',
    );
  if (rule?.names.includes('*'))
    notes.push(
      `${primary.node} keeps all log that is written during a copy: by the * in synchronous_standby_names, commits could wait for a backup that streams it`,
    );
  for (const id of wanted.rebuild) {
    if (rule && counted(rule, [id]).length === 0)
      notes.push(`synchronous_standby_names does not name ${id}, and stays so`);
  }
  const waits = !['off', 'local'].includes(primary.settings['synchronous_commit'] ?? '');
  return {
    obstacles: [...(await sourceObstacles(primary, source, wanted, slots)), ...obstacles],
    cures: [...causedByJoiners(primary, wanted), ...(becomesSynchronous && waits ? ['PG_ASYNCHRONOUS'] : [])],
    notes,
    joinsAs: 'replica',
    effects: {
      fill: [
        'makes a replication slot for it on the primary',
        'takes a base backup beside its data directory, verifies it, makes it a standby, and renames it into place',
      ],
      admit: [
        ...(becomesSynchronous
          ? ['once two replicas stream, sets synchronous_standby_names to ANY 1 on every node']
          : []),
        ...(rule && wanted.add.length > 0 ? ['lets synchronous_standby_names count it, on every node'] : []),
      ],
    },
    before: noteBefore({ added: [...wanted.add], becomesSynchronous, rules: await rulesOf(members), slots }),
  };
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
    conninfo.get('user') ?? (await outputOf(machine, 'name its user', { script: 'id -un', args: [] })).trim();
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
  return rebuild.flatMap((id, at) => {
    const left = new Set([
      ...streamingFrom(primary),
      ...rebuild.slice(0, at).map((one) => one.toLowerCase()),
    ]);
    left.delete(id.toLowerCase());
    const followers = replicas.filter(
      (r) => firstUpstream(cluster, r.spec, r.settings['primary_conninfo'] ?? '') === id,
    );
    return [
      ...(canBeKept(ruleOf(primary), [...left])
        ? []
        : [
            {
              ...{ code: 'COMMITS_WOULD_WAIT', node: primary.node },
              message: `while ${id} is made anew each commit would wait: synchronous_standby_names is "${primary.settings['synchronous_standby_names'] ?? ''}", and ${[...left].join(', ') || 'nobody else'} streams`,
              remedy: `Add another replica first; or let synchronous_standby_names of ${primary.node} ask for less until ${id} is back.`,
            },
          ]),
      ...followers.map(({ node }) => ({
        ...{ code: 'PG_GROWTH_SOURCE', node },
        message: `${node} follows ${id}, whose log is gone once it is made anew`,
        remedy: `Let ${node} follow ${primary.node} first, or make it anew as well.`,
      })),
    ];
  });
}
