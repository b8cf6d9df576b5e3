import { describe, expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { createNatsCluster, type NatsCluster } from '../../../lab/nats/cluster.js';
import { runOn } from '../../../lab/scenario/run.js';
import { testAdapter } from '../../../worker/conformance/index.js';
import { runLog } from '../../machines/upgrade.js';

/** Creates six streams with one consumer each, which adds twelve Raft groups to the three nodes. */
async function withStreams(sample: NatsCluster): Promise<NatsCluster> {
  for (const name of ['a', 'b', 'c', 'd', 'e', 'f']) {
    expect(await sample.ask(`STREAM.CREATE.${name}`, { name, num_replicas: 3 })).toHaveProperty('config');
    const consumer = { stream_name: name, config: { durable_name: 'reader', ack_policy: 'explicit' } };
    expect(await sample.ask(`CONSUMER.DURABLE.CREATE.${name}.reader`, consumer)).toHaveProperty('config');
  }
  return sample;
}

describe('NATS JetStream, through the adapter of docs/examples/nats (needs Python 3)', () => {
  it('R-OWN-1: upgrades from 2.11 to 2.12 with one switchover and no lost writes', async () => {
    const { state } = await runOn(
      {
        make: async (where) => withStreams(await createNatsCluster(where)),
        start: (client, cluster) =>
          client.start({
            cluster,
            upgrade: RollingUpgradeSpec.parse({
              name: 'u',
              cluster: cluster.name,
              to: '2.12.15',
              soak: '500ms',
              onFailure: 'rollback',
              probe: { writers: 1, interval: '200ms' },
            }),
          }),
      },
      {
        after: async ({ sample, cluster }, { state: ended }) => {
          expect(outcomeOf(ended), runLog(ended)).toBe('completed');
          for (const { id } of cluster.nodes) expect(await sample.version(id)).toBe('2.12.15');
        },
      },
    );
    expect(state.switchovers).toHaveLength(1);
    expect(state.writes).toMatchObject({ lost: 0 });
    expect(state.writes?.acknowledged).toBeGreaterThan(0);
    expect(state.plan?.means?.handsOver).toBe(true);
  });

  it('R-OWN-3: a drained node transfers the leadership of every stream and consumer', async () => {
    const sample = await withStreams(await createNatsCluster());
    const interrupt = new AbortController();
    let drained: string | undefined;
    try {
      const tried = testAdapter({
        cluster: sample.cluster,
        breakNodes: true,
        signal: interrupt.signal,
        announce: () => undefined,
        onTried({ name, kind, seen }) {
          if (name !== 'drain') return;
          expect(kind, seen).toBe('holds');
          drained = /\b(n\d) .* [1-9]\d* to 0;.* 12$/.exec(seen)?.[1];
          interrupt.abort();
        },
      });
      await expect(tried).rejects.toThrow('aborted');
      expect(drained).toBeDefined();
      for (const name of ['a', 'b', 'c', 'd', 'e', 'f']) {
        for (const subject of [`STREAM.INFO.${name}`, `CONSUMER.INFO.${name}.reader`]) {
          const { leader } = (await sample.ask(subject))['cluster'] as { leader: string };
          expect(['n1', 'n2', 'n3'].filter((id) => id !== drained)).toContain(leader);
        }
      }
    } finally {
      await sample.destroy();
    }
  });
});
