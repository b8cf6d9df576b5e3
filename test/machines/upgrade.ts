import { eventLine } from '../../client/cli/run-lines.js';
import type { RunState } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { prepareEtcd, prepareGoTool } from '../../lab/etcd/binaries.js';
import { createEtcdMachines } from '../../lab/machines/etcd-cluster.js';
import { createMachineCluster, type MachineCluster } from '../../lab/machines/postgres-cluster.js';
import { runOn, type Sample, type ScenarioResult, type ScenarioSteps } from '../../lab/scenario/run.js';

/* Helpers that run rolling upgrades on the lab hosts. */

/** Returns the run's failure and timeline as text for assertion messages. */
export const runLog = (state: RunState): string =>
  [state.status.failure?.message ?? '', ...state.timeline.map(eventLine)].join('\n').trim();

const common = { name: 'u', soak: '500ms', onFailure: 'rollback' } as const;

/** Upgrades PostgreSQL from 17.5 to 17.10 on three hosts under write load. */
export const upgradePostgres = (
  steps: ScenarioSteps<MachineCluster> & {
    readonly by?: 'packages' | 'commands';
    readonly upgrade?: Record<string, unknown>;
  } = {},
): Promise<ScenarioResult> =>
  runOn(
    {
      make: (where) => createMachineCluster({ ...where, by: steps.by }),
      start: (client, cluster) =>
        client.start({
          cluster,
          upgrade: RollingUpgradeSpec.parse({
            ...common,
            cluster: cluster.name,
            to: '17.10',
            probe: { writers: 4, interval: '50ms' },
            ...steps.upgrade,
          }),
        }),
    },
    steps,
  );

/** Upgrades or downgrades etcd on three hosts. */
export async function upgradeEtcd(
  {
    from,
    to,
    by,
  }: { readonly from: '3.5.35' | '3.6.16'; readonly to: string; readonly by: 'directories' | 'packages' },
  steps: ScenarioSteps<Sample> = {},
): Promise<ScenarioResult> {
  const { program } = await prepareGoTool('linearizability');
  // Backups are verified on the worker's host, which needs the binaries of both versions.
  const programs = await Promise.all((['3.5.35', '3.6.16'] as const).map((v) => prepareEtcd(v)));
  const path = [...programs.map((p) => p.directory), process.env['PATH']].join(':');
  return runOn(
    {
      env: { ROLLGATE_HISTORY_CHECKER: program, PATH: path },
      make: (where) => createEtcdMachines({ ...where, version: from, by }),
      start: (client, cluster) =>
        client.start({
          cluster,
          upgrade: RollingUpgradeSpec.parse({
            ...common,
            cluster: cluster.name,
            to,
            switch: { approval: false },
            probe: { writers: 4, interval: '100ms' },
          }),
        }),
    },
    steps,
  );
}
