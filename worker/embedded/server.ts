import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { promisify } from 'node:util';
import { Client } from '@temporalio/client';
import proto from '@temporalio/proto';
import { searchAttributes } from '../../core/index.js';
import { trainAttribute } from '../../core/train/state.js';
import { pathExists, succeedsUnless } from '../../adapters/hosts/local/durable-file.js';
import { connectLoopback } from '../../adapters/temporal/connection.js';
import { waitUntil } from '../../adapters/util/poll.js';
import { isAlive, log, startError, startTimeoutMs, stopChild } from './child.js';
import { processToken } from './lock.js';
import { databaseFile, type State, writeState } from './state.js';
import { supportedServerVersion } from './temporal-binary.js';

/* Runs the Temporal CLI's development server on loopback, with a SQLite database in the state directory. */

export interface Server {
  readonly process: ChildProcess;
  readonly address: string;
  readonly ui: string;
  readonly client: Client;
  stop(): Promise<void>;
}

const ip = '127.0.0.1';

/** `rollgate rollback` and `rollgate report` read finished runs, which the server deletes after a day by default. */
const retentionSeconds = 90 * 24 * 3600;

/** Runs its arguments, and kills their process group when the supervisor's end of standard input closes. */
const untilSupervisorExits = 'exec 3<&0; (read -r _ <&3; kill -KILL 0) & exec "$@"';

const settings = [
  // Flush every commit, so that a recorded step survives a power failure.
  '--sqlite-pragma=journal_mode=WAL',
  '--sqlite-pragma=synchronous=FULL',
  // The default of 20 polls per second would delay every task by about 45 ms.
  '--dynamic-config-value=history.transferProcessorMaxPollRPS=1000',
  '--dynamic-config-value=frontend.enableServerVersionCheck=false',
  '--log-level=error',
  ...[...Object.values(searchAttributes), trainAttribute].map((name) => `--search-attribute=${name}=Keyword`),
];

/** Starts the server, and stores its ports and identity in `state`. */
export async function startServer(binary: string, directory: string, state: State): Promise<Server> {
  await killOrphan(state);
  const database = databaseFile(directory);
  // The server creates its schema only in a new file, so it cannot recover from an interrupted first start.
  if (state.isCreatingDatabase)
    for (const suffix of ['', '-wal', '-shm']) await rm(database + suffix, { force: true });
  state.isCreatingDatabase = !(await pathExists(database));
  state.port = await freePort(state.port, 11_000);
  state.uiPort = await freePort(state.uiPort, 13_000);
  await writeState(directory, state);

  const address = `${ip}:${state.port}`;
  const { stdout: help } = await promisify(execFile)(binary, ['server', 'start-dev', '--help']);
  const optional = ['--ui-disable-news-fetch'].filter((flag) => help.includes(flag));
  const location = [
    `--ip=${ip}`,
    `--port=${state.port}`,
    `--ui-port=${state.uiPort}`,
    '--db-filename=temporal.db',
  ];
  const command = [binary, 'server', 'start-dev', ...location, ...settings, ...optional];
  const child = spawn('/bin/sh', ['-c', untilSupervisorExits, 'sh', ...command], {
    cwd: directory,
    detached: true,
    stdio: ['pipe', 'pipe', 'inherit'],
  }).on('error', (error) => log(error.message));
  let output = '';
  child.stdout.on('data', (chunk: Buffer) => (output += chunk.toString()));
  const { connection } = connectLoopback(address);
  const stop = async (): Promise<void> => {
    await connection.close();
    await stopChild(child, 2000);
  };
  try {
    const { pid } = child;
    state.server = pid === undefined ? undefined : { pid, token: (await processToken(pid)) ?? '' };
    await writeState(directory, state);
    // The server prints its port after binding it. Before that, a connection could reach another process.
    const isBound = (): boolean => output.includes(`:${String(state.port)}`);
    await waitUntil(() => isBound() || !isAlive(child), { pollMs: 20, timeoutMs: startTimeoutMs });
    if (!isBound() || !isAlive(child)) throw startError('Temporal server', directory);
    const retention = proto.google.protobuf.Duration.fromObject({ seconds: retentionSeconds });
    const config = { workflowExecutionRetentionTtl: retention };
    await connection.workflowService.updateNamespace({ namespace: 'default', config });
    if (state.isCreatingDatabase || state.databaseVersion === undefined)
      state.databaseVersion = await supportedServerVersion(binary);
    state.isCreatingDatabase = false;
    await writeState(directory, state);
  } catch (error) {
    await stop();
    throw error;
  }
  return {
    process: child,
    address,
    ui: `http://${ip}:${state.uiPort}`,
    client: new Client({ connection }),
    stop,
  };
}

/** A server outlives its supervisor if the shell that watches it was killed too. Two must not share the database. */
async function killOrphan({ server }: State): Promise<void> {
  if (!server) return;
  const isGone = async (): Promise<boolean> => (await processToken(server.pid)) !== server.token;
  if (await waitUntil(isGone, { pollMs: 20, timeoutMs: 1000 })) return;
  process.kill(server.pid, 'SIGKILL');
  await waitUntil(isGone, { pollMs: 20 });
}

/** Prefers the previous port, so that links to the UI stay valid. New ports are below the ephemeral range. */
async function freePort(previous: number | undefined, first: number): Promise<number> {
  const port = previous ?? first + randomInt(2000);
  const listener = createServer((socket) => socket.destroy());
  if (!(await succeedsUnless('EADDRINUSE', once(listener.listen(port, ip), 'listening'))))
    return freePort(undefined, first);
  await once(listener.close(), 'close');
  return port;
}
