import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sleep, waitUntil } from '../../../adapters/util/poll.js';
import { countErrors, describeClientReport, lightLoad, startClients } from '../../patroni/clients.js';
import { createInPlaceCluster, upgradeTo18 } from '../../patroni/in-place.js';
import { plainUpgradeSteps } from '../../patroni/plain-upgrade.js';
import { formatDurations, median } from '../figures.js';
import { withTemporal } from '../stage.js';
import { type Procedure, runRollgate } from './stage.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 5);

const procedures: Readonly<Record<'script' | 'rollgate', Procedure>> = {
  async script(sample) {
    for (const [, run] of plainUpgradeSteps(sample)) await run();
  },
  rollgate: (sample) =>
    runRollgate(sample, async (client, cluster) => {
      const cutover = { approval: false, maxWritePause: '85s' };
      const inPlace = upgradeTo18(cluster.name, { cutover, approveFinalize: false, soak: '0ms' });
      await waitUntil(async () => (await client.workers()).length > 0, { pollMs: 200 }, {});
      const { hash } = await client.planInPlaceUpgrade({ cluster, inPlace });
      return client.startInPlaceUpgrade({ cluster, inPlace, expectPlan: hash });
    }),
};

/** Compares the longest client wait of an in-place upgrade to version 18 under Patroni with that of a script. */
export const benchInPlace = (): Promise<void> =>
  withTemporal(async () => {
    const waits = { script: new Array<number>(), rollgate: new Array<number>() };
    for (let round = 1; round <= rounds; round++)
      for (const name of ['script', 'rollgate'] as const) waits[name].push(await measure(name));
    console.log(`Longest client wait
  script     ${formatDurations(waits.script)}
  rollgate   ${formatDurations(waits.rollgate)}
  ratio      ${(median(waits.rollgate) / median(waits.script)).toFixed(2)}`);
  });

async function measure(name: keyof typeof procedures): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-bench-'));
  const sample = await createInPlaceCluster({ name: 'bench', directory });
  const clients = await startClients(lightLoad);
  try {
    await sleep(2000);
    await procedures[name](sample);
    await sleep(2000);
    const report = await clients.finish();
    console.error(`${name}: ${describeClientReport(report)}`);
    if (name === 'rollgate' && countErrors(report) + report.lost > 0) process.exitCode = 1;
    return Math.max(report.longestWriteMs, report.longestReadMs);
  } finally {
    await clients.leave();
    await sample.destroy();
    rmSync(directory, { recursive: true });
  }
}
