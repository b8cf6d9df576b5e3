import { expect } from 'vitest';
import { type ClusterSpec, outcomeOf, type RunState } from '../../core/index.js';
import { sampleUpgrade, type ScenarioSetup } from '../../lab/scenario/run.js';
import { createVaultCluster, type VaultCluster, type VaultOptions } from '../../lab/vault/cluster.js';
import { runLog } from '../machines/upgrade.js';

export const vaultUpgrade = (
  options: VaultOptions = {},
  fields: object = {},
): ScenarioSetup<VaultCluster> => ({
  make: (where) => createVaultCluster({ ...where, ...options }),
  start: (client, cluster) =>
    client.start({
      cluster,
      upgrade: sampleUpgrade(cluster, { to: '2.0.1', soak: '100ms', probe: { writers: 1 }, ...fields }),
    }),
});

export const withSettings = ({ cluster }: VaultCluster, settings: object): ClusterSpec => ({
  ...cluster,
  settings: { ...cluster.settings, ...settings },
});

/** Checks that a run lost no write and left every node unsealed on a version. */
export async function expectEnd(
  sample: VaultCluster,
  state: RunState,
  version = '2.0.1',
  outcome = 'completed',
): Promise<void> {
  expect(outcomeOf(state), runLog(state)).toBe(outcome);
  expect(state.writes).toMatchObject({ lost: 0, resurrected: 0 });
  expect(state.writes?.acknowledged).toBeGreaterThan(0);
  for (const { id } of sample.cluster.nodes)
    expect(await sample.call(id, 'sys/seal-status')).toMatchObject({ sealed: false, version });
}

/** Checks that the successor of the only switchover is still active in the same Raft term. */
export async function expectOneLeaderChange(sample: VaultCluster, { switchovers }: RunState): Promise<void> {
  expect(switchovers).toMatchObject([{ from: 'vault-0', result: 'done' }]);
  const { data } = await sample.call<{ data: { leader: string; servers: Record<string, object> } }>(
    'vault-0',
    'sys/storage/raft/autopilot/state',
  );
  expect(data.servers[data.leader]).toMatchObject({ last_term: switchovers[0]?.epochAfter });
  expect(switchovers[0]?.epochAfter).toBe((switchovers[0]?.epochBefore ?? 0) + 1);
}
