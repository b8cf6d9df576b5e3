import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  describeClientReport,
  unexpectedErrors,
  lightLoad,
  startClients,
} from '../../../lab/patroni/clients.js';
import {
  callPatroniApi,
  createPatroniCluster,
  type PatroniCluster,
  untilCleanedUp,
} from '../../../lab/patroni/cluster.js';
import { crashPoints, forkSwitchover } from '../../../lab/patroni/mover.js';
import { until } from '../../../lab/postgres/sample-cluster.js';

describe.each([
  // With asynchronous replication, promoting the wrong replica would lose acknowledged writes.
  { then: 'no worker takes over', synchronous: false, promoter: 'rollgate' },
  { then: 'another worker takes over', synchronous: true, promoter: 'rollgate' },
  { then: 'no worker takes over', synchronous: false, promoter: 'Patroni' },
  { then: 'another worker takes over', synchronous: true, promoter: 'Patroni' },
])(
  'the worker dies during a switchover in which $promoter promotes, and $then',
  ({ synchronous, promoter }) => {
    let sample: PatroniCluster;
    let directory: string;

    beforeAll(async () => {
      directory = await mkdtemp(join(tmpdir(), 'rollgate-patroni-'));
      sample = await createPatroniCluster({ name: 'deaths', directory, synchronous });
      if (promoter === 'Patroni')
        await callPatroniApi('n1', 'config', { postgresql: { callbacks: { on_role_change: '/bin/true' } } });
    });
    afterAll(async () => {
      await sample.destroy();
      await rm(directory, { recursive: true });
    });

    // The two methods differ only after the fence.
    const points = crashPoints.slice(promoter === 'Patroni' ? crashPoints.indexOf('nobody has the lock') : 0);
    it.each(points)('R-SAGA-1, R-ROUTE-2: when %s', async (when) => {
      await untilCleanedUp(sample, synchronous);
      const members = await sample.members();
      const { name: from = '', timeline: epoch = 0 } = members.find((m) => m.role === 'leader') ?? {};
      const to = members.find((m) => m.role === (synchronous ? 'sync_standby' : 'replica'))?.name ?? '';
      const order = { cluster: sample.cluster, from, to, epoch };
      const clients = await startClients(lightLoad);
      const waitForWrites = async (): Promise<void> => {
        const before = clients.confirmed();
        await until('clients write', () => Promise.resolve(clients.confirmed() > before + 100));
      };
      try {
        await waitForWrites();
        expect(await forkSwitchover({ ...order, dies: when })).toBe('died');
        if (synchronous) {
          const begun = when !== 'the maintenance mode has begun';
          expect(await forkSwitchover({ ...order, begun })).toMatchObject({ primary: to });
        }
        await waitForWrites();
        await untilCleanedUp(sample, synchronous);
        const account = await clients.finish();
        console.log(`${when}: ${describeClientReport(account)}`);
        // A client that waited for more than a minute would also count as an error.
        expect(unexpectedErrors(account)).toEqual([]);
        expect(account.lost).toBe(0);
      } finally {
        await clients.leave();
      }
    });
  },
);
