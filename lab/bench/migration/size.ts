import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { formatBytes } from '../../../core/format.js';
import { awaitedApproval, type RunState, valueOf } from '../../../core/index.js';
import { samplePgDump } from '../../postgres/binaries.js';
import { createSampleCluster } from '../../postgres/cluster.js';
import { createEmptyDestination } from '../../postgres/empty-destination.js';
import { openSampleCluster, type SampleCluster, startAgain, until } from '../../postgres/sample-cluster.js';
import { benchData, rowsOf } from './data.js';
import { acknowledgedAt, gapsOf, startRun } from './pauses.js';
import { withPgbench } from './pgbench.js';
import { type BenchStage, onBenchStage, populateSource, session } from './stage.js';

const single = { nodes: 1, synchronous: null, logical: true, artifacts: [] } as const;
const rowsPerGb = 6_000_000;
const probe = { writers: 2, interval: '10ms' };
const updatesPerSecond = 200;

/**
 * Upgrades databases of `ROLLGATE_BENCH_GB` (default: `1,10`) with each method in `ROLLGATE_BENCH_FROM` (default:
 * `rows,standby`), and compares the plan's estimate with the run. If `ROLLGATE_BENCH_KEEP` names a directory,
 * the source clusters are kept there, and the next benchmark reuses them.
 */
export async function benchSize(signal: AbortSignal): Promise<void> {
  const {
    ROLLGATE_BENCH_GB = '1,10',
    ROLLGATE_BENCH_FROM = 'rows,standby',
    ROLLGATE_BENCH_KEEP,
  } = process.env;
  for (const gb of ROLLGATE_BENCH_GB.split(',')) {
    const rows = Math.round(Number(gb) * rowsPerGb);
    const directory = ROLLGATE_BENCH_KEEP && join(ROLLGATE_BENCH_KEEP, `source-${rows}`);
    const isKept = directory !== undefined && existsSync(directory);
    const source = await (isKept
      ? openSampleCluster(directory)
      : createSampleCluster({
          ...single,
          name: 'source',
          version: '17.10',
          ...(directory && { directory }),
        }));
    try {
      if (isKept) await restart(source, signal);
      else await populateSource(source.connection('pg-1'), benchData(rows), signal);
      for (const from of ROLLGATE_BENCH_FROM.split(',')) {
        // Otherwise, the WAL of the preceding work would count toward the plan's WAL rate.
        await session(source.connection('pg-1'), signal, (client) => client.query('CHECKPOINT'));
        console.log(`${gb} GB, from ${from}`);
        // Each run gets a new worker, so that its peak memory is its own.
        await onBenchStage(signal, async (stage) => {
          const where = { name: from, directory: join(stage.work, from) };
          const destination = await (from === 'rows'
            ? createSampleCluster({ ...single, ...where, prefix: 'new', version: '18.4' })
            : createEmptyDestination(source, { ...where, nodes: 1 }));
          await measure(stage, { source, destination }, from, rows).finally(() => destination.destroy());
        });
      }
    } finally {
      await (directory === undefined ? source.destroy() : source.stop());
    }
  }
}

async function restart(source: SampleCluster, signal: AbortSignal): Promise<void> {
  await startAgain(source, 'pg-1');
  await until('the source accepts connections', () =>
    session(source.connection('pg-1'), signal, () => Promise.resolve(true)),
  );
}

async function measure(
  stage: BenchStage,
  { source, destination }: Readonly<Record<'source' | 'destination', SampleCluster>>,
  from: string,
  rows: number,
): Promise<void> {
  const { signal } = stage;
  const settings = { ...destination.cluster.settings, pgDump: await samplePgDump() };
  const pair = { cluster: source.cluster, destination: { ...destination.cluster, settings } };
  const script = `\\set id random(1, ${rowsOf('orders', rows)})
    UPDATE bench.orders SET amount = amount + 1 WHERE id = :id;`;
  const load = { script, rate: updatesPerSecond };
  const { result } = await withPgbench(source.connection('pg-1'), load, async () => {
    // The workload never updates the table that has no primary key.
    const run = await startRun(stage, pair, { copy: { from }, accept: ['full-identity-scans'], probe });
    let retainedBytes = 0;
    let shown = 0;
    const isReady = (state: RunState): boolean => awaitedApproval(state)?.step === 'cutover';
    // Frequent status queries would take CPU time from the upgrade.
    for (;;) {
      const state = await run.until('the run responds', () => true);
      for (const { at, text } of state.timeline.slice(shown)) stage.say(`${at} ${text}`);
      shown = state.timeline.length;
      if (isReady(state) || state.status.kind !== 'running') break;
      retainedBytes = Math.max(retainedBytes, await readBytes(source, 'pg-1', retainedWal, signal));
      await delay(1000, undefined, { signal });
    }
    return { run, ready: await run.untilWaiting(), retainedBytes };
  });
  const { run, ready, retainedBytes } = result;
  const targetBytes = await readBytes(destination, 'new-1', diskUsage, signal);
  const estimate = ready.plan?.estimate && valueOf(ready.plan.estimate);
  if (!estimate) throw new Error(`the plan has no estimate: ${String(ready.plan?.notes)}`);
  const print = (label: string, text: string): void => console.log(`  ${label.padEnd(22)}${text}`);
  const compare = (label: string, planned: number, actual: number, format = seconds): void =>
    print(label, `${format(actual)}, estimated ${format(planned)} (${(planned / actual).toFixed(2)})`);
  const stepOf = (id: string) => ready.steps.findLast((step) => step.id === id);
  const durationOf = (id: string): number =>
    Date.parse(stepOf(id)?.endedAt ?? '') - Date.parse(stepOf(id)?.startedAt ?? '');
  for (const { step, ms } of estimate.steps) {
    if (ms === undefined) print(step, `${seconds(durationOf(step))}, not estimated`);
    else compare(step, ms, durationOf(step));
  }
  const totalMs =
    Date.parse(awaitedApproval(ready)?.since ?? '') - Date.parse(stepOf('prepare')?.startedAt ?? '');
  compare('time until cutover', estimate.totalMs, totalMs);
  compare('peak retained WAL', estimate.retainedWalBytes, retainedBytes, formatBytes);
  compare('target disk space', estimate.targetBytes, targetBytes, formatBytes);
  for (const note of ready.plan?.notes ?? []) stage.say(note);
  await run.cutOver();
  await delay(1000, undefined, { signal });
  const history = await stage.workflows.getHandle(run.handle.workflowId).describe();
  const status = await readFile(`/proc/${stage.workerPid()}/status`, 'utf8');
  print('peak worker memory', formatBytes(1024 * Number(/VmHWM:\s*(\d+)/.exec(status)?.[1])));
  print('history', `${history.historyLength} events, ${formatBytes(history.historySize ?? NaN)}`);
  await run.cutBack();
  const state = await run.discard();
  if (state.writes?.lost !== 0)
    throw new Error(`writes were lost, or not counted: ${JSON.stringify(state.writes)}`);
  const times = await acknowledgedAt(stage.artifacts, run.handle.runId, probe.writers);

  print('cutover write gap', `${gapsOf(state, 'forward', times).map(Math.round).join()} ms`);
  print('rollback write gap', `${gapsOf(state, 'back', times).map(Math.round).join()} ms`);
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

const retainedWal = 'SELECT max(pg_current_wal_lsn() - restart_lsn) AS bytes FROM pg_replication_slots';
const diskUsage =
  'SELECT sum(pg_database_size(oid)) + (SELECT sum(size) FROM pg_ls_waldir()) AS bytes FROM pg_database';

const readBytes = (
  sample: SampleCluster,
  node: string,
  query: string,
  signal: AbortSignal,
): Promise<number> =>
  session(sample.connection(node), signal, async (client) =>
    Number((await client.query<{ bytes: string | null }>(query)).rows[0]?.bytes),
  );
