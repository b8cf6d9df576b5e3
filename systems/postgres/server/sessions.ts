import { readFile } from 'node:fs/promises';
import { type Client, type ClientBase, type ClientConfig, Pool } from 'pg';
import type {
  ClusterSpec,
  EffectContext,
  HostLookup,
  NodeSpec,
  SecretResolver,
} from '../../../core/index.js';
import { messageOf, nodeSpec, RollgateError } from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { PostgresSettings } from '../settings.js';
import { endpointOf } from './conninfo.js';
import { fenceBypass } from './objects.js';
import { requirePinnedServer } from './identity.js';
import { patiently, PatientClient } from './patience.js';
import { finds, hasSqlState, isSilence } from './query.js';

/**
 * Every session of rollgate has this in its application_name, because its transactions are not the user's. A session
 * of an effect that changes something has the token of that as well.
 */
export const applicationName = 'rollgate';

export const settingsOf = (cluster: ClusterSpec): PostgresSettings =>
  PostgresSettings.parse(cluster.settings);

/** The message of the driver or tool error behind `error`. Match this instead of rollgate's own message. */
export const causeMessageOf = (error: unknown): string =>
  error instanceof Error && error.cause !== undefined ? messageOf(error.cause) : '';

/** The same cluster, with its sessions in another database. */
export const inDatabase = (cluster: ClusterSpec, database: string): ClusterSpec => ({
  ...cluster,
  settings: { ...cluster.settings, database },
});

/** Whether Patroni manages the cluster: it starts, stops and promotes the servers. */
export const isManaged = (cluster: ClusterSpec): boolean => settingsOf(cluster).manager === 'patroni';

/** Sessions on nodes of a cluster, as rollgate's own role. */
export interface Sessions {
  /**
   * Run `body` with a session that is its own meanwhile; a moment later it is closed, unless it is used again.
   * The body leaves no state in it; after an error the session is ended.
   * @throws SYSTEM_UNREACHABLE when no session can be had, or the node falls silent; NOT_PRIMARY when it is a standby and was to
   * write; other errors of statements as `pg` raises them
   */
  on<T>(
    cluster: ClusterSpec,
    node: string,
    body: (client: ClientBase) => Promise<T>,
    options?: SessionOptions,
  ): Promise<T>;
  /** Open a session for work that goes on over several calls, or for long. @throws SYSTEM_UNREACHABLE */
  open(cluster: ClusterSpec, node: string, options?: OpenOptions): Promise<OwnSession & { pid: number }>;
  config(cluster: ClusterSpec, node: NodeSpec, name: string): Promise<ClientConfig>;
}

export interface SessionOptions {
  /** Bound on each statement, ms; default 10 s. */
  readonly statementTimeoutMs?: number;
  /** Connect anew: what is asked includes whether the node accepts sessions, and who is behind its address now. */
  readonly fresh?: boolean;
  /** With `fresh`: skip the check of the pinned identity, because the caller only reads and reports a wrong server itself. */
  readonly anyServer?: true;
}

export interface OpenOptions {
  /** The application_name of the session; default: `rollgate`. */
  readonly name?: string;
  /** More for the connection, such as bounds that the client keeps, or that it is one for replication. */
  readonly config?: ClientConfig & { readonly replication?: string };
  /** Settings of the session by name, such as bounds that the server keeps. Those that it does not know are left out. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Aborted, it ends the session, whatever that does. */
  readonly signal?: AbortSignal;
}

/** A session that whoever opens it ends. */
export interface OwnSession {
  readonly client: Client;
  /** Why it has ended by itself, e.g. at a bound of the server; the next statement fails. `undefined`: it has not. */
  lost(): (Error & { readonly code?: string }) | undefined;
  /** Locks of the session are free when this returns or, if the server hangs, by the server's timeouts. */
  end(): Promise<void>;
}

/** How long a session is kept for the next call, ms: most of what a short look costs is its authentication. */
const keptMs = 1000;
/** The most sessions of one worker on one node; more than the activities that it runs at once. */
const atOnce = 200;
/** How long a server may take for the settings of a new session, ms. */
const answerMs = 10_000;

/**
 * Settings of our sessions, whatever the role, the database or the server has. Whoever may create functions must not have
 * our sessions call them, with the rights of a superuser.
 */
const ownSettings = Object.entries({
  search_path: 'pg_catalog',
  datestyle: 'ISO',
  default_transaction_isolation: 'read committed',
  standard_conforming_strings: 'on',
})
  .map(([name, value]) => `-c ${name}=${value.replace(' ', '\\ ')}`)
  .join(' ');

export function createSessions(secrets: SecretResolver, fencing?: Fencing): Sessions {
  const config: Sessions['config'] = async (cluster, node, name) => {
    const settings = settingsOf(cluster);
    const { tls } = settings;
    const read = async (path: string | undefined): Promise<string | undefined> =>
      path === undefined ? undefined : readFile(path, 'utf8');
    return {
      ...endpointOf(node),
      user: settings.user,
      password: settings.password === undefined ? undefined : await secrets.resolve(settings.password),
      database: settings.database,
      application_name: name,
      options: `${ownSettings} ${fenceBypass}`,
      connectionTimeoutMillis: settings.connectTimeout,
      ssl:
        tls === undefined
          ? false
          : {
              ca: await read(tls.ca),
              cert: await read(tls.cert),
              key: await read(tls.key),
              rejectUnauthorized: tls.rejectUnauthorized,
            },
    };
  };
  const unreachable = (id: string, address: string, error: unknown): RollgateError => {
    const why = secrets.redact(messageOf(error));
    // In the words of the library nobody recognises that.
    const isAsked = why.includes('client password must be a string');
    // It takes none of the parameters by which ours are limited.
    if (why.includes('unsupported startup parameter')) {
      return new RollgateError(
        'SYSTEM_UNREACHABLE',
        `could not connect to ${id} (${address}): the address belongs to PgBouncer, not to a PostgreSQL server`,
        'Specify the host and port of the PostgreSQL server.',
      );
    }
    return new RollgateError(
      'SYSTEM_UNREACHABLE',
      `could not connect to ${id} (${address}): ${isAsked ? 'the server requires a password, but none is configured' : why}`,
      isAsked
        ? 'For rollgate discover, set PGPASSWORD. For other commands, set settings.password in the cluster file.'
        : `Check that ${id} is running and accepts connections from the worker, and that the role and password are correct.`,
      { cause: error },
    );
  };
  const borrow = createPools();
  return {
    config,

    async on(cluster, id, body, options = {}) {
      const node = nodeSpec(cluster, id);
      const timeout = options.statementTimeoutMs ?? 10_000;
      const effect = fencing?.effect();
      const settings = {
        ...(await config(cluster, node, ofEffect(applicationName, effect))),
        statement_timeout: timeout,
        // A server that vanishes without a word must not keep an effect waiting for ever.
        query_timeout: timeout + 5000,
      };
      const { client, lost, end } = await (
        options.fresh === true ? connect(settings) : borrow(settings)
      ).catch((error: unknown) => {
        throw unreachable(id, node.address, error);
      });
      let failed = true;
      try {
        if (fencing && effect && !alone.has(client)) {
          const host = fencing.host(node);
          await Promise.all([
            host.lock.claim(effect),
            options.anyServer ?? requirePinnedServer(client, host, effect),
          ]);
          await overtakeOlder(client, effect);
        }
        const answer = await body(client);
        failed = false;
        return answer;
      } catch (error) {
        const isLost = isSilence(error) || hasSqlState(error, 'admin_shutdown', 'crash_shutdown');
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
        // A session in which a failed body has left something is not used again.
        await end(failed);
      }
    },

    async open(cluster, id, { name = applicationName, config: more, settings = {}, signal } = {}) {
      const node = nodeSpec(cluster, id);
      const options = { ...(await config(cluster, node, name)), keepAlive: true, ...more };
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
          const pid = await answeredWithin(answerMs, client, () => applySettings(client, settings));
          const effect = fencing?.effect();
          if (fencing && effect)
            await answeredWithin(answerMs, client, () =>
              requirePinnedServer(client, fencing.host(node), effect),
            );
          return { client, pid, lost, end };
        } catch (error) {
          await end();
          throw error;
        }
      } catch (error) {
        signal?.throwIfAborted();
        if (error instanceof RollgateError && error.code === 'IDENTITY_CHANGED') throw error;
        throw unreachable(id, node.address, error);
      }
    },
  };
}

/** How a session learns whether its effect may change something, see {@link EffectContext.token}. */
interface Fencing {
  readonly effect: () => EffectContext | undefined;
  readonly host: HostLookup;
}

/** The name of a session that ends as soon as a newer effect has begun, see {@link overtakeOlder}. */
export const ofEffect = (name: string, effect: Pick<EffectContext, 'token'> | undefined): string =>
  effect?.token === undefined ? name : `${name} ${effect.token}`;

/** Sessions of a fence, which lock and close: those with a token in their name end like all others of their effect. */
export const fenceSessionName = `${applicationName} fence`;

/** Sessions for which `overtakeOlder` has ended the older ones. */
const alone = new WeakSet<ClientBase>();
/** How long a session of an older effect may take to end, ms. */
const endMs = 5000;

/**
 * Before a session of an effect changes anything, the node's host is asked whether it still may, and the sessions of
 * older effects are ended. So one whose worker was frozen has lost the session that it had, and the one that it opens
 * later is refused. https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-ADMIN-SIGNAL
 */
async function overtakeOlder(client: ClientBase, { token = 0 }: EffectContext): Promise<void> {
  const tokenOf = `substring(application_name FROM '^(?:${applicationName}|${fenceSessionName}) ([0-9]+)$')`;
  const terminate = `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE usename = current_user AND ${tokenOf}::numeric < $1`;
  const areGone = async (): Promise<boolean> => !(await finds(client, terminate, [token]));
  if (!(await waitUntil(areGone, { timeoutMs: endMs, pollMs: 2 })))
    throw new Error(
      'could not terminate a database session left by an earlier attempt of a rollgate operation',
    );
  alone.add(client);
}

/** The one place where a session is made. @throws what `pg` raises */
export async function connect(options: ClientConfig): Promise<OwnSession> {
  const client: Client = new PatientClient(patiently(options));
  let lost: Error | undefined;
  // Without a listener a session that the server ends would end this process. One may also fail after `connect` has.
  client.on('error', (error) => {
    lost ??= error;
  });
  await client.connect();
  return { client, lost: () => lost, end: () => endSession(client) };
}

/** Opens a session and closes it again. Rejects with the driver's error if the login fails. */
export const testConnection = async (options: ClientConfig): Promise<void> => (await connect(options)).end();

/** Sessions that are kept for a moment; one that is ended as broken is closed at once. */
function createPools() {
  const pools = new Map<string, Pool>();
  const losses = new WeakMap<ClientBase, Error>();
  const poolOf = (options: ClientConfig): Pool => {
    // Everything is in the key: a changed password or certificate makes a new pool.
    const key = JSON.stringify(options);
    const found = pools.get(key);
    if (found) return found;
    const pool = new Pool({
      ...patiently(options),
      Client: PatientClient,
      max: atOnce,
      idleTimeoutMillis: keptMs,
      allowExitOnIdle: true,
    });
    // A kept session that the server ends is dropped by the pool; the next call connects anew.
    pool.on('error', () => undefined);
    // Listen from the first moment: the end of a session may arrive together with the word that it has begun.
    pool.on('connect', (client) => {
      client.on('error', (error) => {
        if (!losses.has(client)) losses.set(client, error);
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
    const lost = (): Error | undefined => losses.get(client);
    const end = (broken: boolean): Promise<void> => {
      client.release(broken || lost() !== undefined);
      return Promise.resolve();
    };
    return { client, lost, end };
  };
}

/**
 * Set them in one statement without parameters, which a connection for replication takes too.
 * @returns the server's number of the session
 */
async function applySettings(client: Client, settings: Readonly<Record<string, string>>): Promise<number> {
  const { rows } = await client.query<{ pid: number | string }>(
    `SELECT pg_backend_pid() AS pid, count(set_config(s.name, v.value, false))
       FROM json_each_text(${client.escapeLiteral(JSON.stringify(settings))}) AS v (name, value)
       JOIN pg_settings s ON lower(s.name) = lower(v.name)`,
  );
  return Number(rows[0]?.pid);
}

/** How long a server may take to a goodbye, ms. */
const goodbyeMs = 1000;

/**
 * End a session, also one whose server has fallen silent: a goodbye that is not answered would be waited for until the
 * operating system gives the connection up, which takes a quarter of an hour or longer.
 * https://man7.org/linux/man-pages/man7/tcp.7.html (tcp_retries2)
 */
const endSession = (client: Client): Promise<void> => answeredWithin(goodbyeMs, client, () => client.end());

/** Cut the connection when `body` takes longer: the statement in progress fails by it. */
export async function answeredWithin<T>(ms: number, client: Client, body: () => Promise<T>): Promise<T> {
  const timer = setTimeout(() => client.connection.stream.destroy(), ms);
  try {
    return await body();
  } finally {
    clearTimeout(timer);
  }
}

/**
 * By these settings a server finds out that its client is gone without a word: otherwise it keeps what a session has
 * locked, or sees, for hours. https://www.postgresql.org/docs/17/runtime-config-connection.html#RUNTIME-CONFIG-TCP-SETTINGS
 */
export const keepalives: Readonly<Record<string, string>> = {
  tcp_keepalives_idle: '10',
  tcp_keepalives_interval: '5',
  tcp_keepalives_count: '3',
};

/**
 * Timeouts of the server that must not end a session with long work, or one that sleeps in a transaction. Not every
 * version has each. https://www.postgresql.org/docs/17/runtime-config-client.html#RUNTIME-CONFIG-CLIENT-STATEMENT
 */
export const withoutTimeouts: Readonly<Record<string, string>> = {
  statement_timeout: '0',
  transaction_timeout: '0',
  lock_timeout: '0',
  idle_in_transaction_session_timeout: '0',
  idle_session_timeout: '0',
};
