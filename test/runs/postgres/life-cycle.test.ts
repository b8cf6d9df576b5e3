import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { awaitedApproval, outcomeOf } from '../../../core/index.js';
import { ReleaseTrainSpec } from '../../../core/train/spec.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { withSpareNodes } from '../../../lab/postgres/spare-nodes.js';
import { sampleGrowth } from '../../../lab/scenario/postgres-growth.js';
import { sampleUpgrade } from '../../../lab/scenario/run.js';
import { runLog } from '../../machines/upgrade.js';
import { createKey } from '../../support/policy/keys.js';
import { startApplication } from '../../support/postgres/application.js';
import { startWithInventory } from '../inventory/fixture.js';

const [approver, stranger] = [createKey('approver'), createKey('stranger')];
const add = ['pg-2', 'pg-3'];
const quickly = {
  soak: '0ms',
  maxObservationAge: '1m',
  onFailure: 'rollback',
  probe: { writers: 2, interval: '100ms' },
};
const polling = { interval: 1000, timeout: 600_000 };

it('a server grows to three nodes, a custom check rolls its upgrade back, and a train upgrades it after a signed approval', async () => {
  const { sample, directory, client, cli, publish } = await startWithInventory(async (name) =>
    withSpareNodes(await createSampleCluster({ name, nodes: 1, synchronous: null }), add),
  );
  let { cluster } = sample;
  const { name } = cluster;
  const application = await startApplication(cluster.nodes.map(({ id }) => [id, sample.connection(id)]));

  const growth = sampleGrowth(cluster, { add, restart: false });
  const grown = await (await client.startGrowth({ cluster, growth })).result();
  expect([outcomeOf(grown), grown.writes?.lost], runLog(grown)).toEqual(['completed', 0]);
  const original = { primary: 'pg-1', versions: ['17.5', '17.5', '17.5'] };
  expect(await application.verify()).toEqual(original);

  // The check passes once the file exists, and then records the node that it was called for.
  const checked = join(directory, 'checked');
  const command = ['/bin/sh', '-c', '[ -e "$0" ] && echo "$ROLLGATE_CHECK_NODE" >"$0"', checked];
  const checks = [{ name: 'application', when: ['after-switchover'], command, timeout: '10s' }];
  cluster = publish({ ...sample.cluster, checks });
  const failed = await (await client.start({ cluster, upgrade: sampleUpgrade(cluster, quickly) })).result();
  expect(failed, runLog(failed)).toMatchObject({
    status: { outcome: 'rolled-back' },
    cause: { code: 'CHECK_FAILED' },
    switchovers: [{ result: 'done' }, { result: 'done' }],
    writes: { lost: 0 },
    leftUndone: [],
  });
  expect(await application.verify()).toEqual(original);

  await writeFile(checked, '');
  const policy = { approvals: ['switchover'], approvers: [approver.signer] };
  cluster = publish({ ...sample.cluster, checks, policy });
  const waves = [{ clusters: 'others' }];
  const train = await client.startTrain({
    train: ReleaseTrainSpec.parse({ name, to: '17.10', waves, upgrade: quickly, lookEvery: '2s' }),
    clusters: [cluster],
  });
  const status = async () => (await client.get(name)).status();
  await expect.poll(async () => awaitedApproval(await status()), polling).toBeDefined();
  const waiting = await status();
  const request = ['--step', awaitedApproval(waiting)?.step ?? '', '--plan-hash', waiting.plan?.hash ?? ''];
  const approve = (key: string) => cli('approve', name, ...request, '--signing-key', key).ended;
  expect((await approve(stranger.file)).code).not.toBe(0);
  expect(awaitedApproval(await status())).toBeDefined();
  expect(await application.verify()).toEqual({ primary: 'pg-1', versions: ['17.5', '17.10', '17.10'] });
  expect(await approve(approver.file)).toMatchObject({ code: 0 });
  await expect
    .poll(async () => (await train.status()).progress, polling)
    .toMatchObject({ status: 'completed', clusters: { [name]: { status: 'done', lost: 0 } } });
  expect(await application.verify()).toEqual({
    primary: (await readFile(checked, 'utf8')).trim(),
    versions: ['17.10', '17.10', '17.10'],
  });
});
