import { Client } from 'pg';
import { expect, it } from 'vitest';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';

async function connect({ cluster, connection }: SampleCluster): Promise<Client> {
  const client = new Client(connection(cluster.nodes[0]?.id ?? ''));
  await client.connect();
  return client;
}

it('R-MIG-3: blocks writes on the target only for a bounded time if the source cannot apply a change', async () => {
  const { state } = await runMigrationScenario({
    migration: { observe: { for: '1s', acceptance: true, maxCommitWait: '3s' } },
    during: async ({ sample, handle, until }) => {
      const { plan } = await until(
        'the acceptance is asked for',
        (s) => awaitedApproval(s)?.step === 'accept',
      );
      const [a, b] = await Promise.all([connect(sample.pair.source), connect(sample.pair.destination)]);
      await a.query('BEGIN; LOCK TABLE shop.customer IN ACCESS EXCLUSIVE MODE');
      const write = b.query("INSERT INTO shop.customer (name) VALUES ('while A cannot take it')");
      const alone = await until('B goes on', (s) => migrationIn(s)?.asynchronousSince !== undefined);
      await write;
      await b.query("INSERT INTO shop.customer (name) VALUES ('at once')");
      expect(alone.borrowed.filter((borrowed) => borrowed.kind === 'setting')).toEqual([]);
      await a.query('ROLLBACK');
      await Promise.all([a.end(), b.end()]);
      await handle.approve({ by: 'the test', planHash: plan?.hash });
    },
  });
  expect(currentFailure(state)).toBeUndefined();
  expect(outcomeOf(state)).toBe('completed');
  expect(state.writes).toMatchObject({ lost: 0 });
});
