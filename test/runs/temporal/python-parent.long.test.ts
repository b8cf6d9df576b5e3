import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Client } from 'pg';
import { expect, it } from 'vitest';
import { queries } from '../../../client/workflow.js';
import type { RunState } from '../../../core/index.js';
import { inCheckout } from '../../../lab/checkout.js';
import { faultFiles, firedFaults } from '../../../lab/faults.js';
import type { SampleCluster } from '../../../lab/postgres/sample-cluster.js';
import { pythonWith } from '../../../lab/python.js';
import { stateAtEnd } from '../../../adapters/temporal/executions.js';
import { errorCode } from '../../../adapters/util/errors.js';
import { examplePath, setUpExamples } from '../../support/temporal-examples.js';

async function startParent() {
  const examples = await setUpExamples();
  examples.spawn(await pythonWith('temporalio', '1.38.0'), ['-B', examplePath('release.py')]);
  const { workflow } = examples.temporal.client;
  const parent = await workflow.start('Release', {
    taskQueue: 'releases',
    workflowId: 'release',
    args: ['orders', '17.10'],
  });
  return { ...examples, workflow, parent, run: workflow.getHandle('rollgate/orders') };
}

async function roleOf(sample: SampleCluster, node: string): Promise<string> {
  const client = new Client(sample.connection(node));
  try {
    await client.connect();
    const { rows } = await client.query<{ standby: boolean }>('SELECT pg_is_in_recovery() AS standby');
    return rows[0]?.standby ? 'replica' : 'primary';
  } catch (error) {
    if (errorCode(error) === 'ECONNREFUSED') return 'stopped';
    throw error;
  } finally {
    await client.end();
  }
}

it('a Python parent upgrades a cluster by name, and reads the result', async () => {
  const { startWorker, parent, run, expectUpgraded } = await startParent();
  startWorker();
  expect(await parent.result()).toBe('orders to 17.10: completed');
  await expectUpgraded(await run.query(queries.summary));
});

it('R-SAGA-1: terminating a Python parent between fence and promotion leaves a primary and loses no write', async () => {
  const { sample, directory, clusters, artifacts, spawn, startWorker, workflow, parent, run } =
    await startParent();
  const roles = () => Promise.all(sample.cluster.nodes.map(({ id }) => roleOf(sample, id)));
  // The only worker exits just before the promotion, which holds the cluster in that state.
  const faults = [{ activity: 'settlePrimary', at: 'during', step: 'promote', nth: 1, node: 'pg-1' }];
  await writeFile(join(directory, faultFiles.planFile), JSON.stringify(faults));
  const env = { ROLLGATE_FAULTS: directory, ROLLGATE_CLUSTERS: clusters, ROLLGATE_ARTIFACTS: artifacts };
  await once(spawn(process.execPath, [inCheckout('dist/lab/worker-main.js')], env).child, 'exit');
  expect(firedFaults(directory)).toMatchObject(faults);

  const launcher = workflow.getHandle((await run.describe()).parentExecution?.workflowId ?? '');
  await parent.terminate();
  await expect(launcher.result()).rejects.toHaveProperty('cause.name', 'TerminatedFailure');
  await expect.poll(async () => (await run.describe()).raw.workflowExtendedInfo?.cancelRequested).toBe(true);
  expect(await roles()).toEqual(['stopped', 'replica', 'replica']);

  startWorker();
  const state = await stateAtEnd(run.result() as Promise<RunState>);
  expect(state).toMatchObject({
    status: { outcome: 'aborted' },
    writes: { lost: 0 },
    borrowed: [],
    leftUndone: [],
  });
  expect(state.writes?.acknowledged).toBeGreaterThan(100);
  expect((await roles()).sort()).toEqual(['primary', 'replica', 'replica']);
});
