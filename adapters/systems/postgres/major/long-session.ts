import { type Client, type ClientBase, DatabaseError } from 'pg';
import { type EffectContext, messageOf, RollgateError } from '../../../../core/index.js';
import { sleep } from '../../../util/poll.js';
import { isUnreachable, type Server } from '../server/primary.js';
import { yieldsRows } from '../server/query.js';
import { applicationName, keepalives, type OpenOptions, withoutTimeouts } from '../server/sessions.js';

const heartbeatMs = 1000;
/** The backend is checked at this interval, and counts as lost after `maxSilenceMs` without a response. */
const pollMs = 2000;
const maxSilenceMs = 10_000;

interface LongSessionOptions extends Pick<OpenOptions, 'config' | 'settings'> {
  /** The purpose of the session. For example, `copy` gives the `application_name` `rollgate copy`. */
  readonly name: string;
  /** Returns the details for each heartbeat. */
  readonly progress?: () => unknown;
}

/**
 * Runs `body` in a dedicated session without timeouts, for work such as a copy or an index build. It sends
 * heartbeats, and stops when the activity is canceled or the server stops responding. If the worker dies, the
 * server aborts the statement within a second and releases its locks. PostgreSQL 13 does so only when it next
 * sends data.
 * @throws SYSTEM_UNREACHABLE if the session cannot be opened or is lost. Statement errors pass through
 * unchanged.
 */
export async function longSession<T>(
  server: Server,
  ctx: EffectContext,
  { name, progress, config, settings }: LongSessionOptions,
  body: (client: Client, pid: number) => Promise<T>,
): Promise<T> {
  ctx.signal.throwIfAborted();
  const heartbeat = setInterval(() => ctx.heartbeat(progress?.()), heartbeatMs);
  const ended = new AbortController();
  try {
    const session = await server.open({
      name: `${applicationName} ${name}`,
      config,
      settings: { ...keepalives, ...withoutTimeouts, client_connection_check_interval: '1s', ...settings },
      signal: ctx.signal,
    });
    try {
      // Detect a dropped connection immediately, even between statements.
      const dropped = new Promise<never>((_, reject) => {
        session.client.on('error', reject);
      });
      const { client, pid } = session;
      return await Promise.race([body(client, pid), watchBackend(server, pid, ended.signal), dropped]);
    } catch (error) {
      ctx.signal.throwIfAborted();
      const lost = session.lost();
      // Keep a specific server error, such as a full disk, even if the server closed the session afterward.
      if (isDisconnect(error) || (lost && !(error instanceof DatabaseError)))
        throw connectionLostError(server.node, lost ?? error);
      throw error;
    } finally {
      ended.abort();
      await session.end();
    }
  } finally {
    clearInterval(heartbeat);
  }
}

/**
 * Matches connection exceptions (class 08) and shutdowns (57P), which arrive as statement errors.
 * https://www.postgresql.org/docs/17/errcodes-appendix.html
 */
const isDisconnect = (error: unknown): boolean =>
  error instanceof DatabaseError && /^(?:08|57P0[1-5])/.test(error.code ?? '');

/**
 * Checks from another session that the backend still exists, because a statement can be silent for hours.
 * Brief network outages are tolerated. Never resolves.
 * @throws SYSTEM_UNREACHABLE if the backend is gone or the server stays unreachable
 */
async function watchBackend(server: Server, pid: number, ended: AbortSignal): Promise<never> {
  let lastSeenAt = Date.now();
  for (;;) {
    await sleep(pollMs, ended);
    const exists = await server
      .withClient((client) => backendExists(client, pid), { statementTimeoutMs: maxSilenceMs / 2 })
      .catch((error: unknown) => {
        if (!isUnreachable(error) || Date.now() - lastSeenAt >= maxSilenceMs) throw error;
        return undefined;
      });
    if (exists === false)
      throw connectionLostError(server.node, new Error(`backend process ${pid} no longer exists`));
    if (exists === true) lastSeenAt = Date.now();
  }
}

const connectionLostError = (node: string, error: unknown): RollgateError =>
  new RollgateError(
    'SYSTEM_UNREACHABLE',
    `lost the connection to ${node}: ${messageOf(error)}`,
    `Check that ${node} is running and reachable. rollgate retries automatically.`,
    { cause: error },
  );

export const backendExists = (client: ClientBase, pid: number): Promise<boolean> =>
  yieldsRows(client, 'SELECT FROM pg_stat_activity WHERE pid = $1', [pid]);
