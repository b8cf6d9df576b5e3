import { fileURLToPath } from 'node:url';
import { Client, type Connection } from '@temporalio/client';
import type { WorkerInterceptors } from '@temporalio/worker';
import { DefaultLogger, NativeConnection, Runtime, Worker } from '@temporalio/worker';
import { type Logger, pino } from 'pino';
import { createActivities } from '../activities/index.js';
import { createStandBy } from '../activities/switchover/stand-by.js';
import { createTrainActivities } from '../activities/train.js';
import { defaultTaskQueue, messageOf, RollgateError, searchAttributes } from '../core/index.js';
import { trainAttribute } from '../core/train/state.js';
import {
  addingSearchAttributes,
  connectTemporal,
  missingSearchAttributes,
  namespaceId,
  nativeConnectOptions,
  registerSearchAttributes,
} from './connection.js';
import { loadCodec } from './codec.js';
import { countOpen } from './metrics.js';
import { loadPlugins } from './plugins.js';
import { lookAhead, standByQueue, standBysOf } from './stand-by.js';
import { createTrainPorts } from './train/ports.js';
import { workerIdentity } from './version.js';
import { wire } from './wiring.js';
import { createWorkflowLookup } from './workflow-lookup.js';

export { testAdapter, type Tried } from './adapter-test/index.js';
export { type Discovered, type DiscoveredUpgrade, discoverCluster, discoverUpgrade } from './discover.js';

export interface WorkerOptions {
  /** Default `rollgate`. */
  readonly taskQueue?: string;
  /** Where runs leave their summaries and the probe its journals; default `artifacts`. */
  readonly artifacts?: string;
  /**
   * Modules with systems, hosts and routers from outside: paths, relative to the current directory, or `file:` URLs. Every
   * worker of a task queue needs the same.
   */
  readonly plugins?: readonly string[];
  /**
   * Module with the codec that encodes whatever Temporal stores of a run: a path or a `file:` URL. Workers and clients
   * need the same.
   */
  readonly codec?: string;
  /** Ends the worker: it finishes the effects in progress, then returns. */
  readonly signal?: AbortSignal;
  /** `ip:port` at which `/metrics` is served for Prometheus; default: nowhere. The first worker of a process decides it. */
  readonly metrics?: string;
  readonly logger?: Logger;
  readonly interceptors?: WorkerInterceptors;
  /** How many workflows stay in memory; 0 replays each on every task. Default: the SDK's. */
  readonly maxCachedWorkflows?: number;
}

/** How long effects in progress may take to end when the worker is told to stop. */
const shutdownGrace = '20s';

/**
 * A dead worker's runs wait this long before another takes them over. With the SDK's 10 s a switchover that loses
 * its worker would keep clients waiting for that long.
 */
const stickyTimeout = '1s';

/**
 * Activities wait far more than they compute, and a run has three at a time. With the SDK's 100 the watches of a wide wave of a train would
 * take every place, and a promotion would wait for one.
 */
const activitiesAtOnce = 1000;

/**
 * Serve runs until told to stop. Several may run at once; two or more are the production set-up, since a run
 * whose worker dies then goes on at once.
 *
 * @throws PLUGIN_REFUSED
 */
export async function runWorker(options: WorkerOptions = {}): Promise<void> {
  const plugins = await loadPlugins(options.plugins ?? []);
  const payloadCodecs = options.codec === undefined ? undefined : await loadCodec(options.codec);
  const logger = options.logger ?? createLogger();
  installRuntime(logger, options.metrics);
  const taskQueue = options.taskQueue ?? defaultTaskQueue;
  const { connection, namespace } = await connectTemporal();
  let native: NativeConnection | undefined;
  try {
    const missing = await lackingAttributes(connection, namespace, logger);
    const temporal = await namespaceId(connection, namespace);
    const deps = {
      ...wire({ artifacts: options.artifacts ?? 'artifacts', plugins, temporal }),
      workflows: createWorkflowLookup(connection, namespace),
      standBys: () => standBysOf(connection, namespace, taskQueue),
    };
    const dataConverter = payloadCodecs && {
      payloadCodecs,
      failureConverterPath: built('./encoded-failures.cjs'),
    };
    const client = new Client({ connection, namespace, dataConverter });
    const train = createTrainPorts({ client, connection, taskQueue, missing, secrets: deps.secrets });
    native = await NativeConnection.connect(nativeConnectOptions());
    const common = {
      connection: native,
      namespace,
      identity: workerIdentity(),
      dataConverter,
      interceptors: options.interceptors,
      maxConcurrentActivityTaskExecutions: activitiesAtOnce,
      shutdownGraceTime: shutdownGrace,
      maxHeartbeatThrottleInterval: '500ms',
      defaultHeartbeatThrottleInterval: '500ms',
    } as const;
    const worker = await Worker.create({
      ...common,
      taskQueue,
      workflowBundle: { codePath: dataConverter ? built('../workflow-bundle-encoded.cjs') : workflowBundle },
      activities: { ...createActivities(deps), ...createTrainActivities(deps, train) },
      stickyQueueScheduleToStartTimeout: stickyTimeout,
      maxCachedWorkflows: options.maxCachedWorkflows,
    });
    const standingBy = await Worker.create({
      ...common,
      taskQueue: standByQueue(taskQueue, common.identity),
      activities: createStandBy(deps, lookAhead(connection, namespace)),
    });
    logger.info({ taskQueue, namespace }, 'worker started');
    const over = new AbortController();
    const counting =
      options.metrics !== undefined &&
      countOpen(client, taskQueue, Runtime.instance().metricMeter, logger, over.signal);
    const until = Promise.race([ended(options.signal), ended(over.signal)]);
    const running = [worker, standingBy].map((one) => one.runUntil(until));
    try {
      await Promise.all(running);
    } finally {
      // One that fails takes the other with it: the connection cannot be closed before.
      over.abort();
      await Promise.allSettled(running);
      await counting;
    }
    logger.info({ taskQueue }, 'worker stopped');
  } finally {
    await native?.close();
    await connection.close();
  }
}

/** Register the search attributes. @returns those that the namespace lacks still */
async function lackingAttributes(
  connection: Connection,
  namespace: string,
  logger: Logger,
): Promise<string[]> {
  const lacking: string[] = [];
  // Apart: a namespace may have room for those of every run, and none for that of trains.
  for (const names of [Object.values(searchAttributes), [trainAttribute]]) {
    try {
      await registerSearchAttributes(connection, namespace, names);
    } catch (error) {
      const missing = await missingSearchAttributes(connection, namespace, names);
      const fields = { missing, reason: messageOf(error), add: addingSearchAttributes(namespace, missing) };
      if (missing.includes(trainAttribute))
        logger.info(fields, 'Temporal cannot search for the runs of a train');
      else
        logger.warn(
          fields,
          'the namespace lacks search attributes, which this worker may not add: runs go without, and Temporal cannot search for them',
        );
      lacking.push(...missing);
    }
  }
  return lacking;
}

const built = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/** Built beside this file by the project's build. */
export const workflowBundle = built('../workflow-bundle.js');

export const createLogger = (): Logger =>
  pino(
    { name: 'rollgate', serializers: { error: pino.stdSerializers.err } },
    pino.destination({ dest: 2, sync: true }),
  );

let runtimeInstalled = false;

/** The SDK's own log lines become ours: one JSON stream on stderr. */
function installRuntime(logger: Logger, bindAddress: string | undefined): void {
  if (runtimeInstalled) return;
  const metrics = bindAddress === undefined ? undefined : { prometheus: { bindAddress } };
  try {
    Runtime.install({
      logger: new DefaultLogger('WARN', ({ level, message, meta }) => {
        // The stand-by queue has activities only, on purpose.
        if (message.startsWith('No workflows registered')) return;
        logger[level === 'ERROR' ? 'error' : 'warn']({ ...meta }, message);
      }),
      // Its native part would write to stdout.
      telemetryOptions: { logging: { forward: {} }, metrics },
      shutdownSignals: [],
    });
  } catch (error) {
    if (bindAddress === undefined) throw error;
    throw new RollgateError(
      'USAGE',
      `metrics cannot be served at ${bindAddress}: ${messageOf(error)}`,
      'Name an IP address of this machine and a free port, such as 0.0.0.0:9464.',
      { cause: error },
    );
  }
  runtimeInstalled = true;
}

function ended(signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    if (signal?.aborted) resolve();
    signal?.addEventListener('abort', () => resolve(), { once: true });
  });
}
