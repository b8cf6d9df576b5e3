import { type GrowthPlanInput, isExpected } from '../kinds/cluster-growth/plan.js';
import type { MaintenancePlanInput } from '../kinds/maintenance/plan.js';
import type { MigrationPlanInput } from '../kinds/major-upgrade/plan.js';
import { describeStorage } from '../kinds/storage-change/kind.js';
import type { StoragePlanInput } from '../kinds/storage-change/plan.js';
import { changingNodes } from '../kinds/storage-change/run.js';
import type { PlanFacts } from '../plan/input.js';
import type { Plan } from '../plan/plan.js';
import { versionOfPrimary } from '../plan/same-software.js';
import { setsLevelByCommand } from '../plan/supported-levels.js';
import { compareVersions, series } from '../plan/version-path.js';
import type { ChangingNode, StorageView } from '../ports/storage.js';
import type { ClusterGrowthSpec, ClusterSpec, WantedStorage } from '../spec.js';
import { declaredSpecialReplicas } from '../special-replicas.js';
import {
  findNode,
  type GroupView,
  known,
  type NodeId,
  type NodeView,
  type Obstacle,
  unknown,
  valueOf,
} from '../view.js';
import { withOnly } from '../with-only.js';

/*
 * Converts what is observed now to what a pipeline stage is expected to find. The result is only a preview,
 * because each stage is planned again when it starts. A note in the plan names the checks that wait until then.
 */

export type PairFacts = Omit<MigrationPlanInput, 'migration'>;

/** The expected state of a cluster after the earlier stages. An omitted field is unchanged. */
export interface Projection {
  readonly version?: string;
  /** The feature level that a version switch sets. */
  readonly level?: string;
  /** The nodes that are added or rebuilt. */
  readonly joined?: readonly NodeId[];
  /** The nodes that a maintenance restarts, and that thereby apply their pending settings. */
  readonly restarted?: readonly NodeId[];
  /** The codes of the blockers that are resolved. */
  readonly cures?: readonly string[];
  /** The storage changes, oldest first. */
  readonly storages?: readonly ChangingNode[];
}

export function withRestarts(projection: Projection, { steps }: Plan): Projection {
  const nodes = steps.flatMap(({ action }) =>
    action.kind === 'restart' || action.kind === 'restart-primary' ? action.node : [],
  );
  return { ...projection, restarted: [...(projection.restarted ?? []), ...nodes] };
}

export const projectCluster = (projection: Projection, facts: PlanFacts): PlanFacts =>
  projectVersion(projection, projectMembers(projection, facts));

function projectMembers(
  { joined = [], cures = [], restarted = [] }: Projection,
  facts: PlanFacts,
): PlanFacts {
  const { view, cluster } = facts;
  // A blocker about differing settings can name either node, so any restart may resolve it.
  const remains = ({ code, node = '', resolvedByRestart }: Obstacle): boolean =>
    !cures.includes(code) && !joined.includes(node) && !(resolvedByRestart && restarted.length > 0);
  const becomesSynchronous = view.obstacles.some(
    (o) => o.acceptAs === 'asynchronous-replication' && cures.includes(o.code),
  );
  const note = `an earlier stage adds or rebuilds ${joined.join(', ')}; the state of each such node, and whether each member can be stopped safely, are checked when this stage starts`;
  return {
    ...facts,
    view: {
      ...view,
      obstacles: view.obstacles.filter(remains),
      groups: view.groups.map((group) => ({
        ...withReplicas(group, withOnly(cluster, joined)),
        ...(becomesSynchronous && { durability: known('quorum' as const) }),
      })),
    },
    rehearsed: facts.rehearsed?.filter(remains),
    installed: {
      ...facts.installed,
      ...Object.fromEntries(joined.map((id) => [id, known(versionOfPrimary(view))])),
    },
    notes: [...(facts.notes ?? []), ...(joined.length > 0 ? [note] : [])],
  };
}

/** Models each node of `joined` as an up-to-date copy of its group's primary. */
function withReplicas(group: GroupView, joined: ClusterSpec): GroupView {
  const primary = group.nodes.find(({ id }) => group.primaries.includes(id));
  const nodes = joined.nodes.filter((node) => node.group === group.id);
  if (!primary || nodes.length === 0) return group;
  const replicas = nodes.map(({ id, address }): NodeView => ({
    ...primary,
    id,
    address,
    role: known('replica'),
    upstream: known(primary.id),
    inSync: known(true),
    lag: known(0),
    inFlight: known({ count: 0, oldestMs: 0 }),
    aside: declaredSpecialReplicas(joined)[id],
  }));
  const stop = { verdict: 'pass', evidence: 'assumed for the enlarged group' } as const;
  return { ...group, nodes: [...group.nodes, ...replicas].map((node) => ({ ...node, stop })) };
}

/** @param seen The inspection of this growth together with the earlier ones. */
export function projectGrowth(
  projection: Projection,
  seen: GrowthPlanInput,
  growth: ClusterGrowthSpec,
): GrowthPlanInput {
  const { wanted, cluster, prospect } = seen;
  const joined = (projection.joined ?? []).filter((id) => !growth.rebuild.includes(id));
  const members = [...wanted.members, ...joined];
  const isPending = (id: NodeId): boolean => !members.includes(id);
  const facts = projectCluster(
    { ...projection, joined },
    { ...seen.facts, cluster: withOnly(cluster, members) },
  );
  // An earlier upgrade installs nothing on the hosts of new nodes.
  const add = growth.add.filter(isPending);
  const unchanged = Object.entries(seen.facts.installed).filter(([id]) => add.includes(id));
  const note =
    'new and rebuilt nodes use the storage that their hosts are configured with, regardless of the earlier storage change';
  return {
    ...seen,
    // The first growth converts the seed or finishes an interrupted join.
    ...(projection.joined && {
      start: { obstacles: [] },
      prospect: prospect && {
        ...prospect,
        obstacles: prospect.obstacles.filter((o) => !isExpected(seen, o)),
      },
    }),
    growth,
    wanted: { ...wanted, members, add, rebuild: growth.rebuild.filter(isPending) },
    facts: {
      ...facts,
      installed: { ...facts.installed, ...Object.fromEntries(unchanged) },
      notes: [...(facts.notes ?? []), ...(projection.storages ? [note] : [])],
    },
  };
}

export function projectMaintenance(projection: Projection, seen: MaintenancePlanInput): MaintenancePlanInput {
  const restarted = [...(projection.restarted ?? []), ...(projection.joined ?? [])];
  const { restarts } = seen;
  return {
    ...seen,
    facts: projectCluster(projection, seen.facts),
    restarts: restarts && {
      ...restarts,
      pending: { ...restarts.pending, ...Object.fromEntries(restarted.map((id) => [id, known([])])) },
      first: restarts.first.filter((id) => !restarted.includes(id)),
      obstacles: restarts.obstacles.filter(({ node = '' }) => !restarted.includes(node)),
    },
  };
}

export function projectStorage(projection: Projection, seen: StoragePlanInput): StoragePlanInput {
  const { storageChange, prospect } = seen;
  const facts = projectCluster(projection, seen.facts);
  const nodes = changingNodes({ cluster: facts.cluster, storageChange });
  const deferred = (prospect?.obstacles ?? []).filter((o) => isPremature(projection, seen, o));
  const unchecked = deferred.map((o) => o.node);
  const note = `the storage of ${unchecked.join(', ')} cannot be fully checked until the earlier stages complete (current result: ${deferred[0]?.message ?? ''})`;
  const storages = nodes.map((target) => {
    const observed = seen.storages[target.node];
    const isDeferred = !observed || (observed.kind === 'unknown' && unchecked.includes(target.node));
    const current = isDeferred
      ? known<StorageView>({ serves: 'old', name: 'not checked yet', hasOther: false })
      : observed;
    return [
      target.node,
      current.kind === 'known' ? known(afterChanges(projection, target, current.value)) : current,
    ] as const;
  });
  return {
    storageChange,
    facts,
    storages: Object.fromEntries(storages),
    prospect: prospect && {
      ...prospect,
      obstacles: prospect.obstacles.filter((o) => !deferred.includes(o)),
      notes: [...prospect.notes, ...(deferred.length > 0 ? [note] : [])],
    },
  };
}

/** Whether a storage check failed for lack of something that an earlier stage provides. */
function isPremature(
  { version, joined }: Projection,
  { facts: { view }, prospect }: StoragePlanInput,
  { code, node: id = '' }: Obstacle,
): boolean {
  // A single server has no replication login yet, and a standalone server may not answer at all.
  const isSingle = view.groups.some(({ nodes }) => nodes.length === 1 && nodes[0]?.id === id);
  if (joined && isSingle) return code === 'REPLICATION_LOGIN' || code === 'NODE_STATE_UNKNOWN';
  // A version that predates the target engine may not implement the storage operations.
  const node = findNode(view, id);
  const current = node && valueOf(node.version);
  if (current === undefined || version === undefined || current === version) return false;
  const hasEngine = compareVersions(current, prospect?.minVersion ?? '') >= 0;
  return code === 'NODE_STATE_UNKNOWN' && !hasEngine;
}

/** Returns a node's storage after the earlier storage changes, relative to the target of this one. */
function afterChanges(
  { storages = [] }: Projection,
  { node, to }: ChangingNode,
  current: StorageView,
): StorageView {
  const changes = storages.filter((change) => change.node === node);
  if (changes.length === 0) return current;
  const result = changes.reduce<WantedStorage>((all, change) => ({ ...all, ...change.to }), {});
  const isOnTarget = (['engine', 'directory', 'checksums'] as const)
    .filter((key) => to[key] !== undefined)
    .every((key) => (result[key] === undefined ? current.serves === 'new' : result[key] === to[key]));
  return {
    serves: isOnTarget ? 'new' : 'old',
    name: result.engine ?? describeStorage(result),
    hasOther: false,
  };
}

/** The feature level follows from the version, unless the system sets it by command. */
function projectVersion({ version, level: commanded }: Projection, facts: PlanFacts): PlanFacts {
  if (version === undefined && commanded === undefined) return facts;
  const expected =
    version === undefined || setsLevelByCommand(facts) ? commanded : series(version, facts.rules);
  const level = expected === undefined ? undefined : known(expected);
  return {
    ...facts,
    view: {
      ...facts.view,
      groups: facts.view.groups.map((g) => ({
        ...g,
        ...(g.featureLevel && level ? { featureLevel: { active: level, downgrade: known(undefined) } } : {}),
        nodes: g.nodes.map((n) => ({
          ...n,
          ...(n.featureLevel && level ? { featureLevel: level, levelSince: undefined } : {}),
          ...(version === undefined ? {} : { version: known(version), ...projectLevels(n, version, facts) }),
        })),
      })),
    },
    installed:
      version === undefined
        ? facts.installed
        : Object.fromEntries(Object.keys(facts.installed).map((id) => [id, known(version)])),
  };
}

/** Takes the supported feature levels from the version rules, because the version is not running yet. */
function projectLevels(node: NodeView, version: string, { rules }: PlanFacts): Pick<NodeView, 'understands'> {
  if (!node.understands || valueOf(node.version) === version) return {};
  const levels = rules.understands?.[series(version, rules)];
  const reason = `the supported feature levels are not declared for version ${version}`;
  return { understands: levels ? known(levels) : unknown(reason) };
}

/**
 * Projects the inputs of a major upgrade to a new source version, dropping the blockers that this version
 * fixes.
 */
export function projectPair(version: string | undefined, facts: PairFacts): PairFacts {
  const { view } = facts;
  if (version === undefined || !view) return facts;
  const obstacles = view.obstacles.filter(({ code }) => {
    const from = view.goneFrom?.[code];
    return from === undefined || compareVersions(version, from) < 0;
  });
  return { ...facts, view: { ...view, obstacles, versions: { ...view.versions, source: version } } };
}
