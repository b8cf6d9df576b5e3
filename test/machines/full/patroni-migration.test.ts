import { expect, it } from 'vitest';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { failOverManually } from '../../../lab/patroni/faults.js';
import { untilPatroniHealthy } from '../../../lab/patroni/cluster.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { migrateUnderPatroni } from '../patroni-pair.js';
import { runLog } from '../upgrade.js';

it('R-MIG-2, R-MIG-5: a Patroni failover on the source blocks the cutover, and the rollback leaves no slot', async () => {
  await migrateUnderPatroni({
    migration: { timeouts: { gate: '20s' } },
    during: async ({ handle, sample, until: untilRun }) => {
      const { plan } = await untilRun(
        'it asks for the cutover',
        (s) => awaitedApproval(s)?.step === 'cutover',
      );
      await failOverManually(sample);
      await untilPatroniHealthy(sample);
      await handle.approve({ by: 'the test', planHash: plan?.hash });
      const state = await untilRun('it holds', (s) => s.status.kind === 'blocked');
      expect(currentFailure(state), runLog(state)).toMatchObject({ step: 'cutover' });
      await handle.rollback({ by: 'the test', reason: 'the copy cannot go on' });
    },
    after: async ({ sample }, { state }) => {
      expect([outcomeOf(state), migrationIn(state)?.phase], runLog(state)).toEqual([
        'rolled-back',
        'discarded',
      ]);
      await until('no node has a slot of ours', async () => {
        for (const node of ['n1', 'n2', 'n3']) {
          const client = await sample.connect(node);
          const left = await client.query(
            "SELECT FROM pg_replication_slots WHERE slot_name LIKE 'rollgate%'",
          );
          await client.end();
          if (left.rowCount !== 0) return false;
        }
        return true;
      });
    },
  });
});
