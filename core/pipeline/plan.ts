import { type GrowthPlanInput, isExpected, planGrowth } from '../kinds/cluster-growth/plan.js';
import { type MaintenancePlanInput, planMaintenance } from '../kinds/maintenance/plan.js';
import { planMigration } from '../kinds/major-upgrade/plan.js';
import { planRollingUpgrade } from '../kinds/rolling-upgrade/plan.js';
import { planStorageChange, type StoragePlanInput } from '../kinds/storage-change/plan.js';
import { changingNodes } from '../kinds/storage-change/run.js';
import { planVersionSwitch } from '../kinds/version-switch/plan.js';
import { hashOf } from '../plan/hash.js';
import type { PlanFacts } from '../plan/input.js';
import type { PipelinePlan, Plan } from '../plan/plan.js';
import type { StageRunState } from '../run/state.js';
import type {
  ClusterGrowthSpec,
  MaintenanceSpec,
  RollingUpgradeSpec,
  StorageChangeSpec,
  StorageMigrationSpec,
  VersionSwitchSpec,
} from '../spec.js';
import {
  type PairFacts,
  projectCluster,
  projectGrowth,
  type Projection,
  projectMaintenance,
  projectPair,
  projectStorage,
  withRestarts,
} from './projection.js';
import { describeStageRollback, pointOfNoReturnIn } from './reversibility.js';

/** The document of a stage, with the observed state (`seen`) of the clusters that it changes. */
export type ObservedStage =
  | { readonly upgrade: RollingUpgradeSpec; readonly seen: PlanFacts }
  | { readonly versionSwitch: VersionSwitchSpec; readonly seen: PlanFacts }
  | { readonly growth: ClusterGrowthSpec; readonly seen: GrowthPlanInput }
  | { readonly storageChange: StorageChangeSpec; readonly seen: StoragePlanInput }
  | { readonly maintenance: MaintenanceSpec; readonly seen: MaintenancePlanInput }
  | { readonly migration: StorageMigrationSpec; readonly seen: PairFacts };

/**
 * Each stage is planned against the expected result of the earlier ones, so that a missing artifact, invalid
 * version path or blocker is reported before anything changes.
 */
export function planPipeline(stages: readonly ObservedStage[], digest: PlanFacts['digest']): PipelinePlan {
  let projection: Projection = {};
  const planned = stages.map((stage) => {
    const { after, ...result } = planStage(stage, projection);
    projection = after;
    return result;
  });
  const irreversible = planned.flatMap(({ name, kind, plan }) => {
    const step = pointOfNoReturnIn(kind, plan);
    return step === undefined ? [] : [{ stage: name, step }];
  });
  return {
    kind: overallVerdict(planned.map((s) => s.plan.kind)),
    hash: hashOf(
      planned.map((s) => s.plan.hash),
      digest,
    ),
    stages: planned.map(({ name, kind, plan }) => ({
      name,
      plan,
      rollback: describeStageRollback(kind, plan),
    })),
    pointOfNoReturn: irreversible[0],
  };
}

function planStage(
  stage: ObservedStage,
  before: Projection,
): { name: string; kind: StageRunState['kind']; plan: Plan; after: Projection } {
  if ('migration' in stage) {
    const { migration, seen } = stage;
    const plan = planMigration({ ...projectPair(before.version, seen), migration });
    // Later stages apply to the target cluster.
    return { name: migration.name, kind: 'StorageMigration', plan, after: {} };
  }
  if ('growth' in stage) {
    const { growth, seen } = stage;
    const plan = planGrowth(projectGrowth(before, seen, growth));
    const joined = [...seen.wanted.rebuild, ...seen.wanted.add];
    const expected = seen.facts.view.obstacles.filter((o) => isExpected(seen, o)).map((o) => o.code);
    const cures = [...(before.cures ?? []), ...(seen.prospect?.cures ?? []), ...expected];
    return { name: growth.name, kind: 'ClusterGrowth', plan, after: { ...before, joined, cures } };
  }
  if ('storageChange' in stage) {
    const { storageChange, seen } = stage;
    const plan = planStorageChange(projectStorage(before, seen));
    const storages = [
      ...(before.storages ?? []),
      ...changingNodes({ cluster: seen.facts.cluster, storageChange }),
    ];
    const cures = [...(before.cures ?? []), ...(seen.prospect?.cures ?? [])];
    return { name: storageChange.name, kind: 'StorageChange', plan, after: { ...before, storages, cures } };
  }
  if ('maintenance' in stage) {
    const plan = planMaintenance(projectMaintenance(before, stage.seen));
    return { name: stage.maintenance.name, kind: 'Maintenance', plan, after: withRestarts(before, plan) };
  }
  const facts = projectCluster(before, stage.seen);
  if ('versionSwitch' in stage) {
    const { versionSwitch } = stage;
    const plan = planVersionSwitch({ ...facts, versionSwitch });
    return {
      name: versionSwitch.name,
      kind: 'VersionSwitch',
      plan,
      after: { ...before, level: versionSwitch.to },
    };
  }
  const { upgrade } = stage;
  const plan = planRollingUpgrade({ ...facts, upgrade });
  return { name: upgrade.name, kind: 'RollingUpgrade', plan, after: { ...before, version: upgrade.to } };
}

function overallVerdict(kinds: readonly Plan['kind'][]): Plan['kind'] {
  if (kinds.includes('refused')) return 'refused';
  return kinds.every((k) => k === 'done') ? 'done' : 'possible';
}
