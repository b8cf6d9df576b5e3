import { planRollingUpgrade } from '../kinds/rolling-upgrade/plan.js';
import { type MigrationPlanInput, planMigration } from '../kinds/major-upgrade/plan.js';
import { planVersionSwitch } from '../kinds/version-switch/plan.js';
import { hashOf } from '../plan/hash.js';
import type { PlanFacts } from '../plan/input.js';
import type { PipelinePlan, Plan } from '../plan/plan.js';
import { setsLevelByCommand } from '../plan/supported-levels.js';
import { compareVersions, series } from '../plan/version-path.js';
import type { RollingUpgradeSpec, StorageMigrationSpec, VersionSwitchSpec } from '../spec.js';
import { known, type NodeView, unknown, valueOf } from '../view.js';

type PairFacts = Omit<MigrationPlanInput, 'migration'>;

/** The document of a stage, with the observed state (`seen`) of the clusters that it changes. */
export type ObservedStage =
  | { readonly upgrade: RollingUpgradeSpec; readonly seen: PlanFacts }
  | { readonly versionSwitch: VersionSwitchSpec; readonly seen: PlanFacts }
  | { readonly migration: StorageMigrationSpec; readonly seen: PairFacts };

/** The expected state of a cluster after the earlier stages. An omitted field is unchanged. */
interface Projection {
  readonly version?: string;
  /** The feature level that a version switch sets. */
  readonly level?: string;
}

/**
 * Plans all stages of a pipeline. Each stage is planned against the expected result of the earlier ones, so
 * that a missing artifact, invalid version path or blocker is reported before anything changes.
 *
 * A pipeline is a sequence of rolling upgrades, major upgrades to another cluster (`migration`), and version
 * switches. A version switch sets the feature level, which is the cluster-wide version of behavior and
 * formats. Each plan is `possible`, `refused`, or `done` if there is nothing to do.
 */
export function planPipeline(stages: readonly ObservedStage[], digest: PlanFacts['digest']): PipelinePlan {
  const projections = new Map<string, Projection>();
  const plans = stages.map((stage): PipelinePlan['stages'][number] => {
    if ('migration' in stage) {
      const facts = projectPair(projections.get(stage.seen.pair.source.name)?.version, stage.seen);
      return { name: stage.migration.name, plan: planMigration({ ...facts, migration: stage.migration }) };
    }
    const { cluster } = stage.seen;
    const before = projections.get(cluster.name) ?? {};
    const facts = projectCluster(before, stage.seen);
    if ('versionSwitch' in stage) {
      const { versionSwitch } = stage;
      projections.set(cluster.name, { ...before, level: versionSwitch.to });
      return { name: versionSwitch.name, plan: planVersionSwitch({ ...facts, versionSwitch }) };
    }
    const { upgrade } = stage;
    projections.set(cluster.name, { ...before, version: upgrade.to });
    return { name: upgrade.name, plan: planRollingUpgrade({ ...facts, upgrade }) };
  });
  const irreversible = plans.flatMap(({ name, plan }) => {
    const step = plan.pointOfNoReturn;
    return step === undefined ? [] : [{ stage: name, step }];
  });
  return {
    kind: overallVerdict(plans.map((s) => s.plan.kind)),
    hash: hashOf(
      plans.map((s) => s.plan.hash),
      digest,
    ),
    stages: plans,
    pointOfNoReturn: irreversible[0],
  };
}

function overallVerdict(kinds: readonly Plan['kind'][]): Plan['kind'] {
  if (kinds.includes('refused')) return 'refused';
  return kinds.every((k) => k === 'done') ? 'done' : 'possible';
}

/**
 * Projects an observation to the expected version and feature level. The level follows from the version,
 * unless the system sets it by command.
 */
function projectCluster({ version, level: commanded }: Projection, facts: PlanFacts): PlanFacts {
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
function projectPair(version: string | undefined, facts: PairFacts): PairFacts {
  const { view } = facts;
  if (version === undefined || !view) return facts;
  const obstacles = view.obstacles.filter(({ code }) => {
    const from = view.goneFrom?.[code];
    return from === undefined || compareVersions(version, from) < 0;
  });
  return { ...facts, view: { ...view, obstacles, versions: { ...view.versions, source: version } } };
}
