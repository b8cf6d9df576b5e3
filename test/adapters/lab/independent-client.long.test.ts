import { expect, it, onTestFinished } from 'vitest';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { createRole, createTable, findLost, query, startClient } from '../../random/client.js';

it('control: the client of the random runs detects a second primary and the rows that only it has', async () => {
  const sample = await createSampleCluster({ nodes: 2, synchronous: null, artifacts: [] });
  onTestFinished(() => sample.destroy());
  const [primary, replica] = [sample.connection('pg-1'), sample.connection('pg-2')];
  const profile = { role: 'ordinary', order: [1, 0], reconnectMs: 10 } as const;
  await createRole(primary, profile);
  await createTable(primary);
  const client = startClient(profile, new Map(Object.entries({ 'pg-1': primary, 'pg-2': replica })));
  onTestFinished(() => client.stop());
  await expect.poll(() => query(replica, 'SELECT FROM public.entries')).not.toEqual([]);

  await query(replica, 'SELECT pg_promote()');
  await expect.poll(() => [...client.ledger.values()]).toContain('pg-2');
  expect(await client.writeToAll()).toEqual(['pg-2', 'pg-1']);
  expect(await findLost(client.ledger, primary)).toEqual(
    [...client.ledger].filter(([, node]) => node === 'pg-2'),
  );
});
