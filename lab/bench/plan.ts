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

/** `rollgate plan` for three nodes of PostgreSQL, by the release 4537821 and by this build, in turns on the same cluster. */
export async function benchPlan(signal: AbortSignal): Promise<void> {
  const say = (line: string): void => console.error(line);
  const builds = { release: await prepareRelease('4537821', say), ours: inCheckout() };
  const temporal = await startTemporal({ onProgress: say });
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
  const program = (build: string): string => join(build, 'dist/client/cli/main.js');
  const workers = Object.entries(builds).map(([name, build]) =>
    spawn(process.execPath, [program(build), 'worker'], { cwd: sample.directory, env: env(name), signal }),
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
    const took: Record<string, number[]> = { release: [], ours: [] };
    // The first round only warms up.
    for (let round = 0; round <= rounds; round++) {
      for (const [name, build] of Object.entries(builds)) {
        const began = performance.now();
        const args = [program(build), 'plan', '-f', join(sample.directory, 'cluster.yaml'), '-f', upgrade];
        await promisify(execFile)(process.execPath, args, { env: env(name), signal });
        if (round > 0) took[name]?.push(Math.round(performance.now() - began));
      }
    }
    const [release, ours] = [median(took['release'] ?? []), median(took['ours'] ?? [])];
    console.log(`median of ${rounds}, 3 nodes`);
    console.log(
      `plan   4537821 ${release} ms   this build ${ours} ms   ratio ${(ours / release).toFixed(2)}`,
    );
  } finally {
    for (const worker of workers) {
      if (worker.exitCode === null && worker.kill()) await once(worker, 'exit');
    }
    await sample.destroy();
    await temporal.stop();
  }
}
