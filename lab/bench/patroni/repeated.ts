import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { RunState } from '../../../core/index.js';
import { machineName, onMachine } from '../../machines/machine.js';
import { countErrors, describeClientReport } from '../../patroni/clients.js';
import { callPatroniApi } from '../../patroni/cluster.js';
import { routerMachine } from '../../patroni/routers.js';
import { formatDurations } from '../figures.js';
import { withTemporal } from '../stage.js';
import { underClients, upgradeByRollgate, withCluster } from './stage.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 50);

/**
 * Upgrades a new Patroni cluster in each round, to find rare client errors. After a run with an error, it saves
 * the run's timeline and the logs of all hosts.
 * @param hasCallback Adds an `on_role_change` callback, so that Patroni performs the promotion.
 */
export const benchRepeatedUpgrades = (hasCallback: boolean) => (): Promise<void> =>
  withTemporal(async () => {
    const waits: number[] = [];
    let failedRuns = 0;
    for (let round = 1; round <= rounds; round++) {
      await withCluster(async (sample) => {
        if (hasCallback)
          await callPatroniApi('n1', 'config', {
            postgresql: { callbacks: { on_role_change: '/bin/true' } },
          });
        const { result, report } = await underClients(upgradeByRollgate, sample);
        const promotions = result.timeline.flatMap(({ text }) => (text.startsWith('Promoted ') ? text : []));
        console.error(`${round}: ${promotions.join('; ')}: ${describeClientReport(report)}`);
        waits.push(Math.max(report.longestWriteMs, report.longestReadMs));
        if (countErrors(report) + report.lost === 0) return;
        failedRuns++;
        console.error(`  logs: ${await saveLogs(result)}`);
      });
    }
    console.log(`${failedRuns} of ${rounds} runs had client errors   longest wait ${formatDurations(waits)}`);
    if (failedRuns > 0) process.exitCode = 1;
  });

async function saveLogs({ timeline }: RunState): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'rollgate-client-errors-'));
  writeFileSync(join(directory, 'timeline.log'), timeline.map(({ at, text }) => `${at} ${text}\n`).join(''));
  for (const machine of [1, 2, 3, routerMachine]) {
    const log = await onMachine(machine, 'journalctl -o short-iso-precise --since -5min');
    writeFileSync(join(directory, `${machineName(machine)}.log`), log);
  }
  return directory;
}
