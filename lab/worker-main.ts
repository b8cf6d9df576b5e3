import { runWorker } from '../worker/index.js';
import { recordTrace } from './bench/trace/record.js';
import { faultInterceptors } from './faults.js';

/**
 * The worker process of the demos, tests and benchmarks. It runs the production worker, with tracing if
 * `ROLLGATE_TRACE` is set, or with fault injection if `ROLLGATE_FAULTS` is set.
 */
const {
  ROLLGATE_FAULTS: faults = '',
  ROLLGATE_TASK_QUEUE: taskQueue,
  ROLLGATE_ARTIFACTS: artifacts,
  ROLLGATE_PLUGINS: plugin,
  ROLLGATE_CODEC: codec,
  ROLLGATE_CLUSTERS: clusters,
  ROLLGATE_TRACE: trace,
} = process.env;
const cached = process.env.ROLLGATE_MAX_CACHED_WORKFLOWS;
const stop = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => stop.abort());

await runWorker({
  taskQueue,
  artifacts,
  plugins: plugin === undefined ? [] : [plugin],
  codec,
  clusters,
  signal: stop.signal,
  interceptors:
    trace !== undefined ? await recordTrace(trace) : faults === '' ? undefined : faultInterceptors(faults),
  maxCachedWorkflows: cached === undefined ? undefined : Number(cached),
});
