import { ClusterFormationSpec } from '../../core/kinds/cluster-formation/spec.js';
import { ClusterGrowthSpec } from '../../core/kinds/cluster-growth/spec.js';
import { formationStages } from '../../core/spec.js';
import { PipelineSpec } from '../../core/pipeline/spec.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { prepareGoTool } from '../etcd/binaries.js';
import { createEtcdSampleCluster, type EtcdSampleClusterOptions } from '../etcd/cluster.js';
import type { EtcdSampleCluster } from '../etcd/sample-cluster.js';
import { runOn, type ScenarioResult, type ScenarioSteps, type ScenarioSetup } from './run.js';

export interface EtcdScenario extends ScenarioSteps<EtcdSampleCluster> {
  readonly sample?: EtcdSampleClusterOptions;
  /** Overrides fields of the RollingUpgrade spec. Ignored if `formation` is set. */
  readonly upgrade?: Record<string, unknown>;
  /** If set, the scenario runs a ClusterFormation with these fields, starting from a standalone node. */
  readonly formation?: Record<string, unknown>;
  /** If set, the scenario runs a ClusterGrowth with these fields. */
  readonly growth?: Record<string, unknown>;
  /** If set, the scenario runs a Pipeline (3.5.35 → 3.6.16 → 3.7.3). `upgrade` applies to every stage. */
  readonly pipeline?: Record<string, unknown>;
}

/** Spec defaults for all etcd scenarios. */
const common = {
  soak: '300ms',
  onFailure: 'rollback',
  probe: { writers: 4, interval: '100ms' },
} as const;

/**
 * Runs a scenario on a local etcd cluster with linearizability checking. The default is an upgrade to 3.6.16.
 */
export async function runEtcdScenario(scenario: EtcdScenario): Promise<ScenarioResult> {
  const { program } = await prepareGoTool('linearizability');
  const env = { ROLLGATE_HISTORY_CHECKER: program };
  const { formation, growth, upgrade, pipeline, sample } = scenario;
  const stage: ScenarioSetup<EtcdSampleCluster> = {
    env,
    make: (where) =>
      createEtcdSampleCluster({
        ...where,
        ...(formation && { standalone: true, version: '3.6.16', artifacts: ['3.6.16'] }),
        ...(pipeline && { artifacts: ['3.5.35', '3.6.16', '3.7.3'] }),
        ...sample,
      }),
    start: (client, cluster) => {
      const upgradeTo = (to: string): RollingUpgradeSpec =>
        RollingUpgradeSpec.parse({
          name: `to-${to}`,
          cluster: cluster.name,
          to,
          switch: { approval: false },
          ...common,
          ...upgrade,
        });
      if (growth) {
        const fields = { name: 'g', cluster: cluster.name, ...common, restart: true, ...growth };
        return client.startGrowth({ cluster, growth: ClusterGrowthSpec.parse(fields) });
      }
      if (formation) {
        const fields = { name: 'f', cluster: cluster.name, seed: 'etcd-1', version: '3.6.16', ...common };
        return client.startFormation({
          cluster,
          stages: formationStages,
          formation: ClusterFormationSpec.parse({
            ...fields,
            expand: ['etcd-2', 'etcd-3'],
            onFailure: 'wait',
            ...formation,
          }),
        });
      }
      if (pipeline) {
        const upgrades = ['3.6.16', '3.7.3'].map(upgradeTo);
        const names = upgrades.map((u) => u.name);
        return client.startPipeline({
          cluster,
          stages: upgrades.map((upgrade) => ({ cluster, upgrade })),
          pipeline: PipelineSpec.parse({ name: 'p', cluster: cluster.name, stages: names, ...pipeline }),
        });
      }
      return client.start({ cluster, upgrade: upgradeTo('3.6.16') });
    },
  };
  return runOn(stage, scenario);
}
