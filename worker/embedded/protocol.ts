import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, symlink } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { messageOf, RollgateError } from '../../core/index.js';
import { ignoring } from '../../adapters/hosts/local/durable-file.js';
import { type Environment, logFile, requireOwnDirectory, type WorkerSetup } from './state.js';

/*
 * Commands talk to the supervisor through a Unix socket in the private state directory. Each connection has one
 * request and one reply, each a line of JSON. The service is not idle while a connection is open.
 *
 * After a package upgrade, a newer command can meet an older supervisor, so add only optional fields.
 */

export const socketName = 'supervisor.sock';

/** The command that uses the service. */
export interface Caller {
  readonly setup: WorkerSetup;
  readonly env: Environment;
  /** The caller's installation of rollgate, from which new workers start. */
  readonly installation: { readonly node: string; readonly entry: string; readonly version: string };
}

/** A workflow that the caller is about to start or update. */
export interface Needs {
  readonly workflowId: string;
  readonly variables: readonly string[];
  readonly runsCommands: boolean;
}

export type Request =
  | { readonly kind: 'attach'; readonly caller: Caller; readonly needs?: Needs }
  | { readonly kind: 'status' }
  | { readonly kind: 'stop'; readonly force: boolean };

export interface Status {
  readonly address: string;
  readonly ui: string;
  readonly pids: {
    readonly supervisor: number;
    readonly server?: number;
    readonly workers: readonly number[];
  };
  readonly unfinished: readonly string[];
  readonly warnings: readonly string[];
  /** The codec module of the caller's task queue. */
  readonly codec?: string;
}

export type Failure = Pick<RollgateError, 'code' | 'message' | 'remedy'>;

export const toFailure = (error: unknown, directory: string): Failure =>
  error instanceof RollgateError
    ? { code: error.code, message: error.message, remedy: error.remedy }
    : {
        code: 'TEMPORAL_UNREACHABLE',
        message: `the embedded Temporal service failed: ${messageOf(error)}`,
        remedy: `Check ${logFile(directory)} for the cause.`,
      };

export function readLine(socket: Socket): Promise<string | undefined> {
  return new Promise((resolve) => {
    if (socket.destroyed) resolve(undefined);
    let text = '';
    socket.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
      if (text.endsWith('\n')) resolve(text);
    });
    for (const event of ['close', 'error']) socket.on(event, () => resolve(undefined));
  });
}

export interface Exchange {
  readonly status: Status;
  /** The caller must destroy the socket. */
  readonly socket: Socket;
}

/** Sends a request. Returns undefined if the supervisor is not running, or exits before it replies. */
export async function send(
  directory: string,
  request: Request,
  signal?: AbortSignal,
): Promise<Exchange | undefined> {
  const socket = await connectToSupervisor(directory);
  if (!socket) return undefined;
  const abort = (): void => void socket.destroy();
  signal?.addEventListener('abort', abort);
  socket.write(`${JSON.stringify(request)}\n`);
  const line = await readLine(socket);
  signal?.removeEventListener('abort', abort);
  if (line === undefined) return undefined;
  const reply = JSON.parse(line) as Status | { error: Failure };
  if (!('error' in reply)) return { status: reply, socket };
  socket.destroy();
  throw new RollgateError(reply.error.code, reply.error.message, reply.error.remedy);
}

/** The limit on macOS. Linux allows 107 bytes. */
const maxSocketPathBytes = 103;

export async function connectToSupervisor(directory: string): Promise<Socket | undefined> {
  const path = join(directory, socketName);
  if (!existsSync(path)) return undefined;
  await requireOwnDirectory(directory);
  if (Buffer.byteLength(path) <= maxSocketPathBytes) return tryConnect(path);
  const short = await mkdtemp('/tmp/rollgate-');
  try {
    await symlink(path, join(short, socketName));
    return await tryConnect(join(short, socketName));
  } finally {
    await rm(short, { recursive: true });
  }
}

function tryConnect(path: string): Promise<Socket | undefined> {
  // A reset means that the supervisor has exited, which `readLine` reports.
  const socket: Socket = connect(path).on('error', () => socket.destroy());
  return ignoring(
    ['ENOENT', 'ECONNREFUSED', 'ECONNRESET'],
    once(socket, 'connect').then(() => socket),
  );
}
