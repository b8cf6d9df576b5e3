import { expect, it } from 'vitest';
import { apiVersion } from '../../../core/index.js';
import { ReleaseTrainSpec } from '../../../core/train/spec.js';
import { startWithInventory } from './fixture.js';

const quickly = { soak: '0ms', maxObservationAge: '1m' };

it('a train upgrades an edited cluster after an update, and the upgrade can be rolled back', async () => {
  const { cluster, client, cli, publish } = await startWithInventory();
  const edited = { ...cluster, freezes: [{ from: '2020-01-01', to: '2020-01-02' }] };
  publish(edited);
  const train = ReleaseTrainSpec.parse({
    name: cluster.name,
    to: '17.10',
    waves: [{ clusters: 'others' }],
    upgrade: quickly,
    lookEvery: '1s',
  });
  const handle = await client.startTrain({ train, clusters: [cluster] });
  const progress = async () => (await handle.status()).progress.clusters[cluster.name];
  await expect
    .poll(progress)
    .toMatchObject({ status: 'starting', why: expect.stringContaining('spec.freezes') as string });
  await handle.update({ train, clusters: [edited] });
  await expect
    .poll(progress, { timeout: 300_000, interval: 1000 })
    .toMatchObject({ status: 'done', lost: 0 });
  expect(await cli('rollback', cluster.name, '--yes').ended).toMatchObject({ code: 0 });
});

it('a pipeline completes on two workers', async () => {
  const {
    cluster: { name: cluster },
    start,
    startWorker,
  } = await startWithInventory();
  startWorker();
  const stage = {
    apiVersion,
    kind: 'RollingUpgrade',
    metadata: { name: 'u' },
    spec: { cluster, to: '17.10', ...quickly },
  };
  const launcher = await start('pipeline', { cluster, stages: ['u'], documents: [stage] });
  expect(await launcher.result()).toMatchObject({ outcome: 'completed' });
});
