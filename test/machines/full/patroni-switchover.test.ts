import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  type EffectContext,
  type FencedSwitchover,
  findNode,
  type NodeId,
  valueOf,
} from '../../../core/index.js';
import { onMachine } from '../../../lab/machines/machine.js';
import { machineOf } from '../../../lab/machines/postgres-cluster.js';
import { startClients } from '../../../lab/patroni/clients.js';
import {
  callPatroniApi,
  createPatroniCluster,
  type PatroniCluster,
  untilPatroniHealthy,
} from '../../../lab/patroni/cluster.js';
import { cutReplication } from '../../../lab/patroni/faults.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { createHosts } from '../../../adapters/registry/hosts.js';
import { createSystems } from '../../../adapters/registry/systems.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';

describe.each([true, false])('a failing switchover under Patroni (synchronous: %s)', (synchronous) => {
  let sample: PatroniCluster;
  let directory: string;
  const limits = { timeoutMs: 20_000, pollMs: 20 };
  const ctx: EffectContext = {
    signal: new AbortController().signal,
    heartbeat: () => undefined,
    runId: 'test',
  };

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'rollgate-patroni-'));
    sample = await createPatroniCluster({ name: 'wrong', directory, synchronous });
  });
  afterAll(async () => {
    await sample.destroy();
    await rm(directory, { recursive: true });
  });

  /** Prepares a switchover and calls `goesWrong`, then expects the cluster to recover without a worker. */
  async function switchOver(
    goesWrong: (
      switchover: FencedSwitchover,
      who: { from: NodeId; to: NodeId; other: NodeId; epoch: number },
    ) => Promise<void>,
  ): Promise<void> {
    await untilPatroniHealthy(sample, synchronous);
    const { cluster } = sample;
    const system = createSystems({
      host: createHosts({ scratch: join(directory, 'copies') }),
      secrets: createSecretResolver(),
    })('postgres');
    const view = await system.observe(cluster, ctx);
    const from = view.groups[0]?.primaries[0] ?? '';
    const [to = '', other = ''] = cluster.nodes.map((n) => n.id).filter((id) => id !== from);
    const epoch = valueOf(findNode(view, from)?.epoch ?? { kind: 'unknown', reason: '' }) ?? 0;
    const { switchover } = system;
    if (switchover?.kind !== 'fence') throw new Error('it has no fence');
    await switchover.prepare(cluster, from, [to], ctx);
    const clients = await startClients();
    try {
      await until('there are writes', () => Promise.resolve(clients.confirmed() > 100));
      await goesWrong(switchover, { from, to, other, epoch });
      const before = clients.confirmed();
      await until('writes go on', () => Promise.resolve(clients.confirmed() > before + 100));
      await untilPatroniHealthy(sample, synchronous);
      await until('nothing of ours is left', async () => {
        const config = await callPatroniApi('n1', 'config');
        return !('pause' in (config as object)) && !('rollgate' in (config as object));
      });
      expect((await clients.finish()).lost).toBe(0);
    } finally {
      await clients.leave();
    }
  }

  it('R-SAGA-1: recovers if no worker continues after the fence', () =>
    switchOver(async (switchover, { from, to, epoch }) => {
      await switchover.fence(sample.cluster, from, { ...limits, epoch, heir: to }, ctx);
    }));

  it('R-ROLL-7: recovers if an operator ends maintenance mode after the fence', () =>
    switchOver(async (switchover, { from, to, epoch }) => {
      const fence = await switchover.fence(sample.cluster, from, { ...limits, epoch, heir: to }, ctx);
      await callPatroniApi(to, 'config', { pause: null });
      await switchover
        .promote(sample.cluster, to, fence, { ...limits, begun: false }, ctx)
        .catch(() => undefined);
    }));

  it('R-ROLL-7: recovers if an operator ends maintenance mode during the promotion', () =>
    switchOver(async (switchover, { from, to, epoch }) => {
      const fence = await switchover.fence(sample.cluster, from, { ...limits, epoch, heir: to }, ctx);
      const promoted = switchover.promote(sample.cluster, to, fence, { ...limits, begun: false }, ctx);
      await callPatroniApi(from, 'config', { pause: null });
      await promoted.catch(() => undefined);
    }));

  it('R-ROLL-7: keeps the old primary fenced while the candidate holds the leader lock in pre_promote', async () => {
    const onAll = (change: string): Promise<unknown> =>
      Promise.all(
        sample.cluster.nodes.map(({ id }) =>
          onMachine(machineOf(id), `sed -i '${change}' /etc/patroni/config.yml; systemctl reload patroni`),
        ),
      );
    await onAll('s/^  pgpass:/  pre_promote: sleep 15\\n&/');
    try {
      await switchOver(async (switchover, { from, to, epoch }) => {
        const soon = { ...limits, timeoutMs: 3000 };
        const fence = await switchover.fence(sample.cluster, from, { ...limits, epoch, heir: to }, ctx);
        const promoted = switchover.promote(sample.cluster, to, fence, { ...soon, begun: false }, ctx);
        await expect(promoted).rejects.toMatchObject({ code: 'PROMOTION_UNVERIFIED' });
        await expect(switchover.resume(sample.cluster, from, soon, ctx)).rejects.toMatchObject({
          code: 'NO_PRIMARY',
          message: expect.stringMatching(`^${from} .* ${to} .*leader lock`) as unknown,
        });
        await expect(sample.connect(from)).rejects.toThrow();
      });
    } finally {
      await onAll('/^  pre_promote:/d');
    }
  });

  it('R-ROLL-7: resumes the old primary if replication to the candidate is interrupted', () =>
    switchOver(async (switchover, { from, to, epoch }) => {
      const restoreReplication = await cutReplication(from, to);
      try {
        const fence = await switchover.fence(sample.cluster, from, { ...limits, epoch, heir: to }, ctx);
        await expect(
          switchover.promote(sample.cluster, to, fence, { ...limits, begun: false }, ctx),
        ).rejects.toMatchObject({ code: 'CANDIDATE_BEHIND' });
        await switchover.resume(sample.cluster, from, limits, ctx);
        expect((await sample.members()).find((m) => m.role === 'leader')?.name).toBe(from);
      } finally {
        await restoreReplication();
      }
      await switchover.tidy(sample.cluster, to, ctx);
    }));
});
