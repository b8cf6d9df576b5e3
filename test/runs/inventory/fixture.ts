import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { Client, Connection } from '@temporalio/client';
import { expect, onTestFinished } from 'vitest';
import { createRollgateClient } from '../../../client/index.js';
import { ClusterSpec } from '../../../core/index.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { spawnCli } from '../../support/client/cli-process.js';
import { temporalAddress } from '../../support/client/temporal.js';
import { writeInventory } from '../../../lab/scenario/run.js';

/** Starts a PostgreSQL cluster, and a worker process that has the cluster in its inventory. */
export async function startWithInventory(create = (name: string) => createSampleCluster({ name })) {
  const taskQueue = `inventory-${randomUUID().slice(0, 8)}`;
  const sample = await create(taskQueue);
  onTestFinished(() => sample.destroy());
  const { cluster, directory } = sample;
  const clusters = join(directory, 'clusters');
  const publish = (definition: object): ClusterSpec => {
    writeInventory(clusters, definition as ClusterSpec);
    return ClusterSpec.parse(definition);
  };
  publish(cluster);

  const cli = (...argv: string[]) => spawnCli([...argv, '--task-queue', taskQueue], {});
  function startWorker(): () => Promise<void> {
    const { child, ended } = cli('worker', '--clusters', clusters, '--artifacts', join(directory, 'reports'));
    const stop = async (): Promise<void> => {
      child.kill('SIGKILL');
      await ended;
    };
    onTestFinished(stop);
    return stop;
  }
  const stopWorker = startWorker();

  const connection = await Connection.connect({ address: temporalAddress() });
  onTestFinished(() => connection.close());
  const client = createRollgateClient({ connection, taskQueue });
  await expect
    .poll(async () => (await client.diagnose()).at(-1))
    .toMatchObject({ name: 'inventory', ok: true });
  const start = (type: string, input: object) =>
    new Client({ connection }).workflow.start(type, { taskQueue, workflowId: randomUUID(), args: [input] });
  return { sample, cluster, directory, client, cli, start, publish, startWorker, stopWorker };
}
