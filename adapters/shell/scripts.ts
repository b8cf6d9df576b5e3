import { tracingChannel } from 'node:diagnostics_channel';
import { setMaxListeners } from 'node:events';
import type { EffectContext } from '../../core/index.js';
import { loadScript } from './load-script.js';
import { quoted, buildInvocation } from './invocation.js';
import type { HostConnection } from './settings.js';
import { type ScriptResult, ConnectionLost, openShell, type Shell } from './shell.js';

/*
 * Runs scripts on hosts through a pool of persistent shells, so that a script does not pay for an SSH login.
 */

/**
 * Runs a POSIX shell script on a host, with `set -u` and with `args` as its positional parameters.
 * @throws Error if the connection is lost or times out. A nonzero exit code is not an error.
 */
export type RunScript = (
  script: string,
  args: readonly string[],
  ctx: Pick<EffectContext, 'signal'>,
  timeoutMs?: number,
) => Promise<ScriptResult>;

export interface Scripts {
  /** Runs scripts as `user`. The SSH user needs sudo permission unless it is root or that user. */
  as(user: string): RunScript;
  /**
   * Runs scripts as the SSH user. They can call `as_root` and `as_owner` to run a command as root or `owner`.
   */
  asLogin(owner?: string): RunScript;
}

export type ScriptsForHost = (connection: HostConnection) => Scripts;

/**
 * The tracing channel that reports every script, for example to benchmarks. See
 * https://nodejs.org/api/diagnostics_channel.html#class-tracingchannel.
 */
export const scriptChannel = 'rollgate.script';
export interface ScriptRun {
  readonly at: HostConnection;
  readonly script: string;
  readonly args: readonly string[];
}
const traced = tracingChannel<ScriptRun>(scriptChannel);

const defaultTimeoutMs = 20_000;
const idleMs = 60_000;
/**
 * The limits for each host. More shells may be open than busy, so that scripts of two users do not keep closing
 * each other's shells. By default, sshd allows ten sessions on a connection and ten concurrent logins.
 * See `MaxSessions` and `MaxStartups` in https://man.openbsd.org/sshd_config.
 */
const maxBusyShells = 5;
const maxShells = 9;

const become = loadScript(import.meta.url, './become.sh');
const environment = loadScript(import.meta.url, './environment.sh');
const sudoHelpers = loadScript(import.meta.url, './sudo.sh');

interface IdleShell {
  readonly user: string;
  readonly shell: Shell;
  readonly timer: NodeJS.Timeout;
}

interface Pool {
  busy: number;
  idle: readonly IdleShell[];
  readonly waiting: (() => void)[];
}

const waitForSlot = ({ waiting }: Pool, signal: AbortSignal): Promise<void> =>
  new Promise((resolve, reject) => {
    // Many scripts of one activity can wait with the same signal.
    setMaxListeners(0, signal);
    const wake = (): void => {
      signal.removeEventListener('abort', onAbort);
      resolve();
    };
    const onAbort = (): void => {
      waiting.splice(waiting.indexOf(wake), 1);
      reject(signal.reason as Error);
    };
    signal.addEventListener('abort', onAbort, { once: true });
    waiting.push(wake);
  });

/**
 * Returns a lookup that keeps one pool for each host. A full pool evicts its oldest idle shell if necessary.
 */
export function createScripts(): ScriptsForHost {
  const pools = new Map<string, Pool>();

  const removeIdle = (pool: Pool, idle: IdleShell): void => {
    clearTimeout(idle.timer);
    pool.idle = pool.idle.filter((other) => other !== idle);
  };
  const acquire = async (
    pool: Pool,
    user: string,
    open: () => Shell,
    signal: AbortSignal,
  ): Promise<Shell> => {
    while (pool.busy >= maxBusyShells) await waitForSlot(pool, signal);
    for (const idle of pool.idle.filter(({ shell }) => shell.ended)) removeIdle(pool, idle);
    const [oldest] = pool.idle;
    // Using the shells in turn keeps all of them open for as long as a run uses the host.
    const reusable = pool.idle.find((idle) => idle.user === user);
    if (reusable) removeIdle(pool, reusable);
    else if (oldest && pool.busy + pool.idle.length >= maxShells) {
      removeIdle(pool, oldest);
      oldest.shell.end();
    }
    const shell = reusable?.shell ?? open();
    // Count the shell after it opens; otherwise a failed open leaks a pool slot.
    pool.busy++;
    return shell;
  };
  const release = (pool: Pool, user: string, shell: Shell): void => {
    pool.busy--;
    if (!shell.ended) {
      const timer = setTimeout(() => shell.end(), idleMs);
      timer.unref();
      pool.idle = [...pool.idle, { user, shell, timer }];
    }
    pool.waiting.shift()?.();
  };

  return (connection) => {
    const key = JSON.stringify(connection);
    const pool = pools.get(key) ?? { busy: 0, idle: [], waiting: [] };
    pools.set(key, pool);
    const run =
      (user: string, argv: readonly [string, ...string[]], prelude: string): RunScript =>
      async (script, args, { signal }, timeoutMs = defaultTimeoutMs) => {
        signal.throwIfAborted();
        const shell = await acquire(pool, user, () => openShell(buildInvocation(connection, argv)), signal);
        try {
          const execute = (): Promise<ScriptResult> =>
            shell.run(`${prelude}\n${script}`, args, { timeoutMs, signal });
          return await traced.tracePromise(execute, { at: connection, script, args });
        } catch (error) {
          throw connection.kind === 'ssh' && error instanceof ConnectionLost
            ? withSshHint(error, connection.destination)
            : error;
        } finally {
          // A canceled script keeps running, so its shell returns to the pool only when the script has
          // finished.
          void shell.free.then(() => release(pool, user, shell));
        }
      };
    return {
      as: (user) => run(user, ['/bin/sh', '-c', become, 'rollgate', user], environment),
      asLogin: (owner = 'root') => run('', ['/bin/sh'], `owner=${quoted(owner)}\n${sudoHelpers}`),
    };
  };
}

function withSshHint(error: ConnectionLost, destination: string): ConnectionLost {
  const hints: readonly (readonly [RegExp, string])[] = [
    [
      /Host key verification failed/,
      `to verify and accept the host key, run as the worker's user: ssh ${destination} true`,
    ],
    [
      /Permission denied \(/,
      `to authorize the worker's SSH key, run as the worker's user: ssh-copy-id ${destination}`,
    ],
  ];
  const hint = hints.find(([pattern]) => pattern.test(error.message))?.[1];
  return hint === undefined ? error : new ConnectionLost(`${error.message}; ${hint}`, { cause: error });
}
