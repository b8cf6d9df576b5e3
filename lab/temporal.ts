import { spawn } from 'node:child_process';
import { constants, rmSync } from 'node:fs';
import { mkdir, open, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Connection } from '@temporalio/client';
import { messageOf } from '../core/index.js';
import { errorCode } from '../util/errors.js';
import { cacheDirectory } from './found-program.js';
import { freePort } from './free-port.js';
import { findTemporal } from './temporal-binary.js';

/**
 * A development server has one history shard, which reads its queue of tasks at most 20 times a second: after a
 * short burst every activity and every workflow task would wait 45 ms. With this one each starts within 2 ms.
 */
const unthrottled = { 'history.transferProcessorMaxPollRPS': '1000' };

interface TemporalOptions {
  /** Serve the Temporal UI as well; default no. */
  readonly ui?: boolean;
  /** Is told what happens where it takes long: one line each. */
  readonly onProgress?: (line: string) => void;
  /** Keep everything in this SQLite file, so that a new start with the same file goes on; default in memory. */
  readonly dbFile?: string;
  /** Default: a free one. */
  readonly port?: number;
  readonly uiPort?: number;
  /** Dynamic configuration of the server: name → value, as JSON. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Go on when this process ends; default no. `stop()` ends it in both cases. */
  readonly outlive?: boolean;
}

export interface TemporalServer {
  /** `host:port` of its gRPC service. */
  readonly address: string;
  readonly namespace: string;
  readonly uiUrl?: string;
  /** `undefined` when it was not started by us. */
  readonly pid?: number;
  /** The program that was started; `undefined` when nothing was. */
  readonly binary?: string;
  /** End the server if we have started it. */
  stop(): Promise<void>;
}

/**
 * A Temporal server for a laptop: the one that `TEMPORAL_ADDRESS` (and `TEMPORAL_NAMESPACE`) names, otherwise a
 * development server of our own on 127.0.0.1. Returns when it answers.
 *
 * To try its crash: end `pid` by SIGKILL, then start it again with the same `port` and `dbFile`.
 *
 * @throws Error when there is no server and no way to get one, naming what was tried; or when it does not answer
 */
export async function startTemporal(options: TemporalOptions = {}): Promise<TemporalServer> {
  const given = process.env['TEMPORAL_ADDRESS'];
  if (given !== undefined && given !== '') {
    const server = { address: given, namespace: process.env['TEMPORAL_NAMESPACE'] ?? 'default' };
    await untilAnswering(server, 20_000, () => undefined);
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
      '127.0.0.1',
      '--port',
      String(port),
      '--log-level',
      'error',
      ...(uiPort === undefined ? ['--headless'] : ['--ui-port', String(uiPort)]),
      ...(options.dbFile === undefined ? [] : ['--db-filename', options.dbFile]),
      ...Object.entries({ ...unthrottled, ...options.settings }).flatMap(([name, value]) => [
        '--dynamic-config-value',
        `${name}=${value}`,
      ]),
    ],
    { log, outlive: options.outlive ?? false },
  );
  try {
    await untilAnswering(server, 60_000, () => {
      const end = started.end();
      return end === undefined ? undefined : `${binary} ended while it was started: ${end}`;
    });
  } catch (error) {
    const said = await logEnd(log);
    await started.stop();
    throw new Error(`the Temporal server did not start (${messageOf(error)}); the end of its log:\n${said}`, {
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
 * Wait until a Temporal server serves the namespace.
 * @param gone what to say once waiting is useless, because the server has ended
 * @throws Error after `timeoutMs`
 */
async function untilAnswering(
  server: { address: string; namespace: string },
  timeoutMs: number,
  gone: () => string | undefined,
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
      const end = gone();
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
  /** How it ended, with the end of its log; `undefined` while it runs. */
  end(): string | undefined;
  /** Ask it to end, and after 10 s make it; its log is removed. Resolves when it is gone. */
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
  const gone = new Promise<void>((resolve) => {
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
    await gone;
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
  void gone.then(() => process.off('exit', atExit));

  return {
    pid,
    end: () => ended,
    async stop() {
      rmSync(options.log, { force: true });
      if (ended !== undefined) return;
      signal('SIGTERM');
      const late = setTimeout(() => signal('SIGKILL'), 10_000);
      await gone;
      clearTimeout(late);
    },
  };
}

/** The last lines of a server's log, for its errors. */
async function logEnd(path: string): Promise<string> {
  return (await readFile(path, 'utf8')).trimEnd().split('\n').slice(-10).join('\n');
}
