import { isIP } from 'node:net';
import type { Redis } from 'ioredis';
import { messageOf, type Obstacle, RollgateError } from '../../../core/index.js';
import { certificateRemedy, readTlsOptions } from '../tls-options.js';
import type { ValkeySettings } from './settings.js';
import { splitAddress } from '../../util/address.js';

/*
 * A command is never queued, retried or sent after its deadline. SYSTEM_REFUSED means that the failed command
 * had no effect, and SYSTEM_UNREACHABLE that its outcome is unknown.
 */

export interface Endpoint {
  /** The name of the server in messages. */
  readonly label: string;
  readonly address: string;
  readonly user: string;
  readonly password: string | undefined;
  readonly tls: ValkeySettings['tls'];
}

export type Command = readonly [name: string, ...args: (string | number)[]];
/** Concurrent calls are pipelined in order. */
export type Call = <T = string>(...command: Command) => Promise<T>;
export type Fields = Readonly<Record<string, string | undefined>>;

export class UnknownCommand extends RollgateError {
  constructor(server: string, command: string) {
    super(
      'SYSTEM_REFUSED',
      `${server} has no ${command} command, which rollgate needs: a rename-command directive has renamed or disabled it`,
      `Remove "rename-command ${command}" from the configuration, and restart the servers one at a time. To keep the command from applications, use an ACL rule such as -${command.toLowerCase()} instead.`,
    );
  }

  get obstacle(): Obstacle {
    return { code: 'COMMAND_RENAMED', message: this.message, remedy: this.remedy };
  }
}

const idleMs = 2000;
/** Idle connections do not keep the process alive, and are closed after `idleMs`. */
const idle = new Set<{ readonly key: string; readonly client: Redis; readonly timer: NodeJS.Timeout }>();

/** Runs `use` with exclusive access to a connection, which is closed if `use` fails or the timeout expires. */
export async function withConnection<T>(
  endpoint: Endpoint,
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal?: AbortSignal },
  use: (call: Call, client: Redis) => Promise<T>,
): Promise<T> {
  const key = JSON.stringify(endpoint);
  const client = takeIdle(key) ?? (await createClient(endpoint));
  const deadline = performance.now() + timeoutMs;
  const timeout = `no response within ${Math.round(timeoutMs)} ms`;
  // The library reports the cause of a lost connection only as an event.
  let cause: string | undefined;
  client.removeAllListeners('error').on('error', (error: Error) => (cause ??= error.message));
  const timer = setTimeout(() => {
    cause ??= timeout;
    client.disconnect();
  }, timeoutMs);
  const failure = (hadNoEffect: boolean, action: string, error: unknown): RollgateError =>
    new RollgateError(
      hadNoEffect ? 'SYSTEM_REFUSED' : 'SYSTEM_UNREACHABLE',
      `${action} ${endpoint.label}: ${cause ?? messageOf(error)}`,
      certificateRemedy(cause ?? '') ??
        'Check the server log, and the address, user, password and TLS settings in the cluster file.',
      { cause: error },
    );
  const call: Call = async <R>(...[name, ...args]: Command) => {
    signal?.throwIfAborted();
    // A worker that was suspended can get here before the timer fires.
    if (performance.now() > deadline) throw failure(true, `${name} was not sent to`, timeout);
    try {
      return (await client.call(name, args)) as R;
    } catch (error) {
      if (messageOf(error).startsWith('ERR unknown command')) throw new UnknownCommand(endpoint.label, name);
      throw failure(error instanceof Error && error.name === 'ReplyError', `${name} failed on`, error);
    }
  };
  try {
    if (client.status === 'wait') {
      await client.connect().catch((error: unknown) => {
        throw failure(true, 'could not connect to', error);
      });
      if (endpoint.password !== undefined || endpoint.user !== 'default')
        await call('AUTH', endpoint.user, endpoint.password ?? '');
    }
    const result = await use(call, client);
    keepIdle(key, client);
    return result;
  } catch (error) {
    client.disconnect();
    throw error;
  } finally {
    clearTimeout(timer);
  }
}

function takeIdle(key: string): Redis | undefined {
  const entry = [...idle].find(
    (e) => e.key === key && e.client.status === 'ready' && e.client.stream.writable,
  );
  if (!entry) return undefined;
  idle.delete(entry);
  clearTimeout(entry.timer);
  return entry.client;
}

function keepIdle(key: string, client: Redis): void {
  client.stream.unref();
  const close = (): void => {
    idle.delete(entry);
    client.disconnect();
  };
  const entry = { key, client, timer: setTimeout(close, idleMs).unref() };
  idle.add(entry);
}

async function createClient({ address, tls }: Endpoint): Promise<Redis> {
  const { Redis } = await import('ioredis');
  const [host, port] = splitAddress(address);
  return new Redis({
    host,
    port: Number(port),
    ...(tls && { tls: { ...readTlsOptions(tls), ...(isIP(host) === 0 && { servername: host }) } }),
    protocol: 2,
    lazyConnect: true,
    enableReadyCheck: false,
    enableOfflineQueue: false,
    disableClientInfo: true,
    disconnectTimeout: 0,
    retryStrategy: null,
  });
}

export const joinAddress = (host = '', port = ''): string =>
  `${isIP(host) === 6 ? `[${host}]` : host}:${port}`;

/** Parses the `name:value` lines of `INFO` and `CLUSTER INFO`. */
export const parseInfo = (text: string): Fields =>
  Object.fromEntries([...text.matchAll(/^(\w+):(.*)$/gm)].map(([, name = '', value]) => [name, value]));

export const parsePairs = (flat: readonly string[]): Fields =>
  Object.fromEntries(flat.flatMap((name, i) => (i % 2 === 0 ? [[name, flat[i + 1]]] : [])));

export const orIfUnsupported = <T>(reply: Promise<T>, fallback: T): Promise<T> =>
  reply.catch((error: unknown) => {
    if (/unknown subcommand/i.test(messageOf(error))) return fallback;
    throw error;
  });
