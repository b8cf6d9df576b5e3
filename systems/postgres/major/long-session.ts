import { type Client, type ClientBase, DatabaseError } from 'pg';
import { type EffectContext, messageOf, RollgateError } from '../../../core/index.js';
import { sleep } from '../../../util/poll.js';
import { isUnreachable, type Server } from '../server/primary.js';
import { finds } from '../server/query.js';
import { applicationName, keepalives, type OpenOptions, withoutTimeouts } from '../server/sessions.js';

const beatMs = 1000;
/** How often it is looked whether the server is there, ms; and after how long without an answer it counts as gone. */
const lookMs = 2000;
const silentMs = 10_000;

interface LongSessionOptions extends Pick<OpenOptions, 'config' | 'settings'> {
  /** What it is for, e.g. `copy`: its application_name is `rollgate copy`. */
  readonly name: string;
  /** Reported with each heartbeat. */
  readonly progress?: () => unknown;
}

/**
 * Run `body` in a session of its own without bounds in time. It heartbeats meanwhile, ends at once when the effect is
 * aborted or the server answers nobody any more, and the server ends what it runs for us within a second once we are
 * gone, so that nothing of a lost attempt stays locked. 13 cannot: it notices that when it next has something to send.
 * @throws SYSTEM_UNREACHABLE when the session cannot be had or is lost; errors of statements as `pg` raises them
 */
export async function longSession<T>(
  server: Server,
  ctx: EffectContext,
  { name, progress, config, settings }: LongSessionOptions,
  body: (client: Client, pid: number) => Promise<T>,
): Promise<T> {
  ctx.signal.throwIfAborted();
  const beat = setInterval(() => ctx.heartbeat(progress?.()), beatMs);
  const ended = new AbortController();
  try {
    const session = await server.open({
      name: `${applicationName} ${name}`,
      config,
      settings: { ...keepalives, ...withoutTimeouts, client_connection_check_interval: '1s', ...settings },
      signal: ctx.signal,
    });
    try {
      // Noticed at once, also while nothing is asked.
      const dropped = new Promise<never>((_, reject) => {
        session.client.on('error', reject);
      });
      const { client, pid } = session;
      return await Promise.race([body(client, pid), watch(server, pid, ended.signal), dropped]);
    } catch (error) {
      ctx.signal.throwIfAborted();
      const lost = session.lost();
      // What the server has said is reported, also where it has ended the session after it.
      if (isLost(error) || (lost && !(error instanceof DatabaseError)))
        throw gone(server.node, lost ?? error);
      throw error;
    } finally {
      ended.abort();
      await session.end();
    }
  } finally {
    clearInterval(beat);
  }
}

/**
 * A server that shuts down says so as the answer to a statement: classes 08 and 57P of
 * https://www.postgresql.org/docs/17/errcodes-appendix.html
 */
const isLost = (error: unknown): boolean =>
  error instanceof DatabaseError && /^(?:08|57P0[1-5])/.test(error.code ?? '');

/**
 * Never resolves. A statement says nothing for hours where there is much to do, so the server is asked on the side
 * whether it still works for us; a network that is away for a moment is waited for.
 * @throws SYSTEM_UNREACHABLE when the session is gone, or the server has been silent for long
 */
async function watch(server: Server, pid: number, ended: AbortSignal): Promise<never> {
  let heard = Date.now();
  for (;;) {
    await sleep(lookMs, ended);
    const there = await server
      .on((client) => backendExists(client, pid), { statementTimeoutMs: silentMs / 2 })
      .catch((error: unknown) => {
        if (!isUnreachable(error) || Date.now() - heard >= silentMs) throw error;
        return undefined;
      });
    if (there === false) throw gone(server.node, new Error(`backend process ${pid} no longer exists`));
    if (there === true) heard = Date.now();
  }
}

const gone = (node: string, error: unknown): RollgateError =>
  new RollgateError(
    'SYSTEM_UNREACHABLE',
    `lost the connection to ${node}: ${messageOf(error)}`,
    `Check that ${node} is running and reachable. rollgate retries automatically.`,
    { cause: error },
  );

export const backendExists = (client: ClientBase, pid: number): Promise<boolean> =>
  finds(client, 'SELECT FROM pg_stat_activity WHERE pid = $1', [pid]);
