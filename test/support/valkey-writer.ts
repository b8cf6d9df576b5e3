import { setTimeout as delay } from 'node:timers/promises';
import { Redis, type RedisOptions } from 'ioredis';
import { expect, onTestFinished } from 'vitest';
import { adminPassword, type Deployment } from '../../lab/valkey/deployment.js';

/**
 * Writes independently of rollgate: directly to every node, which exposes a second primary, and through
 * Sentinel if there is one.
 */
export function startWriters(sample: Deployment) {
  const sentinels = sample.sentinelPorts.map((port) => ({ host: '127.0.0.1', port }));
  const targets: Pick<RedisOptions, 'host' | 'port' | 'sentinels' | 'name' | 'sentinelPassword'>[] = [
    ...sample.cluster.nodes.map(({ address }) => ({
      host: '127.0.0.1',
      port: Number(address.split(':')[1]),
    })),
    ...(sentinels.length > 0 ? [{ sentinels, name: 'mymaster', sentinelPassword: adminPassword }] : []),
  ];
  const acknowledged: string[] = [];
  let isStopped = false;
  const writers = targets.map(async (target) => {
    const client = new Redis({
      ...target,
      password: adminPassword,
      enableOfflineQueue: false,
      commandTimeout: 10_000,
      retryStrategy: () => 50,
    });
    // Connection errors are expected, and leave writes unacknowledged.
    client.on('error', () => undefined);
    for (let i = 0; !isStopped; i++) {
      const value = `${target.port ?? 'sentinel'}/${i}`;
      const [result] = await Promise.allSettled([client.sadd('application', value), delay(10)]);
      if (result.status === 'fulfilled') acknowledged.push(value);
    }
    client.disconnect();
  });
  const stop = async (): Promise<void> => {
    isStopped = true;
    await Promise.all(writers);
  };
  onTestFinished(stop);
  return {
    async expectSentinelClientWrites(): Promise<void> {
      const { length } = acknowledged;
      await expect
        .poll(() => acknowledged.slice(length).some((v) => v.startsWith('sentinel')), { timeout: 30_000 })
        .toBe(true);
    },
    /** Stops writing, and expects the primary to have every acknowledged write. */
    async expectNoneLost(primary: string): Promise<void> {
      await stop();
      const stored = new Set((await sample.call(primary, 'SMEMBERS', 'application')).split('\n'));
      expect(acknowledged.length).toBeGreaterThan(0);
      expect(acknowledged.filter((value) => !stored.has(value))).toEqual([]);
    },
  };
}

/** Restarts all nodes while no Sentinel could repair their roles. */
export async function expectRolesSurviveRestart(sample: Deployment, primary: string): Promise<void> {
  const { nodes } = sample.cluster;
  await sample.sentinels('stop');
  for (const verb of ['stop', 'start'] as const) for (const { id } of nodes) await sample.node(id, verb);
  await expect
    .poll(() => sample.info(primary, 'connected_slaves'), { timeout: 30_000 })
    .toBe(String(nodes.length - 1));
  expect(await sample.info(primary, 'role')).toBe('master');
  for (const { id } of nodes)
    expect(await sample.call(id, 'CONFIG', 'GET', 'replica-priority')).toMatch(/\n100$/);
  await sample.sentinels('start');
  const address = nodes.find(({ id }) => id === primary)?.address ?? '';
  for (const port of sample.sentinelPorts)
    await expect
      .poll(() => sample.callSentinel(port, 'INFO'), { timeout: 30_000 })
      .toContain(`address=${address}`);
}
