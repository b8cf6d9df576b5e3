import type { PlanFacts } from '../plan/input.js';
import type { Plan } from '../plan/plan.js';
import { versionOfPrimary } from '../plan/same-software.js';
import { setsLevelByCommand } from '../plan/supported-levels.js';
import { series } from '../plan/version-path.js';
import type { ChangingNode } from '../ports/storage.js';
import type { ClusterSpec } from '../spec.js';
import { declaredSpecialReplicas } from '../special-replicas.js';
import {
  type GroupView,
  known,
  type NodeId,
  type NodeView,
  type Obstacle,
  unknown,
  valueOf,
} from '../view.js';
import { withOnly } from '../with-only.js';
import type { KindName } from '../kinds/states.js';

/*
 * Converts what is observed now to what a pipeline stage is expected to find. The result is only a preview,
 * because each stage is planned again when it starts. A note in the plan names the checks that wait until then.
 */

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

export const projectCluster = (projection: Projection, facts: PlanFacts): PlanFacts =>
  projectVersion(projection, projectMembers(projection, facts));

function projectMembers(projection: Projection, facts: PlanFacts): PlanFacts {
  const { joined = [], cures = [] } = projection;
  const { view, cluster } = facts;
  const remains = remainsAfter(projection);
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

/** A stage whose clusters have been inspected. */
export interface ObservedStage {
  readonly name: string;
  readonly kind: KindName;
  /** Plans the stage on the expected result of the earlier stages, and predicts its own result. */
  planAfter(before: Projection): { readonly plan: Plan; readonly after: Projection };
}

// A blocker about differing settings can name either node, so any restart may resolve it.
export const remainsAfter =
  ({ joined = [], cures = [], restarted = [] }: Projection) =>
  ({ code, node = '', resolvedByRestart }: Obstacle): boolean =>
    !cures.includes(code) && !joined.includes(node) && !(resolvedByRestart && restarted.length > 0);
