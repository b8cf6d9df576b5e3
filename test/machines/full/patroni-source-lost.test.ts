import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { combinedCluster } from '../../../activities/kinds/major-upgrade/cutover-clients.js';
import { currentFailure, outcomeOf, type Pair, awaitedApproval } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { onMachine } from '../../../lab/machines/machine.js';
import { callPatroniApi, untilPatroniHealthy } from '../../../lab/patroni/cluster.js';
import { cutReplication } from '../../../lab/patroni/faults.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { createRouters } from '../../../adapters/registry/routers.js';
import { runLocally } from '../../support/postgres/recovery.js';
import { migrateUnderPatroni } from '../patroni-pair.js';
import { expectNoClientErrors } from '../routers.js';
import { runLog } from '../upgrade.js';

/**
 * Simulates a worker that froze while clients were paused and resumes late. The watchdog on the PgBouncer
 * host then searches for the primary, and both clusters have one.
 */
async function wakeUpLate(pair: Pair): Promise<void> {
  const router = createRouters();
  const both = combinedCluster({ router }, pair);
  if (!both) throw new Error('nobody can be held');
  const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'late' };
  await router(both).prolong?.(both, ctx);
  await sleep(8000);
}

it('R-MIG-2: blocks failback to a source that lost replicated writes in a failover', async () => {
  await migrateUnderPatroni({
    migration: { cutover: { approval: false, maxWritePause: '10s' }, timeouts: { gate: '10s' } },
    during: async ({ handle, sample, cluster, clients, until: untilRun }) => {
      await untilRun('it asks for the acceptance', (s) => awaitedApproval(s)?.step === 'accept');
      // This is the shortest TTL that Patroni accepts.
      await callPatroniApi('n1', 'config', { ttl: 20, loop_wait: 5, retry_timeout: 5 });
      await sleep(5000);
      const cuts = [await cutReplication('n1', 'n2'), await cutReplication('n1', 'n3')];
      const before = clients.confirmed();
      await until('writes are confirmed that one node of the source has', () =>
        Promise.resolve(clients.confirmed() > before + 100),
      );
      await onMachine(1, 'systemctl kill -s KILL patroni; systemctl stop patroni');
      for (const end of cuts) await end();
      await until('another one leads', async () =>
        (await sample.members()).some((m) => m.name !== 'n1' && m.role === 'leader' && m.state === 'running'),
      );
      await onMachine(1, 'systemctl start patroni');
      await untilPatroniHealthy(sample);

      await handle.rollback({ by: 'the test', reason: 'to go back' });
      const held = await untilRun('it holds', (s) => s.status.kind === 'blocked');
      expect(currentFailure(held), runLog(held)).toMatchObject({ code: 'GATE_HELD' });
      await handle.skip({ by: 'the test', reason: 'there is no cut-back' });
      const { plan } = await untilRun('it asks again', (s) => awaitedApproval(s)?.step === 'accept');
      await handle.approve({ by: 'the test', planHash: plan?.hash });

      // The failover has lost the audit slot and broken reverse replication, so only an operator can vouch for the source.
      const unverified = await untilRun('finalization is blocked', (s) => s.status.kind === 'blocked');
      expect(currentFailure(unverified), runLog(unverified)).toMatchObject({ code: 'FENCE_UNVERIFIED' });
      const { code, stderr } = await runLocally(['confirm', 'source-checked'], [cluster], '--yes');
      expect(code, stderr).toBe(0);
      await handle.retry({ by: 'the test' });
    },
    after: async ({ cluster: source, destination, clients }, { state }) => {
      expect([outcomeOf(state), migrationIn(state)?.phase], runLog(state)).toEqual(['completed', 'accepted']);
      await wakeUpLate({ source, destination });
      await expectNoClientErrors(clients, runLog(state));
    },
  });
});
