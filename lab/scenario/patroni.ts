import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { type Clients, startClients } from '../patroni/clients.js';
import { createPatroniCluster, type PatroniCluster, type PatroniClusterOptions } from '../patroni/cluster.js';
import { runOn, type ScenarioResult, type ScenarioSteps } from './run.js';

/** A Patroni cluster with application clients connected through its proxies. */
export interface ServedCluster extends PatroniCluster {
  readonly clients: Clients;
}

export async function createServedCluster(where: PatroniClusterOptions): Promise<ServedCluster> {
  const sample = await createPatroniCluster(where);
  // The run takes minutes, so a light load is sufficient and saves CPU time.
  const clients = await startClients({ writers: 3, readers: 3, pauseMs: 100 });
  return {
    ...sample,
    clients,
    async destroy() {
      await clients.leave();
      await sample.destroy();
    },
  };
}

/** Runs a rolling upgrade from PostgreSQL 17.5 to 17.10 under Patroni on the test machines. */
export const runPatroniScenario = (
  steps: ScenarioSteps<ServedCluster> = {},
  upgrade: object = {},
): Promise<ScenarioResult> =>
  runOn(
    {
      make: createServedCluster,
      start: (client, cluster) =>
        client.start({
          cluster,
          upgrade: RollingUpgradeSpec.parse({
            name: 'u',
            cluster: cluster.name,
            to: '17.10',
            soak: '500ms',
            onFailure: 'rollback',
            probe: { writers: 2, interval: '50ms' },
            ...upgrade,
          }),
        }),
    },
    steps,
  );
