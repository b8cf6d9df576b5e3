import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { describeClientReport, unexpectedErrors, lightLoad, startClients } from '../../../lab/patroni/clients.js';
import { createPatroniCluster, type PatroniCluster, untilCleanedUp } from '../../../lab/patroni/cluster.js';
import { crashPoints, forkSwitchover } from '../../../lab/patroni/mover.js';
import { until } from '../../../lab/postgres/sample-cluster.js';

describe.each([
  // Here a wrong successor would lose what was confirmed.
  { then: 'nobody comes back', synchronous: false },
  { then: 'another one goes on', synchronous: true },
])('whoever moves the primary under Patroni dies, and $then', ({ synchronous }) => {
  let sample: PatroniCluster;
  let directory: string;

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'rollgate-patroni-'));
    sample = await createPatroniCluster({ name: 'deaths', directory, synchronous });
  });
  afterAll(async () => {
    await sample.destroy();
    await rm(directory, { recursive: true });
  });

  it.each(crashPoints)('R-SAGA-1, R-ROUTE-2: when %s', async (when) => {
    await untilCleanedUp(sample, synchronous);
    const members = await sample.members();
    const { name: from = '', timeline: epoch = 0 } = members.find((m) => m.role === 'leader') ?? {};
    const to = members.find((m) => m.role === (synchronous ? 'sync_standby' : 'replica'))?.name ?? '';
    const order = { cluster: sample.cluster, from, to, epoch };
    const clients = await startClients(lightLoad);
    const go = async (): Promise<void> => {
      const before = clients.confirmed();
      await until('clients write', () => Promise.resolve(clients.confirmed() > before + 100));
    };
    try {
      await go();
      expect(await forkSwitchover({ ...order, dies: when })).toBe('died');
      if (synchronous) {
        const begun = when !== 'the maintenance mode has begun';
        expect(await forkSwitchover({ ...order, begun })).toMatchObject({ primary: to });
      }
      await go();
      await untilCleanedUp(sample, synchronous);
      const account = await clients.finish();
      console.log(`${when}: ${describeClientReport(account)}`);
      // None has waited for longer than a minute, which would be one.
      expect(unexpectedErrors(account)).toEqual([]);
      expect(account.lost).toBe(0);
    } finally {
      await clients.leave();
    }
  });
});
