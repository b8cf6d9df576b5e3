import type { ClusterSpec, NodeId } from '../../core/index.js';
import { ClusterGrowthSpec } from '../../core/kinds/cluster-growth/spec.js';
import { MaintenanceSpec } from '../../core/kinds/maintenance/spec.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { StorageChangeSpec } from '../../core/kinds/storage-change/spec.js';
import { SwitchoverSpec } from '../../core/kinds/switchover/spec.js';
import { VersionSwitchSpec } from '../../core/kinds/version-switch/spec.js';
import { prepareGoTool } from '../etcd/binaries.js';
import { createShelfCluster, optionalFeatures, type ShelfCluster } from '../shelf/cluster.js';
import { runOn, type ScenarioResult, type ScenarioSteps } from './run.js';

export interface ShelfScenario extends ScenarioSteps<ShelfCluster> {
  readonly sample?: Parameters<typeof createShelfCluster>[0];
  /** Overrides fields of the RollingUpgrade spec. With `growth`, the upgrade is the second run. */
  readonly upgrade?: Record<string, unknown>;
  /** If set, the scenario runs a VersionSwitch with these fields. */
  readonly versionSwitch?: Record<string, unknown>;
  /** If set, the scenario runs a ClusterGrowth with these fields. */
  readonly growth?: Record<string, unknown>;
  /**
   * If set, the scenario runs a StorageChange. With `growth`, it is the second run, started by `startAgain`.
   */
  readonly storageChange?: Record<string, unknown>;
  /** If set, the scenario runs a Maintenance with these fields. */
  readonly maintenance?: Record<string, unknown>;
  /** If set, the scenario runs a Switchover with these fields. */
  readonly switchover?: Record<string, unknown>;
  /** If set, the scenario drains this node. */
  readonly drain?: NodeId;
}

/** Grows a standalone server with one key, and without any optional feature, to three members. */
export const fromStandalone = (growth?: object) =>
  ({
    sample: { nodes: 1, spares: 2, standalone: true, lacks: optionalFeatures },
    growth: {
      seed: 'n1',
      add: ['n2', 'n3'],
      restart: false,
      accept: ['quorum-loss-while-joining', 'membership-restarts'],
      probe: { writers: 2, interval: '500ms' },
      ...growth,
    },
    before: async (sample) => {
      await sample.admin('n1', 'put', 'color', 'green');
      return sample.cluster;
    },
  }) satisfies ShelfScenario;

/**
 * Runs a scenario on shelf, the sample custom service, through its adapter. The default is an upgrade to
 * 2.0.0.
 */
export async function runShelfScenario(scenario: ShelfScenario): Promise<ScenarioResult> {
  const { program } = await prepareGoTool('linearizability');
  let starts = 0;
  // Each write starts the adapter script. At the usual rate, the probe would take most of the CPU time of a long run.
  const isLong = scenario.faults !== undefined || scenario.sample?.shards !== undefined;
  return runOn(
    {
      env: { ROLLGATE_HISTORY_CHECKER: program },
      make: (where) => createShelfCluster({ ...where, ...scenario.sample }),
      start: (client, cluster: ClusterSpec) => {
        const common = {
          name: 'u',
          cluster: cluster.name,
          soak: '500ms',
          onFailure: 'rollback',
          probe: { writers: 2, interval: isLong ? '500ms' : '50ms' },
        };
        const { upgrade, versionSwitch, growth, storageChange, drain: node } = scenario;
        if (scenario.maintenance)
          return client.startMaintenance({
            cluster,
            maintenance: MaintenanceSpec.parse({ ...common, ...scenario.maintenance }),
          });
        if (scenario.switchover)
          return client.startRun({
            cluster,
            switchover: SwitchoverSpec.parse({ ...common, ...scenario.switchover }),
          });
        if (node !== undefined) return client.drain({ cluster, node });
        if (growth && (starts++ === 0 || !(storageChange ?? upgrade)))
          return client.startGrowth({
            cluster,
            growth: ClusterGrowthSpec.parse({ ...common, restart: true, ...growth }),
          });
        if (storageChange) {
          const fields = { ...common, to: { engine: 'journal' }, feedFor: '500ms', ...storageChange };
          return client.startStorageChange({ cluster, storageChange: StorageChangeSpec.parse(fields) });
        }
        if (!versionSwitch) {
          return client.start({
            cluster,
            upgrade: RollingUpgradeSpec.parse({ ...common, to: '2.0.0', ...upgrade }),
          });
        }
        return client.startSwitch({
          cluster,
          versionSwitch: VersionSwitchSpec.parse({ ...common, to: '2', approval: false, ...versionSwitch }),
        });
      },
    },
    scenario,
  );
}
