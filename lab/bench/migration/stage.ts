import { chmodSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { WorkflowClient } from '@temporalio/client';
import proto from '@temporalio/proto';
import { Client, type ClientConfig } from 'pg';
import { createRollgateClient, type RollgateClient } from '../../../client/index.js';
import type { ClusterSpec } from '../../../core/index.js';
import { connectTemporal } from '../../../adapters/temporal/connection.js';
import { waitUntil } from '../../../adapters/util/poll.js';
import { wireDependencies } from '../../../worker/wiring.js';
import { samplePgDump } from '../../postgres/binaries.js';
import { sampleContext } from '../../postgres/sample-cluster.js';
import { createSamplePair, type SamplePair, type SamplePairOptions } from '../../postgres/sample-pair.js';
import { startTemporal } from '../../temporal.js';
import { superviseWorker, type WorkerProcess } from '../../worker-process.js';
import type { Fill } from './data.js';

/* The shared environment of the major upgrade benchmarks: Temporal, workers and clusters. */

/** A populated source cluster and an empty target cluster. */
export interface BenchPair {
  readonly cluster: ClusterSpec;
  readonly destination: ClusterSpec;
  readonly sides: PairConnections;
  readonly sample: SamplePair;
  /** The total table size, excluding indexes. */
  readonly bytes: number;
}

/** Connection settings for the source and target clusters. */
export interface PairConnections {
  readonly source: ClientConfig;
  readonly destination: ClientConfig;
}

export interface BenchStage {
  readonly client: RollgateClient;
  readonly workflows: WorkflowClient;
  /** The temporary directory of the benchmark, which is removed at the end. */
  readonly work: string;
  readonly artifacts: string;
  readonly signal: AbortSignal;
  workerPid(): number | undefined;
  /** Prints a progress line to standard error. */
  say(line: string): void;
  /** Creates a cluster pair, populates the source with `fill`, runs `body` and destroys the pair. */
  withPair<T>(
    name: string,
    fill: Fill,
    body: (pair: BenchPair) => Promise<T>,
    options?: SamplePairOptions,
  ): Promise<T>;
  /** Registers a run so that its probe (the test writers) is stopped even if the run does not finish. */
  trackRun(runId: string): void;
  /** Waits until every worker, including a restarted one, polls for activities. */
  awaitWorkers(): Promise<void>;
}

/**
 * Runs `body` with a Temporal server and workers, and stops them afterward.
 * @param options.injectsFaults makes the workers read a fault plan from {@link BenchStage.work}; see `faults.ts`
 */
export async function onBenchStage<T>(
  signal: AbortSignal,
  body: (stage: BenchStage) => Promise<T>,
  { workerCount = 1, injectsFaults = false, restartAfterMs = 0 } = {},
): Promise<T> {
  const work = mkdtempSync(join(tmpdir(), 'rollgate-bench-'));
  chmodSync(work, 0o755);
  const artifacts = join(work, 'artifacts');
  const cleanUp: (() => Promise<void>)[] = [];
  const say = (line: string): void => console.error(line);
  try {
    const previousAddress = process.env.TEMPORAL_ADDRESS ?? '';
    // Detach the server so that Ctrl-C does not stop it before cleanup has finished.
    const temporal = await startTemporal({ untuned: true, onProgress: say, outlive: true });
    cleanUp.push(() => {
      // Otherwise, the next stage would take the stopped server for an external one.
      process.env.TEMPORAL_ADDRESS = previousAddress;
      return temporal.stop();
    });
    process.env.TEMPORAL_ADDRESS = temporal.address;
    const { connection, namespace } = await connectTemporal();
    cleanUp.push(() => connection.close());
    const taskQueue = 'rollgate-bench';
    const workers = Array.from({ length: workerCount }, () =>
      superviseWorker({
        log: join(work, 'worker.log'),
        restartAfterMs,
        env: {
          ROLLGATE_TASK_QUEUE: taskQueue,
          ROLLGATE_ARTIFACTS: artifacts,
          ...(injectsFaults && { ROLLGATE_FAULTS: work }),
        },
        onDeath: (how) => signal.aborted || say(`the worker died: ${how}`),
      }),
    );
    for (const worker of workers) cleanUp.push(() => worker.stop());
    const isPolling = async ({ pids, isRunning }: WorkerProcess): Promise<boolean> => {
      const { pollers } = await connection.workflowService.describeTaskQueue({
        namespace,
        taskQueue: { name: taskQueue },
        taskQueueType: proto.temporal.api.enums.v1.TaskQueueType.TASK_QUEUE_TYPE_ACTIVITY,
      });
      // Temporal still lists a killed worker whose restart is pending.
      const pid = pids.at(-1);
      return isRunning() && pollers.some(({ identity }) => identity?.startsWith(`${pid}@`));
    };
    const { probe } = wireDependencies({ artifacts, temporal: namespace });
    return await body({
      work,
      artifacts,
      signal,
      say,
      workerPid: () => workers[0]?.pids.at(-1),
      client: createRollgateClient({ connection, namespace, taskQueue }),
      workflows: new WorkflowClient({ connection, namespace }),
      withPair: (name, fill, use, options) =>
        withPair({ ...options, name, fill, directory: join(work, name), signal }, use),
      trackRun: (runId) => void cleanUp.push(() => probe.stop(runId, sampleContext)),
      async awaitWorkers() {
        for (const worker of workers) await waitUntil(() => isPolling(worker), { pollMs: 100 }, { signal });
      },
    });
  } finally {
    for (const step of cleanUp.reverse()) await step();
    rmSync(work, { recursive: true, force: true });
  }
}

async function withPair<T>(
  {
    fill,
    directory,
    signal,
    ...options
  }: SamplePairOptions & { fill: Fill; directory: string; signal: AbortSignal },
  use: (pair: BenchPair) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const pair = await createSamplePair({ ...options, directory });
  try {
    const pgDump = await samplePgDump();
    const withPgDump = (cluster: ClusterSpec): ClusterSpec => ({
      ...cluster,
      settings: { ...cluster.settings, pgDump },
    });
    const sides = {
      source: pair.source.connection(pair.source.cluster.nodes[0]?.id ?? ''),
      destination: pair.destination.connection(pair.destination.cluster.nodes[0]?.id ?? ''),
    };
    const bytes = await populateSource(sides.source, fill, signal);
    return await use({
      cluster: withPgDump(pair.source.cluster),
      destination: withPgDump(pair.destination.cluster),
      sides,
      sample: pair,
      bytes,
    });
  } finally {
    await pair.destroy();
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Populates the source cluster and returns the total table size in bytes. */
export async function populateSource(source: ClientConfig, fill: Fill, signal: AbortSignal): Promise<number> {
  const run = (sql: string) => session(source, signal, (client) => client.query(sql));
  for (const step of fill) await Promise.all([step].flat().map(run));
  // Set hint bits and gather statistics, as a long-lived table would have them.
  await run('VACUUM (ANALYZE)');
  return session(source, signal, async (client) => {
    const { rows: sizes } = await client.query<{ bytes: string }>(
      "SELECT sum(pg_table_size(oid)) AS bytes FROM pg_class WHERE relkind = 'r' AND oid >= 16384",
    );
    return Number(sizes[0]?.bytes);
  });
}

/** Runs `body` on a new connection. Aborting `signal` closes the connection and fails pending queries. */
export async function session<T>(
  config: ClientConfig,
  signal: AbortSignal,
  body: (client: Client) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const client = new Client({ ...config, application_name: 'bench' });
  // Logging is enough, because the query in progress also fails.
  client.on('error', (error) => {
    if (!signal.aborted) console.error(`benchmark connection error: ${error.message}`);
  });
  await client.connect();
  const end = (): void => void client.end();
  signal.addEventListener('abort', end);
  try {
    return await body(client);
  } finally {
    signal.removeEventListener('abort', end);
    await client.end();
  }
}
