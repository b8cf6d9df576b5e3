import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { loseNode, until } from '../../../../../../lab/postgres/sample-cluster.js';
import { createCutoverPair, type CutoverPair } from './cutover-pair.js';

let two: CutoverPair;
beforeAll(async () => {
  two = await createCutoverPair({ destinationNodes: 2, destinationSynchronous: null });
});
afterAll(() => two.destroy());

/** Kills the target's primary and promotes its replica, like a Patroni failover. */
async function failOver(): Promise<void> {
  const replica = new Client(two.sample.destination.connection('new-2'));
  await replica.connect();
  await until('the replica knows the subscription', async () => {
    const { rowCount } = await replica.query('SELECT FROM pg_subscription');
    return rowCount === 1;
  });
  await loseNode(two.sample.destination, 'new-1');
  await replica.query('SELECT pg_promote()');
  await replica.end();
}

describe('R-MIG-2: no cutover to a cluster that has failed over', () => {
  it('GATE_HELD: blocks even if replication continues on the new primary', async () => {
    await two.exported();
    await two.stream.startStream(two.pair, 'forward', { synchronous: false }, two.ctx);
    await failOver();
    const limits = { maxWritePauseMs: 15_000, timeoutMs: 60_000 };
    await expect(two.change.fence(two.pair, 'forward', limits, two.ctx)).rejects.toMatchObject({
      code: 'GATE_HELD',
      message: expect.stringContaining('failed over to new-2') as string,
    });
    const app = await two.login('source', 'app');
    await app.query("INSERT INTO notes VALUES (1, 'nobody waits')");
    await app.end();
  });
});
