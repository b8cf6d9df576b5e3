import { runWorkerProcess, type WorkerOptions } from './run.js';

export { testAdapter, type CheckResult as Tried } from './conformance/index.js';
export {
  type Discovered,
  type DiscoveredUpgrade,
  discoverCluster,
  discoverUpgrade,
} from '../adapters/discovery/index.js';
export { createLogger, type WorkerOptions, workflowBundle } from './run.js';

/**
 * Starts a worker that executes runs and release trains. The promise resolves after `options.signal` is aborted and the
 * worker has shut down. Connection settings are read from the standard `TEMPORAL_*` environment variables.
 *
 * Run at least two workers in production, so that another worker can take over after a crash.
 *
 * @example
 * ```ts
 * import { runWorker } from 'rollgate/worker';
 *
 * const shutdown = new AbortController();
 * process.once('SIGTERM', () => shutdown.abort());
 * await runWorker({ artifacts: '/var/lib/rollgate', signal: shutdown.signal });
 * ```
 *
 * @throws A `RollgateError` with code `PLUGIN_REFUSED` if a plugin or codec is invalid, `TEMPORAL_UNREACHABLE` if the
 *   connection fails, or `USAGE` if the connection settings or the metrics address are invalid. An invalid inventory
 *   causes `SPEC_INVALID` or `SPEC_UNREADABLE`.
 */
export async function runWorker(options: WorkerOptions = {}): Promise<void> {
  await runWorkerProcess(options);
}
