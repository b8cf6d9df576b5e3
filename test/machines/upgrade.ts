import { eventLine } from '../../client/cli/run-lines.js';
import type { RunState } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/spec.js';
import { prepareEtcd, prepareGoTool } from '../../lab/etcd/binaries.js';
import { createEtcdMachines } from '../../lab/machines/etcd-cluster.js';
import { createMachineCluster, type MachineCluster } from '../../lab/machines/postgres-cluster.js';
import { runOn, type Sample, type ScenarioResult, type ScenarioSteps } from '../../lab/scenario/run.js';

/** What a run has told, for the message of an assertion. */
export const toldOf = (state: RunState): string =>
  [state.status.failure?.message ?? '', ...state.timeline.map(eventLine)].join('\n').trim();

const common = { name: 'u', soak: '500ms', onFailure: 'rollback' } as const;

/** PostgreSQL 17.5 → 17.10 on three machines, under eight writers. */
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

/** etcd on three machines, to the next series or back. */
export async function upgradeEtcd(
  {
    from,
    to,
    by,
  }: { readonly from: '3.5.35' | '3.6.16'; readonly to: string; readonly by: 'directories' | 'packages' },
  steps: ScenarioSteps<Sample> = {},
): Promise<ScenarioResult> {
  const { program } = await prepareGoTool('linearizability');
  // Backups are tried on the worker's host, with the programs of their version.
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
