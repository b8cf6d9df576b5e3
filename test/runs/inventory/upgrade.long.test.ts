import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { startWithInventory } from './fixture.js';
import { clusterDocument } from '../../../lab/scenario/run.js';

it('rejects foreign definitions, and finishes a run whose cluster has left the inventory', async () => {
  const { cluster, directory, client, start, publish, startWorker, stopWorker } = await startWithInventory();
  const request = { cluster: cluster.name, to: '17.10', soak: '0ms', maxObservationAge: '1m' };
  const upgrade = RollingUpgradeSpec.parse({ name: 'u', ...request });
  const code = 'NOT_IN_INVENTORY';

  const marker = join(directory, 'executed');
  const command = ['/bin/sh', '-c', `touch ${marker}`];
  for (const change of [
    {
      nodes: cluster.nodes.map((node) => ({
        ...node,
        address: node.address.replace('127.0.0.1', 'localhost'),
      })),
    },
    { routing: { kind: 'command', drain: command, restore: command, state: command } },
    { settings: { ...cluster.settings, password: `file:${join(directory, 'other-password')}` } },
  ]) {
    const foreign = { ...cluster, ...change };
    await expect(client.plan(foreign, upgrade)).rejects.toMatchObject({ code });
    await expect(client.inspect(foreign)).rejects.toMatchObject({ code });
    const launched = await start('rollingUpgrade', { ...request, cluster: clusterDocument(foreign) });
    await expect(launched.result()).rejects.toMatchObject({ cause: { type: code, nonRetryable: true } });
  }
  expect(existsSync(marker)).toBe(false);

  const launcher = await start('rollingUpgrade', { ...request, approvals: { before: ['start'] } });
  await expect.poll(() => launcher.query('summary')).toMatchObject({ phase: 'waiting-for-approval' });
  publish({ ...cluster, name: 'renamed' });
  await expect(client.plan(cluster, upgrade)).rejects.toMatchObject({ code });
  await stopWorker();
  startWorker();
  await launcher.signal('approve');
  expect(await launcher.result()).toMatchObject({ outcome: 'completed', writes: { lost: 0 } });

  const outdated = await client.start({ cluster, upgrade });
  expect(await outdated.result()).toMatchObject({ status: { failure: { code } }, steps: [], leftUndone: [] });
});
