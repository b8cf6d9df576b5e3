import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { nodeSpec, waitsFor } from '../../../core/index.js';
import { layoutOf } from '../../../hosts/local/layout.js';
import { samplePgDump } from '../../postgres/binaries.js';
import { createSampleCluster } from '../../postgres/cluster.js';
import { createEmptyDestination } from '../../postgres/empty-destination.js';
import type { SampleCluster } from '../../postgres/sample-cluster.js';
import { pauses } from '../figures.js';
import { acknowledgedAt, gapsOf, intervalMs, startRun, writers } from './pauses.js';
import { benchData, type BenchStage, benchSettings, filled, onBenchStage, session } from './stage.js';

const single = { nodes: 1, synchronous: null, logical: true, artifacts: [] } as const;

/**
 * PostgreSQL 14 to 18 by a copy of rows and from a standby, one after the other on the same source and under the same writers: how long
 * each takes, and what it costs the source. The data is ten times `ROLLGATE_BENCH_ROWS`, by default 2 GB.
 */
export async function benchStarts(signal: AbortSignal): Promise<void> {
  const { rows, switches } = benchSettings(process.env);
  await onBenchStage(signal, async (stage) => {
    const directory = join(stage.work, 'source');
    const source = await createSampleCluster({ ...single, name: 'source', version: '14.23', directory });
    try {
      stage.say(`Generating ${10 * rows} rows`);
      const bytes = await filled(source.connection('pg-1'), benchData(10 * rows), signal);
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

/** How long the writers are watched alone, before anything is copied. */
const aloneMs = 10_000;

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
      // Nobody changes a row of the table without a key.
      accept: ['full-identity-scans'],
      probe: { writers, interval: `${intervalMs}ms` },
    },
  );
  const { plan } = await run.until('the export waits', (s) => waitsFor(s)?.step === 'export');
  const look = async () => ({ at: Date.now(), cpuMs: await cpuOf(source) });
  const before = await look();
  await delay(aloneMs, undefined, { signal });
  const began = await look();
  const over = new AbortController();
  const watching = watchSource(source, over.signal, signal);
  await run.handle.approve({ by: 'the bench', step: 'export', planHash: plan?.hash });
  const { steps } = await run.untilWaiting().finally(() => over.abort());
  const [ready, held] = [await look(), await watching];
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
  const [alone, meanwhile] = [count(before.at, began.at), count(began.at, ready.at)];
  const seconds = (ms: number): string => `${(ms / 1000).toFixed(0)} s`;
  const endOf = (id: string): number => Date.parse(steps.findLast((s) => s.id === id)?.endedAt ?? '');
  // Less what the writers would have cost it by themselves.
  const cpuMs = ready.cpuMs - began.cpuMs - ((began.cpuMs - before.cpuMs) * meanwhile) / alone;
  const rate = meanwhile / (ready.at - began.at) / (alone / (began.at - before.at));
  console.log(`from ${from}`);
  console.log(`  time to create the target            ${seconds(endOf('bootstrap') - began.at)}`);
  console.log(`  time until ready for cutover         ${seconds(ready.at - began.at)}`);
  console.log(`  source CPU time                      ${seconds(cpuMs)}`);
  console.log(`  oldest snapshot on the source        ${seconds(held.snapshotMs)}`);
  console.log(`  peak WAL retained                    ${Math.round(held.keptBytes / 2 ** 20)} MiB`);
  console.log(`  commit rate relative to baseline     ${rate.toFixed(2)}`);
  console.log(`  cutover write gap                    ${pauses(gapsOf(state, 'forward', times))}`);
  console.log(`  rollback write gap                   ${pauses(gapsOf(state, 'back', times))}`);
  console.log(`  ${times.length} writes acknowledged, 0 lost`);
}

/** The most that the source holds for us, until `over`. */
const watchSource = (source: SampleCluster, over: AbortSignal, signal: AbortSignal) =>
  session(source.connection('pg-1'), signal, async (client) => {
    const most = { snapshotMs: 0, keptBytes: 0 };
    while (!over.aborted) {
      const { rows } = await client.query<typeof most>(
        `SELECT (SELECT coalesce(extract(epoch FROM max(now() - xact_start)) * 1000, 0)::float8 FROM pg_stat_activity
                  WHERE backend_xmin IS NOT NULL AND starts_with(application_name, 'rollgate')) AS "snapshotMs",
                (SELECT coalesce(max(pg_current_wal_lsn() - restart_lsn), 0)::float8 FROM pg_replication_slots) AS "keptBytes"`,
      );
      most.snapshotMs = Math.max(most.snapshotMs, rows[0]?.snapshotMs ?? 0);
      most.keptBytes = Math.max(most.keptBytes, rows[0]?.keptBytes ?? 0);
      await delay(500, undefined, { signal });
    }
    return most;
  });

/** Of the server and all processes that it has and has had, ms: https://man7.org/linux/man-pages/man5/proc_pid_stat.5.html */
async function cpuOf({ cluster }: SampleCluster): Promise<number> {
  const pid = parseInt(
    await readFile(join(layoutOf(nodeSpec(cluster, 'pg-1')).dataDir, 'postmaster.pid'), 'utf8'),
    10,
  );
  const children = (await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8')).trim().split(' ');
  let ticks = 0;
  for (const each of [pid, ...children]) {
    // One that has ended meanwhile counts with the server the next time.
    const stat = await readFile(`/proc/${each}/stat`, 'utf8').catch(() => '');
    for (const field of stat
      .slice(stat.lastIndexOf(')') + 2)
      .split(' ')
      .slice(11, 15))
      ticks += Number(field);
  }
  return ticks * 10;
}
