import { type Client, type ClientBase, type ClientConfig, Pool } from 'pg';
import type {
  ClusterSpec,
  EffectContext,
  HostLookup,
  NodeSpec,
  SecretResolver,
} from '../../../../core/index.js';
import { messageOf, nodeSpec, RollgateError } from '../../../../core/index.js';
import { queueIfCheck } from '../../../util/check-queue.js';
import { waitUntil } from '../../../util/poll.js';
import { certificateRemedy, readTlsOptions } from '../../tls-options.js';
import { PostgresSettings } from '../settings.js';
import { endpointOf } from './conninfo.js';
import { fenceBypass } from './objects.js';
import { requirePinnedServer } from './identity.js';
import { withActiveTimeout, StallTolerantClient } from './active-timeout.js';
import { yieldsRows, hasSqlState, invalidAuthorization, isQueryTimeout, sqlState } from './query.js';

/*
 * Within an activity that has a fencing token, the two kinds of session are checked differently:
 *
 * - `withClient`: At a session's first use, the node's host validates the token (`lock.claim`), the server must have
 *   the identity recorded for the node (unless `anyServer`), and sessions with older tokens are terminated.
 *   The token is part of the session's name, so attempts never share a pool.
 * - `open`: Only the identity is checked. A newer activity terminates the session only if the caller has
 *   named it with {@link nameWithToken}.
 *
 * Without a current activity (`fencing.effect()`), and in {@link connect}, nothing is checked.
 */

/**
 * The prefix of `application_name` that distinguishes rollgate's sessions from application sessions.
 * Activities that make changes append their fencing token.
 */
export const applicationName = 'rollgate';

export const settingsOf = (cluster: ClusterSpec): PostgresSettings =>
  PostgresSettings.parse(cluster.settings);

/** The message of the driver or tool error behind `error`. Match this instead of rollgate's own message. */
export const causeMessageOf = (error: unknown): string =>
  error instanceof Error && error.cause !== undefined ? messageOf(error.cause) : '';

export const inDatabase = (cluster: ClusterSpec, database: string): ClusterSpec => ({
  ...cluster,
  settings: { ...cluster.settings, database },
});

export const isManaged = (cluster: ClusterSpec): boolean => settingsOf(cluster).manager === 'patroni';

/** Provides sessions on the nodes of a cluster, with rollgate's role. */
export interface Sessions {
  /**
   * Runs `body` with exclusive use of a pooled session. `body` must leave no session state behind. The
   * session is closed after an error or a short idle period. Statement errors not listed here are rethrown
   * unchanged. In a preflight check, the call may first wait for other checks (see {@link queueIfCheck}).
   * @throws SYSTEM_UNREACHABLE if the connection fails or the node stops responding.
   * @throws NOT_PRIMARY if `body` writes to a standby.
   */
  withClient<T>(
    cluster: ClusterSpec,
    node: string,
    body: (client: ClientBase) => Promise<T>,
    options?: SessionOptions,
  ): Promise<T>;
  /**
   * Opens a dedicated session for long-running work, or for work that spans several calls.
   * @throws SYSTEM_UNREACHABLE
   */
  open(
    cluster: ClusterSpec,
    node: string,
    options?: OpenOptions,
  ): Promise<DedicatedSession & { pid: number }>;
  config(cluster: ClusterSpec, node: NodeSpec, name: string): Promise<ClientConfig>;
}

export interface SessionOptions {
  /** The timeout for each statement. It defaults to 10 seconds. */
  readonly statementTimeoutMs?: number;
  /**
   * Bypasses the pool, to test whether the node accepts connections and which server its address now reaches.
   * A loop over databases must set it too. Otherwise, it leaves an idle session in each database.
   */
  readonly fresh?: boolean;
  /** With `fresh`: skip the check of the pinned identity, because the caller only reads and reports a wrong server itself. */
  readonly anyServer?: true;
}

export interface OpenOptions {
  /** The `application_name`, which defaults to `rollgate`. */
  readonly name?: string;
  /** Additional driver options, such as client-side timeouts or replication mode. */
  readonly config?: ClientConfig & { readonly replication?: string };
  /**
   * Session settings, such as server-side timeouts. Settings that the server does not recognize are skipped.
   */
  readonly settings?: Readonly<Record<string, string>>;
  /** Aborting this signal closes the session, even during a statement. */
  readonly signal?: AbortSignal;
}

/** A session that the caller must close. */
export interface DedicatedSession {
  readonly client: Client;
  /**
   * Returns the error that ended the session, such as a server-side timeout, or `undefined` if none has
   * occurred.
   */
  lost(): (Error & { readonly code?: string }) | undefined;
  /** Closes the session and releases its locks. If the server hangs, its own timeouts release them later. */
  end(): Promise<void>;
}

/** Idle sessions are kept briefly, because authentication dominates the cost of a short query. */
const idleTimeoutMs = 1000;
/** This exceeds the number of activities that a worker runs concurrently. */
const maxPoolSize = 200;
/** The timeout for each step that initializes a dedicated session. */
const setupTimeoutMs = 10_000;

/**
 * Overrides for role, database and server defaults. The fixed `search_path` prevents users from having their
 * functions called with rollgate's superuser privileges.
 */
const startupOptions = Object.entries({
  search_path: 'pg_catalog',
  datestyle: 'ISO',
  default_transaction_isolation: 'read committed',
  standard_conforming_strings: 'on',
  // The server reports a canceled wait for synchronous standbys only as a warning.
  client_min_messages: 'notice',
})
  .map(([name, value]) => `-c ${name}=${value.replace(' ', '\\ ')}`)
  .join(' ');

export function createSessions(secrets: SecretResolver, fencing?: Fencing): Sessions {
  const config: Sessions['config'] = async (cluster, node, name) => {
    const settings = settingsOf(cluster);
    const { tls } = settings;
    return {
      ...endpointOf(node),
      user: settings.user,
      password: settings.password === undefined ? undefined : await secrets.resolve(settings.password),
      database: settings.database,
      application_name: name,
      options: `${startupOptions} ${fenceBypass}`,
      connectionTimeoutMillis: settings.connectTimeout,
      ssl: tls === undefined ? false : readTlsOptions(tls),
    };
  };
  const unreachable = (id: string, address: string, error: unknown): RollgateError => {
    const reason = secrets.redact(messageOf(error));
    // The driver's message for a missing password is hard to understand.
    const needsPassword = reason.includes('client password must be a string');
    // PgBouncer rejects the startup parameters that rollgate sends.
    if (reason.includes('unsupported startup parameter')) {
      return new RollgateError(
        'SYSTEM_UNREACHABLE',
        `could not connect to ${id} (${address}): the address belongs to PgBouncer, not to a PostgreSQL server`,
        'Specify the host and port of the PostgreSQL server.',
      );
    }
    return new RollgateError(
      'SYSTEM_UNREACHABLE',
      `could not connect to ${id} (${address}): ${needsPassword ? 'the server requires a password, but none is configured' : reason}`,
      needsPassword
        ? 'For rollgate discover, set PGPASSWORD. For other commands, set settings.password in the cluster file.'
        : sqlState(error) === invalidAuthorization
          ? "Check that the role exists and can log in. In the server's pg_hba.conf, allow it to connect from this host to all databases, before any rule that rejects it, and reload."
          : (certificateRemedy(reason) ??
            `Check that ${id} is running and accepts connections from the worker, and that the role and password are correct.`),
      { cause: error },
    );
  };
  const acquire = createPools();
  const withClient: Sessions['withClient'] = async (cluster, id, body, options = {}) => {
    const node = nodeSpec(cluster, id);
    const timeout = options.statementTimeoutMs ?? 10_000;
    const ctx = fencing?.effect();
    const settings = {
      ...(await config(cluster, node, nameWithToken(applicationName, ctx))),
      statement_timeout: timeout,
      // The client-side timeout covers a server that disappears without closing the connection.
      query_timeout: timeout + 5000,
    };
    const { client, lost, end } = await (
      options.fresh === true ? connect(settings) : acquire(settings)
    ).catch((error: unknown) => {
      throw unreachable(id, node.address, error);
    });
    let failed = true;
    try {
      if (fencing && ctx && !verifiedSessions.has(client)) {
        const host = fencing.host(node);
        await Promise.all([
          host.lock.claim(ctx),
          options.anyServer ?? requirePinnedServer(client, host, ctx),
        ]);
        await terminateSuperseded(client, ctx);
      }
      const result = await body(client);
      failed = false;
      return result;
    } catch (error) {
      const isLost = isQueryTimeout(error) || hasSqlState(error, 'admin_shutdown', 'crash_shutdown');
      const cause = lost() ?? (isLost ? error : undefined);
      if (cause !== undefined) throw unreachable(id, node.address, cause);
      // These sessions override `default_transaction_read_only`, so only a standby raises this error.
      throw hasSqlState(error, 'read_only_sql_transaction')
        ? new RollgateError(
            'NOT_PRIMARY',
            `${id} does not accept writes: ${messageOf(error)}`,
            'The primary changed outside this run. Retry, and rollgate will locate the new primary.',
            { cause: error },
          )
        : error;
    } finally {
      // A failed body may have left state behind, so its session is not reused.
      await end(failed);
    }
  };
  return {
    config,

    withClient: async (cluster, id, ...rest) =>
      queueIfCheck(nodeSpec(cluster, id).address, () => withClient(cluster, id, ...rest)),

    async open(cluster, id, { name = applicationName, config: overrides, settings = {}, signal } = {}) {
      const node = nodeSpec(cluster, id);
      const options = { ...(await config(cluster, node, name)), keepAlive: true, ...overrides };
      try {
        const { client, lost } = await connect(options);
        const end = (): Promise<void> => {
          signal?.removeEventListener('abort', abort);
          return endSession(client);
        };
        const abort = (): void => void end();
        signal?.addEventListener('abort', abort);
        try {
          signal?.throwIfAborted();
          const pid = await withSocketTimeout(setupTimeoutMs, client, () => applySettings(client, settings));
          const ctx = fencing?.effect();
          if (fencing && ctx)
            await withSocketTimeout(setupTimeoutMs, client, () =>
              requirePinnedServer(client, fencing.host(node), ctx),
            );
          return { client, pid, lost, end };
        } catch (error) {
          await end();
          throw error;
        }
      } catch (error) {
        signal?.throwIfAborted();
        // A wrong server needs an operator, so this error must not become a retryable one.
        if (error instanceof RollgateError && error.code === 'IDENTITY_CHANGED') throw error;
        throw unreachable(id, node.address, error);
      }
    },
  };
}

/**
 * Provides the current activity, and the host that validates its fencing token. See
 * {@link EffectContext.token}.
 */
interface Fencing {
  readonly effect: () => EffectContext | undefined;
  readonly host: HostLookup;
}

/** The token lets a newer activity terminate the session. See {@link terminateSuperseded}. */
export const nameWithToken = (name: string, ctx: Pick<EffectContext, 'token'> | undefined): string =>
  ctx?.token === undefined ? name : `${name} ${ctx.token}`;

/**
 * The name of the sessions that lock and fence a cluster. With a token appended, they are superseded like any
 * other session.
 */
export const fenceSessionName = `${applicationName} fence`;

/** The sessions for which {@link terminateSuperseded} has completed. */
const verifiedSessions = new WeakSet<ClientBase>();
const terminateTimeoutMs = 5000;

/**
 * Terminates all sessions with an older fencing token. A frozen worker that resumes has therefore lost its
 * session, and the host rejects its token when `withClient` opens another.
 * https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-ADMIN-SIGNAL
 */
async function terminateSuperseded(client: ClientBase, { token = 0 }: EffectContext): Promise<void> {
  const tokenSql = `substring(application_name FROM '^(?:${applicationName}|${fenceSessionName}) ([0-9]+)$')`;
  const terminate = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE usename = current_user AND ${tokenSql}::numeric < $1`;
  const areGone = async (): Promise<boolean> => !(await yieldsRows(client, terminate, [token]));
  if (!(await waitUntil(areGone, { timeoutMs: terminateTimeoutMs, pollMs: 2 })))
    throw new Error(
      'could not terminate a database session left by an earlier attempt of a rollgate operation',
    );
  verifiedSessions.add(client);
}

/** Opens an unpooled session. Rejects with the driver's error if that fails. */
export async function connect(options: ClientConfig): Promise<DedicatedSession> {
  const client: Client = new StallTolerantClient(withActiveTimeout(options));
  let lost: Error | undefined;
  // Without a listener, a terminated session would crash this process. Errors can arrive even after `connect`
  // has failed.
  client.on('error', (error) => {
    lost ??= error;
  });
  await client.connect();
  return { client, lost: () => lost, end: () => endSession(client) };
}

export const testConnection = async (options: ClientConfig): Promise<void> => (await connect(options)).end();

/**
 * Returns a function that acquires a pooled session. A session that is released as broken is closed
 * immediately.
 */
function createPools() {
  const pools = new Map<string, Pool>();
  const errors = new WeakMap<ClientBase, Error>();
  const poolOf = (options: ClientConfig): Pool => {
    // The key includes all options, so a changed password or certificate gets a new pool.
    const key = JSON.stringify(options);
    const existing = pools.get(key);
    if (existing) return existing;
    const pool = new Pool({
      ...withActiveTimeout(options),
      Client: StallTolerantClient,
      max: maxPoolSize,
      idleTimeoutMillis: idleTimeoutMs,
      allowExitOnIdle: true,
    });
    // The pool discards an idle session that the server terminates, and the next call reconnects.
    pool.on('error', () => undefined);
    // Listen immediately, because the termination can arrive together with the end of the handshake.
    pool.on('connect', (client) => {
      client.on('error', (error) => {
        if (!errors.has(client)) errors.set(client, error);
      });
    });
    pool.on('remove', () => {
      if (pool.totalCount === 0) pools.delete(key);
    });
    pools.set(key, pool);
    return pool;
  };
  return async (options: ClientConfig) => {
    const client = await poolOf(options).connect();
    const lost = (): Error | undefined => errors.get(client);
    const end = (broken: boolean): Promise<void> => {
      client.release(broken || lost() !== undefined);
      return Promise.resolve();
    };
    return { client, lost, end };
  };
}

/**
 * Applies the settings and returns the backend PID. The statement has no parameters, which replication
 * connections do not support.
 */
async function applySettings(client: Client, settings: Readonly<Record<string, string>>): Promise<number> {
  const { rows } = await client.query<{ pid: number | string }>(
    `SELECT pg_backend_pid() AS pid, count(set_config(s.name, v.value, false))
       FROM json_each_text(${client.escapeLiteral(JSON.stringify(settings))}) AS v (name, value)
       JOIN pg_settings s ON lower(s.name) = lower(v.name)`,
  );
  return Number(rows[0]?.pid);
}

const closeTimeoutMs = 1000;

/**
 * With an unresponsive server, a graceful close would take 15 minutes or more. See `tcp_retries2` in
 * https://man7.org/linux/man-pages/man7/tcp.7.html
 */
const endSession = (client: Client): Promise<void> =>
  withSocketTimeout(closeTimeoutMs, client, () => client.end());

/** Destroys the connection if `body` takes longer than `ms`, which fails the current statement. */
export async function withSocketTimeout<T>(ms: number, client: Client, body: () => Promise<T>): Promise<T> {
  const timer = setTimeout(() => client.connection.stream.destroy(), ms);
  try {
    return await body();
  } finally {
    clearTimeout(timer);
  }
}

/**
 * Lets the server detect a vanished client. Otherwise, the session keeps its locks and snapshot for hours.
 * https://www.postgresql.org/docs/17/runtime-config-connection.html#RUNTIME-CONFIG-TCP-SETTINGS
 */
export const keepalives: Readonly<Record<string, string>> = {
  tcp_keepalives_idle: '10',
  tcp_keepalives_interval: '5',
  tcp_keepalives_count: '3',
};

/**
 * Disables the server's timeouts for long-running work or idle transactions. Older versions lack some of
 * these settings.
 * https://www.postgresql.org/docs/17/runtime-config-client.html#RUNTIME-CONFIG-CLIENT-STATEMENT
 */
export const withoutTimeouts: Readonly<Record<string, string>> = {
  statement_timeout: '0',
  transaction_timeout: '0',
  lock_timeout: '0',
  idle_in_transaction_session_timeout: '0',
  idle_session_timeout: '0',
};
