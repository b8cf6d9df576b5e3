import { readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { awaitedApproval, outcomeOf, type RunState } from '../../../core/index.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { loseNode } from '../../../lab/postgres/sample-cluster.js';
import { withSpareNodes } from '../../../lab/postgres/spare-nodes.js';
import { dataOf } from '../../../lab/postgres/storage.js';
import { sampleUpgrade } from '../../../lab/scenario/run.js';
import { runLog } from '../../machines/upgrade.js';
import { startApplication } from '../../support/postgres/application.js';
import { startWithInventory } from '../inventory/fixture.js';

function expectEnd(state: RunState, outcome: string): void {
  expect([outcomeOf(state), state.writes?.lost, state.leftUndone], runLog(state)).toEqual([outcome, 0, []]);
}

it('rebuilds a replica while an aborted upgrade has left mixed versions, and then finishes the upgrade', async () => {
  const { sample, cluster, directory, client, cli } = await startWithInventory(async (name) =>
    withSpareNodes(await createSampleCluster({ name }), []),
  );
  const application = await startApplication(cluster.nodes.map(({ id }) => [id, sample.connection(id)]));
  const upgrade = (...before: string[]) => {
    const fields = { soak: '0ms', probe: { writers: 2, interval: '100ms' }, approvals: { before } };
    return client.start({ cluster, upgrade: sampleUpgrade(cluster, fields) });
  };

  const aborted = await upgrade('switchover');
  await expect.poll(async () => awaitedApproval(await aborted.status()), { interval: 1000 }).toBeDefined();
  await aborted.abort({ by: 'the test' });
  expectEnd(await aborted.result(), 'aborted');
  expect(await application.verify()).toEqual({ primary: 'pg-1', versions: ['17.5', '17.10', '17.10'] });

  await loseNode(sample, 'pg-3');
  const grow = await cli('grow', join(directory, 'cluster.yaml'), '--rebuild', 'pg-3', '--yes').ended;
  expect(grow.code, grow.stdout + grow.stderr).toBe(0);
  expectEnd(await (await client.get(cluster.name)).result(), 'completed');
  // The previous data is kept, and the replica receives the primary's version.
  expect(await readdir(dirname(dataOf(sample, 'pg-3')))).toContainEqual(expect.stringMatching(/^data\./));
  expect(await application.verify()).toEqual({ primary: 'pg-1', versions: ['17.5', '17.10', '17.5'] });

  expectEnd(await (await upgrade()).result(), 'completed');
  expect(await application.verify()).toMatchObject({ versions: ['17.10', '17.10', '17.10'] });
});
