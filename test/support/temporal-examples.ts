import { copyFile, mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { newReachableDirectory } from '../../lab/artifact-cache.js';
import { inCheckout } from '../../lab/checkout.js';
import { createSampleCluster } from '../../lab/postgres/cluster.js';
import { inspectNodes } from '../../lab/scenario/leftovers.js';
import { failSetup } from '../../lab/tests/retry.js';
import { execute } from './client/cli-process.js';
import { startDedicatedTemporal } from './dedicated-temporal.js';

export const examplePath = (file: string): string => inCheckout('docs/examples/temporal', file);

/** The options of `expect.poll` for a condition that requires several steps of a real upgrade. */
export const slowly = { timeout: 600_000, interval: 500 };

/**
 * Provides what docs/temporal.md assumes: the PostgreSQL cluster `orders` in an inventory directory. The examples have
 * fixed names and task queues, so each test gets its own Temporal server.
 */
export async function setUpExamples({ ui = false } = {}) {
  const directory = await newReachableDirectory('rollgate-examples-');
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const temporal = await startDedicatedTemporal({ ui });
  onTestFinished(() => temporal.stop());
  const sample = await createSampleCluster({ name: 'orders', directory: join(directory, 'orders') }).catch(
    failSetup,
  );
  onTestFinished(() => sample.destroy());
  const [clusters, artifacts] = [join(directory, 'clusters'), join(directory, 'artifacts')];
  await mkdir(clusters);
  await copyFile(join(sample.directory, 'cluster.yaml'), join(clusters, 'orders.yaml'));

  function spawn(file: string, argv: readonly string[], env: Record<string, string> = {}) {
    const started = execute(file, argv, { TEMPORAL_ADDRESS: temporal.address, ...env });
    // Vitest prints this output only if the test fails.
    started.child.stderr.on('data', (chunk: Buffer) => console.error(chunk.toString()));
    onTestFinished(async () => {
      started.child.kill();
      await started.ended;
    });
    return started;
  }
  const rollgate = (...argv: string[]) =>
    spawn(process.execPath, [inCheckout('dist/client/cli/main.js'), ...argv]);

  return {
    temporal,
    sample,
    directory,
    clusters,
    artifacts,
    spawn,
    rollgate,
    startWorker: () => rollgate('worker', '--clusters', clusters, '--artifacts', artifacts),
    async expectUpgraded(summary: unknown) {
      expect(summary).toMatchObject({
        cluster: 'orders',
        outcome: 'completed',
        writes: { lost: 0 },
        cleanupTasks: 0,
      });
      expect((await inspectNodes(sample)).map(({ version }) => version)).toEqual(['17.10', '17.10', '17.10']);
    },
  };
}
