import { planRollingUpgrade } from '../kinds/rolling-upgrade/plan.js';
import { type MigrationPlanInput, planMigration } from '../kinds/major-upgrade/plan.js';
import { planVersionSwitch } from '../kinds/version-switch/plan.js';
import { hashOf } from '../plan/hash.js';
import type { PlanFacts } from '../plan/input.js';
import type { PipelinePlan, Plan } from '../plan/plan.js';
import { isCommanded } from '../plan/understands.js';
import { compareVersions, series } from '../plan/version-path.js';
import type { RollingUpgradeSpec, StorageMigrationSpec, VersionSwitchSpec } from '../spec.js';
import { known, type NodeView, type Observed, unknown, valueOf } from '../view.js';

type SeenCluster = PlanFacts;
type SeenPair = Omit<MigrationPlanInput, 'migration'>;

/** A stage, and what was seen of the clusters that it changes. */
export type SeenStage =
  | { readonly upgrade: RollingUpgradeSpec; readonly seen: SeenCluster }
  | { readonly versionSwitch: VersionSwitchSpec; readonly seen: SeenCluster }
  | { readonly migration: StorageMigrationSpec; readonly seen: SeenPair };

/** What the stages before leave of a cluster; absent: as it was seen. */
interface Left {
  readonly version?: string;
  /** To which a version switch brings it. */
  readonly level?: string;
}

/**
 * The plans of all stages: the first from the observation, each later one from what the stages before would leave,
 * so that what forbids it (an artifact, a version step, an obstacle) is told before anything changes.
 */
export function planPipeline(stages: readonly SeenStage[], digest: PlanFacts['digest']): PipelinePlan {
  const left = new Map<string, Left>();
  const plans = stages.map((stage): PipelinePlan['stages'][number] => {
    if ('migration' in stage) {
      const seen = pairAfter(left.get(stage.seen.pair.source.name)?.version, stage.seen);
      return { name: stage.migration.name, plan: planMigration({ ...seen, migration: stage.migration }) };
    }
    const { cluster } = stage.seen;
    const before = left.get(cluster.name) ?? {};
    const seen = clusterAfter(before, stage.seen);
    if ('versionSwitch' in stage) {
      const { versionSwitch } = stage;
      left.set(cluster.name, { ...before, level: versionSwitch.to });
      return { name: versionSwitch.name, plan: planVersionSwitch({ ...seen, versionSwitch }) };
    }
    const { upgrade } = stage;
    left.set(cluster.name, { ...before, version: upgrade.to });
    return { name: upgrade.name, plan: planRollingUpgrade({ ...seen, upgrade }) };
  });
  const last = plans.flatMap(({ name, plan }) => {
    const step = plan.pointOfNoReturn;
    return step === undefined ? [] : [{ stage: name, step }];
  });
  return {
    kind: kindOf(plans.map((s) => s.plan.kind)),
    hash: hashOf(
      plans.map((s) => s.plan.hash),
      digest,
    ),
    stages: plans,
    pointOfNoReturn: last[0],
  };
}

function kindOf(kinds: readonly Plan['kind'][]): Plan['kind'] {
  if (kinds.includes('refused')) return 'refused';
  return kinds.every((k) => k === 'done') ? 'done' : 'possible';
}

/** Every node on the version, and the group on the feature level that it brings, or that a command has brought. */
function clusterAfter({ version, level: commanded }: Left, seen: SeenCluster): SeenCluster {
  if (version === undefined && commanded === undefined) return seen;
  const brought = version === undefined || isCommanded(seen) ? commanded : series(version, seen.rules);
  const level = brought === undefined ? undefined : known(brought);
  return {
    ...seen,
    view: {
      ...seen.view,
      groups: seen.view.groups.map((g) => ({
        ...g,
        ...(g.featureLevel && level ? { featureLevel: { active: level, downgrade: known(undefined) } } : {}),
        nodes: g.nodes.map((n) => ({
          ...n,
          ...(n.featureLevel && level ? { featureLevel: level, levelSince: undefined } : {}),
          ...(version === undefined ? {} : { version: known(version), ...understoodAfter(n, version, seen) }),
        })),
      })),
    },
    installed:
      version === undefined
        ? seen.installed
        : Object.fromEntries(Object.keys(seen.installed).map((id) => [id, known(version)])),
  };
}

/** A release that does not run yet cannot say what it understands: the rules of the system do. */
function understoodAfter(
  node: NodeView,
  version: string,
  { rules }: SeenCluster,
): { understands?: Observed<readonly string[]> } {
  if (!node.understands || valueOf(node.version) === version) return {};
  const levels = rules.understands?.[series(version, rules)];
  const reason = `the supported feature levels are not declared for version ${version}`;
  return { understands: levels ? known(levels) : unknown(reason) };
}

/** The software of the source is another one by then; its data is not. */
function pairAfter(version: string | undefined, seen: SeenPair): SeenPair {
  const { view } = seen;
  if (version === undefined || !view) return seen;
  const obstacles = view.obstacles.filter(({ code }) => {
    const from = view.goneFrom?.[code];
    return from === undefined || compareVersions(version, from) < 0;
  });
  return { ...seen, view: { ...view, obstacles, versions: { ...view.versions, source: version } } };
}
