import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { startClients } from '../../../lab/patroni/clients.js';
import {
  callPatroniApi,
  createPatroniCluster,
  type PatroniCluster,
  untilPatroniHealthy,
} from '../../../lab/patroni/cluster.js';
import { runOn } from '../../../lab/scenario/run.js';
import { runLog } from '../upgrade.js';

/** Waits until the node rejects connections because it is shutting down or stopped. */
async function untilClosed(sample: PatroniCluster, node: string): Promise<void> {
  for (;;) {
    try {
      await (await sample.connect(node)).end();
    } catch {
      return;
    }
    await delay(20);
  }
}

describe.each([true, false])('a switchover performed by Patroni (synchronous: %s)', (synchronous) => {
  it('R-ROLL-7, R-SAGA-1: happens once, without client errors or lost writes, if the worker dies', async () => {
    let account: Awaited<ReturnType<Awaited<ReturnType<typeof startClients>>['finish']>> | undefined;
    const { state } = await runOn(
      {
        make: (where) => createPatroniCluster({ ...where, synchronous }),
        start: (client, cluster) =>
          client.start({
            cluster,
            upgrade: RollingUpgradeSpec.parse({
              name: 'u',
              cluster: cluster.name,
              to: '17.10',
              soak: '500ms',
              onFailure: 'rollback',
              probe: { writers: 4, interval: '50ms' },
              accept: synchronous ? [] : ['asynchronous-replication', 'switchover-by-patroni'],
            }),
          }),
      },
      {
        before: ({ cluster }) => ({
          ...cluster,
          settings: { ...cluster.settings, patroni: { port: 8008, switchover: 'patroni' } },
        }),
        during: async ({ sample, worker, until }) => {
          const clients = await startClients({ writers: 4, readers: 4 });
          try {
            await until('the switchover begins', ({ switchovers }) => switchovers.length > 0);
            await untilClosed(sample, 'n1');
            worker.kill();
            await until('it is over', ({ switchovers }) => switchovers[0]?.result === 'done');
            account = await clients.finish();
          } finally {
            await clients.leave();
          }
        },
        after: async ({ sample }, { state: ended }) => {
          expect(outcomeOf(ended), runLog(ended)).toBe('completed');
          await untilPatroniHealthy(sample, synchronous);
          expect(await callPatroniApi('n1', 'history')).toHaveLength(1);
        },
      },
    );
    expect(state.switchovers).toMatchObject([{ from: 'n1', result: 'done' }]);
    expect(state.writes).toMatchObject({ lost: 0 });
    expect(account).toMatchObject({ lost: 0, errors: {} });
  });
});
