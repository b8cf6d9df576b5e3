import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { nodeSpec, awaitedApproval } from '../../../core/index.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { samplePgDump } from '../../postgres/binaries.js';
import { createSampleCluster } from '../../postgres/cluster.js';
import { createEmptyDestination } from '../../postgres/empty-destination.js';
import type { SampleCluster } from '../../postgres/sample-cluster.js';
import { formatDurations } from '../figures.js';
import { benchData } from './data.js';
import { acknowledgedAt, gapsOf, intervalMs, startRun, writers } from './pauses.js';
import { benchSettings } from './settings.js';
import { type BenchStage, populateSource, onBenchStage, session } from './stage.js';

const single = { nodes: 1, synchronous: null, logical: true, artifacts: [] } as const;

/**
 * Compares the two copy methods (`copy.from: rows` and `standby`) for an upgrade from PostgreSQL 14 to 18.
 * Reports the duration of each and its cost to the same source under the same write load. The data set has
 * ten times `ROLLGATE_BENCH_ROWS` rows, which is 2 GB by default.
 */
export async function benchStarts(signal: AbortSignal): Promise<void> {
  const { rows, switches } = benchSettings(process.env);
  await onBenchStage(signal, async (stage) => {
    const directory = join(stage.work, 'source');
    const source = await createSampleCluster({ ...single, name: 'source', version: '14.23', directory });
    try {
      stage.say(`Generating ${10 * rows} rows`);
      const bytes = await populateSource(source.connection('pg-1'), benchData(10 * rows), signal);
      console.log(
        `${(bytes / 1e9).toFixed(2)} GB without indexes; ${writers} writers with ${intervalMs} ms between writes`,
      );
      for (const from of ['rows', 'standby'] as const) {
        const where = { name: from, directory: join(stage.work, from) };
        const destination = await (from === 'rows'
          ? createSampleCluster({ ...single, ...where, prefix: 'new', version: '18.4' })
          : createEmptyDestination(source, { ...where, nodes: 1 }));
        await measure(stage, { source, destination }, from, switches).finally(() => destination.destroy());
      }
    } finally {
      await source.destroy();
    }
  });
}

/** How long the write load is measured before the copy starts. */
const baselineMs = 10_000;

async function measure(
  stage: BenchStage,
  { source, destination }: Readonly<Record<'source' | 'destination', SampleCluster>>,
  from: 'rows' | 'standby',
  switches: number,
): Promise<void> {
  const { signal } = stage;
  const settings = { ...destination.cluster.settings, pgDump: await samplePgDump() };
  const run = await startRun(
    stage,
    { cluster: source.cluster, destination: { ...destination.cluster, settings } },
    {
      copy: { from },
      approvals: { before: ['export'] },
      timeouts: { gate: '2h' },
      // The workload never updates the table that has no primary key.
      accept: ['full-identity-scans'],
      probe: { writers, interval: `${intervalMs}ms` },
    },
  );
  const { plan } = await run.until('the export waits', (s) => awaitedApproval(s)?.step === 'export');
  const sampleCpu = async () => ({ at: Date.now(), cpuMs: await readCpuMs(source) });
  const before = await sampleCpu();
  await delay(baselineMs, undefined, { signal });
  const start = await sampleCpu();
  const finished = new AbortController();
  const watching = watchSource(source, finished.signal, signal);
  await run.handle.approve({ by: 'the bench', step: 'export', planHash: plan?.hash });
  const { steps } = await run.untilWaiting().finally(() => finished.abort());
  const [ready, peak] = [await sampleCpu(), await watching];
  for (let i = 1; i <= switches; i++) {
    await run.cutOver();
    await delay(1000, undefined, { signal });
    await run.cutBack();
  }
  const state = await run.discard();
  if (state.writes?.lost !== 0)
    throw new Error(`writes were lost, or not counted: ${JSON.stringify(state.writes)}`);

  const times = await acknowledgedAt(stage.artifacts, run.handle.runId, writers);
  const count = (a: number, b: number): number => times.filter((at) => at >= a && at < b).length;
  const [idleWrites, copyWrites] = [count(before.at, start.at), count(start.at, ready.at)];
  const seconds = (ms: number): string => `${(ms / 1000).toFixed(0)} s`;
  const endOf = (id: string): number => Date.parse(steps.findLast((s) => s.id === id)?.endedAt ?? '');
  // Subtract the CPU time that the writers alone would have used.
  const cpuMs = ready.cpuMs - start.cpuMs - ((start.cpuMs - before.cpuMs) * copyWrites) / idleWrites;
  const rate = copyWrites / (ready.at - start.at) / (idleWrites / (start.at - before.at));
  console.log(`from ${from}`);
  console.log(`  time to create the target            ${seconds(endOf('bootstrap') - start.at)}`);
  console.log(`  time until ready for cutover         ${seconds(ready.at - start.at)}`);
  console.log(`  source CPU time                      ${seconds(cpuMs)}`);
  console.log(`  oldest snapshot on the source        ${seconds(peak.snapshotMs)}`);
  console.log(`  peak WAL retained                    ${Math.round(peak.keptBytes / 2 ** 20)} MiB`);
  console.log(`  commit rate relative to baseline     ${rate.toFixed(2)}`);
  console.log(`  cutover write gap                    ${formatDurations(gapsOf(state, 'forward', times))}`);
  console.log(`  rollback write gap                   ${formatDurations(gapsOf(state, 'back', times))}`);
  console.log(`  ${times.length} writes acknowledged, 0 lost`);
}

/** Polls the source until `finished` is aborted. Returns the peak snapshot age and retained WAL. */
const watchSource = (source: SampleCluster, finished: AbortSignal, signal: AbortSignal) =>
  session(source.connection('pg-1'), signal, async (client) => {
    const peak = { snapshotMs: 0, keptBytes: 0 };
    while (!finished.aborted) {
      const { rows } = await client.query<typeof peak>(
        `SELECT (SELECT coalesce(extract(epoch FROM max(now() - xact_start)) * 1000, 0)::float8 FROM pg_stat_activity
                  WHERE backend_xmin IS NOT NULL AND starts_with(application_name, 'rollgate')) AS "snapshotMs",
                (SELECT coalesce(max(pg_current_wal_lsn() - restart_lsn), 0)::float8 FROM pg_replication_slots) AS "keptBytes"`,
      );
      peak.snapshotMs = Math.max(peak.snapshotMs, rows[0]?.snapshotMs ?? 0);
      peak.keptBytes = Math.max(peak.keptBytes, rows[0]?.keptBytes ?? 0);
      await delay(500, undefined, { signal });
    }
    return peak;
  });

/**
 * Returns the CPU milliseconds of the postmaster and its current and past children. It sums utime, stime,
 * cutime and cstime, which count 10 ms ticks: https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html
 */
async function readCpuMs({ cluster }: SampleCluster): Promise<number> {
  const pid = parseInt(
    await readFile(join(layoutOf(nodeSpec(cluster, 'pg-1')).dataDir, 'postmaster.pid'), 'utf8'),
    10,
  );
  const children = (await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8')).trim().split(' ');
  let ticks = 0;
  for (const processId of [pid, ...children]) {
    // A child that has just exited is included in the postmaster's total at the next reading.
    const stat = await readFile(`/proc/${processId}/stat`, 'utf8').catch(() => '');
    for (const field of stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .slice(11, 15))
      ticks += Number(field);
  }
  return ticks * 10;
}
