import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { inCheckout } from '../checkout.js';
import { createSampleCluster } from '../postgres/cluster.js';
import { prepareRelease } from '../released.js';
import { startTemporal } from '../temporal.js';
import { median } from './figures.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 7);

/** Compares the duration of `rollgate plan` in release 4537821 and in this build on a three-node cluster. */
export async function benchPlan(signal: AbortSignal): Promise<void> {
  const onProgress = (line: string): void => console.error(line);
  const builds = { release: await prepareRelease('4537821', onProgress), current: inCheckout() };
  const temporal = await startTemporal({ onProgress });
  const sample = await createSampleCluster();
  const upgrade = join(sample.directory, 'upgrade.yaml');
  const spec = { cluster: sample.cluster.name, to: '17.10' };
  const document = { apiVersion: 'rollgate/v1', kind: 'RollingUpgrade', metadata: { name: 'bench' }, spec };
  await writeFile(upgrade, JSON.stringify(document));
  const env = (name: string) => ({
    ...process.env,
    TEMPORAL_ADDRESS: temporal.address,
    ROLLGATE_TASK_QUEUE: `bench-${name}`,
  });
  const cliPath = (build: string): string => join(build, 'dist/client/cli/main.js');
  const workers = Object.entries(builds).map(([name, build]) =>
    spawn(process.execPath, [cliPath(build), 'worker'], { cwd: sample.directory, env: env(name), signal }),
  );
  try {
    await Promise.all(
      workers.map(async (worker) => {
        worker.on('error', () => undefined);
        for await (const line of createInterface({ input: worker.stderr })) {
          if (line.includes('worker started')) return;
        }
        throw new Error('a worker did not start');
      }),
    );
    const timings: Record<string, number[]> = { release: [], current: [] };
    // Round 0 is a warm-up.
    for (let round = 0; round <= rounds; round++) {
      for (const [name, build] of Object.entries(builds)) {
        const startedAt = performance.now();
        const args = [cliPath(build), 'plan', '-f', join(sample.directory, 'cluster.yaml'), '-f', upgrade];
        await promisify(execFile)(process.execPath, args, { env: env(name), signal });
        if (round > 0) timings[name]?.push(Math.round(performance.now() - startedAt));
      }
    }
    const [release, current] = [median(timings['release'] ?? []), median(timings['current'] ?? [])];
    console.log(`median of ${rounds}, 3 nodes`);
    console.log(
      `plan   4537821 ${release} ms   this build ${current} ms   ratio ${(current / release).toFixed(2)}`,
    );
  } finally {
    for (const worker of workers) {
      if (worker.exitCode === null && worker.kill()) await once(worker, 'exit');
    }
    await sample.destroy();
    await temporal.stop();
  }
}
