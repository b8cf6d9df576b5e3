import { spawn } from 'node:child_process';
import { constants, rmSync } from 'node:fs';
import { mkdir, open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Connection } from '@temporalio/client';
import { messageOf } from '../core/index.js';
import { errorCode } from '../adapters/util/errors.js';
import { cacheDirectory } from './find-binary.js';
import { freePort } from './free-port.js';
import { findTemporal } from '../worker/embedded/temporal-binary.js';

/**
 * A development server has one history shard, which polls its task queue at most 20 times per second. After a
 * short burst, every activity and workflow task would wait 45 ms. This setting reduces the wait to 2 ms.
 */
const unthrottled = { 'history.transferProcessorMaxPollRPS': '1000' };

interface TemporalOptions {
  /** Also serves the Temporal UI. Defaults to false. */
  readonly ui?: boolean;
  /** Receives progress messages during a download. */
  readonly onProgress?: (line: string) => void;
  /** A SQLite file that preserves state across restarts. By default, state is kept in memory. */
  readonly dbFile?: string;
  /** Defaults to a free port. */
  readonly port?: number;
  readonly uiPort?: number;
  /** The port on which the server publishes its Prometheus metrics. */
  readonly metricsPort?: number;
  /** The namespaces to create in addition to `default`. */
  readonly namespaces?: readonly string[];
  /** The server's dynamic configuration, with JSON-encoded values. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Keeps the server's default limit on polling its task queue. Defaults to false. */
  readonly untuned?: boolean;
  /** Keeps the server running after this process exits, unless `stop()` is called. Defaults to false. */
  readonly outlive?: boolean;
}

export interface TemporalServer {
  /** `host:port` of its gRPC service. */
  readonly address: string;
  readonly namespace: string;
  readonly uiUrl?: string;
  /** The process ID, or `undefined` for an external server. */
  readonly pid?: number;
  /** The path of the binary, or `undefined` for an external server. */
  readonly binary?: string;
  /** Stops the server, unless it is external. */
  stop(): Promise<void>;
}

/**
 * Uses the external server that `TEMPORAL_ADDRESS` and `TEMPORAL_NAMESPACE` specify, or starts a development
 * server on 127.0.0.1. Returns when the server responds.
 *
 * To test a server crash, kill `pid` and start again with the same `port` and `dbFile`.
 * @throws Error if the Temporal CLI is unavailable or the server does not respond
 */
export async function startTemporal(options: TemporalOptions = {}): Promise<TemporalServer> {
  const external = process.env['TEMPORAL_ADDRESS'];
  if (external !== undefined && external !== '') {
    const server = { address: external, namespace: process.env['TEMPORAL_NAMESPACE'] ?? 'default' };
    await waitUntilServing(server, 20_000, () => undefined);
    return { ...server, stop: () => Promise.resolve() };
  }

  const binary = await findTemporal(options.onProgress ?? (() => undefined));
  const port = options.port ?? (await freePort());
  const uiPort = options.ui === true ? (options.uiPort ?? (await freePort())) : undefined;
  const server = { address: `127.0.0.1:${port}`, namespace: 'default' };
  await mkdir(cacheDirectory(), { recursive: true });
  const log = join(cacheDirectory(), `temporal-${port}.log`);
  const started = await runServer(
    binary,
    [
      'server',
      'start-dev',
      '--ip',
      // Pods of the Kubernetes test cluster must reach the server. That network is private.
      process.env['LAB_NODE_ADDRESS'] === undefined ? '127.0.0.1' : '0.0.0.0',
      '--port',
      String(port),
      '--log-level',
      'error',
      ...(uiPort === undefined ? ['--headless'] : ['--ui-port', String(uiPort)]),
      ...(options.metricsPort === undefined ? [] : ['--metrics-port', String(options.metricsPort)]),
      ...(options.namespaces ?? []).flatMap((name) => ['--namespace', name]),
      ...(options.dbFile === undefined ? [] : ['--db-filename', options.dbFile]),
      ...Object.entries({ ...(!options.untuned && unthrottled), ...options.settings }).flatMap(
        ([name, value]) => ['--dynamic-config-value', `${name}=${value}`],
      ),
    ],
    { log, outlive: options.outlive ?? false },
  );
  try {
    await waitUntilServing(server, 60_000, () => {
      const end = started.end();
      return end === undefined ? undefined : `${binary} ended while it was started: ${end}`;
    });
  } catch (error) {
    const tail = await readLogTail(log);
    await started.stop();
    throw new Error(`the Temporal server did not start (${messageOf(error)}); the end of its log:\n${tail}`, {
      cause: error,
    });
  }
  return {
    ...server,
    ...(uiPort !== undefined && { uiUrl: `http://127.0.0.1:${uiPort}` }),
    pid: started.pid,
    binary,
    stop: () => started.stop(),
  };
}

/**
 * Waits until the server serves the namespace.
 * @param exitMessage returns an error message if the server has exited, which ends the wait
 * @throws Error after `timeoutMs`
 */
async function waitUntilServing(
  server: { address: string; namespace: string },
  timeoutMs: number,
  exitMessage: () => string | undefined,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    try {
      const connection = await Connection.connect({ address: server.address, connectTimeout: 2000 });
      try {
        await connection.withDeadline(Date.now() + 5000, () =>
          connection.workflowService.describeNamespace({ namespace: server.namespace }),
        );
        return;
      } finally {
        await connection.close();
      }
    } catch (error) {
      const end = exitMessage();
      if (end !== undefined) throw new Error(end, { cause: error });
      if (performance.now() >= deadline) {
        throw new Error(
          `Temporal at ${server.address} does not serve namespace ${server.namespace} after ${timeoutMs} ms: ${messageOf(error)}`,
          { cause: error },
        );
      }
    }
    await sleep(100);
  }
}

interface ServerProcess {
  readonly pid: number;
  /** Returns the exit reason, or `undefined` while the process is running. */
  end(): string | undefined;
  /** Removes the log, sends SIGTERM (SIGKILL after 10 seconds) and waits for the process to exit. */
  stop(): Promise<void>;
}

/**
 * Run a server with its output in a file.
 * @param outlive keep running when this process ends or its terminal is interrupted
 */
async function runServer(
  binary: string,
  args: readonly string[],
  options: { log: string; outlive: boolean },
): Promise<ServerProcess> {
  const flags = constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC | constants.O_NOFOLLOW;
  const log = await open(options.log, flags, 0o600);
  const child = spawn(binary, [...args], { stdio: ['ignore', log.fd, log.fd], detached: options.outlive });
  let ended: string | undefined;
  const exited = new Promise<void>((resolve) => {
    const onEnd = (how: string) => {
      ended = how;
      resolve();
    };
    child.once('error', (error) => onEnd(error.message));
    child.once('exit', (code, signal) => onEnd(signal ?? `exit code ${String(code)}`));
  });
  child.unref();
  await log.close();
  const { pid } = child;
  if (pid === undefined) {
    await exited;
    throw new Error(`${binary} could not be executed: ${String(ended)}`);
  }

  const signal = (name: 'SIGTERM' | 'SIGKILL') => {
    try {
      process.kill(pid, name);
    } catch (error) {
      if (errorCode(error) !== 'ESRCH') throw error;
    }
  };
  const atExit = () => {
    if (ended === undefined) signal('SIGTERM');
    rmSync(options.log, { force: true });
  };
  if (!options.outlive) process.once('exit', atExit);
  void exited.then(() => process.off('exit', atExit));

  return {
    pid,
    end: () => ended,
    async stop() {
      rmSync(options.log, { force: true });
      if (ended !== undefined) return;
      signal('SIGTERM');
      const killTimer = setTimeout(() => signal('SIGKILL'), 10_000);
      await exited;
      clearTimeout(killTimer);
    },
  };
}

/** Returns the last lines of the server log, for error messages. */
async function readLogTail(path: string): Promise<string> {
  return (await readFile(path, 'utf8')).trimEnd().split('\n').slice(-10).join('\n');
}
