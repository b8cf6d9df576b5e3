import { describe, expect, it } from 'vitest';
import { outcomeOf } from '../../core/index.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { machineAddress, onMachine, sshConfig } from '../../lab/machines/machine.js';
import { describeClientReport } from '../../lab/patroni/clients.js';
import { untilCleanedUp, versionsOf } from '../../lab/patroni/cluster.js';
import { failOverManually } from '../../lab/patroni/faults.js';
import { until as waitUntil } from '../../lab/postgres/sample-cluster.js';
import { runPatroniScenario } from '../../lab/scenario/patroni.js';
import { discoverCluster } from '../../worker/index.js';
import { runLog } from './upgrade.js';
import { writeInventory } from '../../lab/scenario/run.js';

describe('PostgreSQL under Patroni', () => {
  it('R-ROLL-1, R-ROLL-8, R-SAGA-1: is upgraded despite a manual failover and a worker crash between fence and promotion', async () => {
    const { state, fired } = await runPatroniScenario({
      inventory: true,
      // On a slow host, a single worker restarts only after the watchdogs have ended the switchover.
      workers: 2,
      faults: [{ activity: 'settlePrimary', node: 'n3', nth: 1, at: 'during', step: 'promote' }],
      before: async ({ cluster }) => {
        const found = await discoverCluster({
          url: new URL(`http://${machineAddress(2)}:8008`),
          login: 'rollgate',
          sshConfig: sshConfig(),
          tls: {},
          signal: new AbortController().signal,
        });
        expect(found.decide.flat()).toEqual([]);
        expect(found.spec).toMatchObject({ system: 'postgres', settings: { manager: 'patroni' } });
        expect(found.spec.nodes.map((n) => [n.id, n.address])).toEqual(
          cluster.nodes.map((n) => [n.id, n.address]),
        );
        const patroni = { ...(cluster.settings['patroni'] as object), quickAcknowledgements: true };
        return { ...cluster, settings: { ...cluster.settings, patroni } };
      },
      during: async ({ until, sample }) => {
        await until('the first replica is replaced', (s) => s.step === 'replace/n2');
        await failOverManually(sample, 'n3');
        await until('the primary moves', (s) => s.switchovers.length > 0);
        await onMachine(1, `timeout 60 sh -c 'until ip route | grep -q quickack; do sleep 0.2; done'`);
      },
      after: async ({ sample, client, artifacts }, { state: ended }) => {
        expect(outcomeOf(ended), runLog(ended)).toBe('completed');
        await untilCleanedUp(sample);
        expect(await versionsOf(sample)).toEqual(['17.10', '17.10', '17.10']);
        // The worker that overrode the IP routes has died, but they must still be restored.
        for (const machine of [1, 2, 3])
          await waitUntil(
            'its routes are as before',
            async () => !(await onMachine(machine, 'ip route show table all')).includes('quickack'),
          );
        const account = await sample.clients.finish();
        console.log(describeClientReport(account));
        expect(account.lost).toBe(0);
        const { store } = sample;
        writeInventory(`${artifacts}/../clusters`, store);
        const below = RollingUpgradeSpec.parse({ name: 'below', cluster: store.name, to: '3.6.16' });
        expect((await client.plan(store, below)).notes).toContainEqual(
          expect.stringMatching(` /service/${sample.cluster.name} \\(leader n[123], Patroni 4.1.6\\)$`),
        );
      },
    });
    expect(fired).toHaveLength(1);
    expect(state.plan?.notes).toContainEqual(expect.stringMatching(/Patroni .*maintenance mode/));
    expect(state.writes).toMatchObject({ lost: 0 });
  });
});
