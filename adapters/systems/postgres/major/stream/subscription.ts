import type { ClientBase } from 'pg';
import { type ClusterSpec, messageOf, nodeSpec, RollgateError } from '../../../../../core/index.js';
import { formatConninfo, verifyingMode } from '../../server/conninfo.js';
import { bypassDdlGuard } from '../../server/objects.js';
import { queryTimeline } from '../../server/primary.js';
import {
  currentDatabaseOid,
  hasSqlState,
  majorVersion,
  transaction,
  yieldsRows,
} from '../../server/query.js';
import { applicationName, type Sessions, settingsOf } from '../../server/sessions.js';
import type { PostgresSettings } from '../../settings.js';
import {
  dropFacts,
  hasBookkeeping,
  readFact,
  suppressLogging,
  writeFact,
  factTable,
} from '../bookkeeping.js';
import { replicatedOids, replicatesPartitions, subscribeTo, whileDdlPaused } from '../ddl/journal.js';
import { journalTable } from '../ddl/routines.js';
import { dropApplyRole, transferToApplyRole } from '../ddl/apply-role.js';
import { hideSubscriptionSql, showSubscriptionSql } from '../dumps/subscription.js';

/** https://www.postgresql.org/docs/17/catalog-pg-subscription.html */
export interface StreamSubscription {
  readonly enabled: boolean;
  readonly slot: string | null;
  readonly synchronousCommit: string;
  readonly conninfo: string;
  /** Whether the leader apply worker is running. */
  readonly running: boolean;
  /** The total number of apply errors, or `undefined` before PostgreSQL 15, which does not count them. */
  readonly errors: number | undefined;
  /** The number of conflicts by type. Only PostgreSQL 18 and later count them. */
  readonly conflicts: Readonly<Record<string, number>>;
}

export async function readSubscription(
  client: ClientBase,
  name: string,
): Promise<StreamSubscription | undefined> {
  const hasStats = (await majorVersion(client)) >= 15;
  // The views are read as JSON, because older versions lack `leader_pid` and the conflict columns.
  const { rows } = await client.query<
    Omit<StreamSubscription, 'errors' | 'conflicts'> & { stats: Record<string, unknown> | null }
  >(
    `SELECT s.subenabled AS enabled, s.subslotname::text AS slot, s.subsynccommit AS "synchronousCommit",
            s.subconninfo AS conninfo, 
            ${hasStats ? '(SELECT to_jsonb(c) FROM pg_stat_subscription_stats c WHERE c.subid = s.oid)' : 'NULL'} AS stats,
            EXISTS (SELECT FROM pg_stat_subscription w
                     WHERE w.subid = s.oid AND w.pid IS NOT NULL AND w.relid IS NULL 
                       AND to_jsonb(w) ->> 'leader_pid' IS NULL) AS running
       FROM pg_subscription s
      WHERE s.subname = $1 AND s.subdbid = ${currentDatabaseOid}`,
    [name],
  );
  const [row] = rows;
  if (!row) return undefined;
  const { stats, ...rest } = row;
  const counters = Object.entries(stats ?? {}).filter(
    (entry): entry is [string, number] => typeof entry[1] === 'number' && entry[1] > 0,
  );
  const conflicts = counters.filter(([key]) => key.startsWith('confl_'));
  return {
    ...rest,
    errors: hasStats ? (counters.find(([key]) => key === 'apply_error_count')?.[1] ?? 0) : undefined,
    conflicts: Object.fromEntries(conflicts.map(([key, count]) => [key.slice('confl_'.length), count])),
  };
}

/**
 * The bookkeeping fact that records a subscription's creation. A later subscription must not reuse the slot,
 * because some of its changes may already have been applied.
 */
export const subscribedFact = (name: string): string => `stream/${name}`;

/** The value of {@link subscribedFact}: the primary on which the subscription was created. */
interface SubscribedPrimary {
  readonly node: string;
  readonly timeline: number;
}

/**
 * Returns whether the subscriber has failed over since the subscription was created. The new primary may lack
 * acknowledged changes, which the slot never sends again. A single promotion of the same node does not count,
 * because Patroni restarts a primary that way.
 */
export async function hasFailedOver(client: ClientBase, node: string, name: string): Promise<boolean> {
  const recorded = await readFact<Partial<SubscribedPrimary>>(client, subscribedFact(name));
  if (recorded?.timeline === undefined) return false;
  const promotions = ((await queryTimeline(client)) ?? Infinity) - recorded.timeline;
  return promotions > (recorded.node === node ? 1 : 0);
}

/**
 * The fact on a subscriber with the LSN up to which it already has the publisher's changes, if that is later than
 * the start of the slot.
 */
export const startLsnFact = 'stream-starts-at';

interface SubscriptionSpec {
  readonly name: string;
  /** Defaults to the name of the subscription. */
  readonly slot?: string;
  /** Whether a new subscription gets its own owner. */
  readonly usesApplyRole?: boolean;
  readonly conninfo: string;
  /**
   * Whether the apply worker flushes each commit before the next. Either way, only flushed commits are
   * acknowledged.
   */
  readonly flushesEach: boolean;
}

/**
 * Subscribes to an existing slot. No slot is created, so the subscription and its fact can commit together.
 * `disable_on_error` is not used, because a publisher crash could then disable the subscription permanently.
 * https://www.postgresql.org/docs/17/sql-createsubscription.html
 */
export async function createSubscription(
  client: ClientBase,
  node: string,
  spec: SubscriptionSpec,
  sender: { readonly version: number; readonly publications: readonly string[] },
): Promise<void> {
  const name = client.escapeIdentifier(spec.name);
  const version = await majorVersion(client);
  const options = [
    `slot_name = ${client.escapeIdentifier(spec.slot ?? spec.name)}, create_slot = false, copy_data = false, enabled = true`,
    `synchronous_commit = '${commitLevel(spec.flushesEach)}'`,
    ...(version >= 14 ? [`streaming = ${version >= 16 ? 'parallel' : 'on'}`] : []),
    // The clusters subscribe to each other. Disabling the inactive one's publication prevents loops, and this
    // is a second safeguard. It is silently ignored with an older publisher.
    ...(Math.min(version, sender.version) >= 16 ? ['origin = none'] : []),
  ];
  // CREATE SUBSCRIPTION expects the publisher's current tables, but its partitions can be ahead of the slot. In
  // that case, the command gets only the last publication, that of the markers, and the local tables are added.
  const addsLocalTables = await replicatesPartitions(client);
  const create = async (): Promise<void> => {
    // The statement contains the password.
    await client.query(suppressLogging);
    await client.query(
      `CREATE SUBSCRIPTION ${name} CONNECTION ${client.escapeLiteral(spec.conninfo)}
         PUBLICATION ${sender.publications.slice(addsLocalTables ? -1 : 0).join(', ')} WITH (${options.join(', ')})`,
    );
    if (addsLocalTables) {
      await client.query(
        `ALTER SUBSCRIPTION ${name} SET PUBLICATION ${sender.publications.join(', ')} WITH (refresh = false);
         ${subscribeTo(`${replicatedOids} UNION SELECT '${journalTable}'::regclass`)}`,
      );
    }
    await client.query(
      `SELECT pg_replication_origin_advance('pg_' || s.oid, (f.value #>> '{}')::pg_lsn) FROM pg_subscription s, ${factTable} f
        WHERE s.subname = $1 AND s.subdbid = ${currentDatabaseOid} AND f.name = '${startLsnFact}'`,
      [spec.name],
    );
    if (spec.usesApplyRole) await transferToApplyRole(client, name);
    await client.query(hideSubscriptionSql(spec.name));
    await writeFact(client, subscribedFact(spec.name), { node, timeline: await queryTimeline(client) });
  };
  await translatingErrors(whileDdlPaused(client, 'create the subscription', create));
}

/** Enables an existing subscription and updates the options that differ. */
export async function alterSubscription(
  client: ClientBase,
  current: StreamSubscription,
  spec: SubscriptionSpec,
): Promise<void> {
  const name = client.escapeIdentifier(spec.name);
  const level = commitLevel(spec.flushesEach);
  const statements: string[] = [];
  if (current.conninfo !== spec.conninfo)
    statements.push(`CONNECTION ${client.escapeLiteral(spec.conninfo)}`);
  if (current.synchronousCommit !== level) statements.push(`SET (synchronous_commit = '${level}')`);
  if (!current.enabled) statements.push('ENABLE');
  if (statements.length === 0) return;
  await runDdl(client, async () => {
    await client.query(suppressLogging);
    for (const statement of statements) await client.query(`ALTER SUBSCRIPTION ${name} ${statement}`);
  });
}

/** Changes the publisher of a disabled subscription, and enables it in the same transaction as `record`. */
export const redirectSubscription = (
  client: ClientBase,
  name: string,
  conninfo: string,
  record: () => Promise<void>,
): Promise<void> =>
  runDdl(client, async () => {
    const alter = `ALTER SUBSCRIPTION ${client.escapeIdentifier(name)}`;
    await client.query(suppressLogging);
    await client.query(`${alter} CONNECTION ${client.escapeLiteral(conninfo)}; ${alter} ENABLE`);
    await record();
  });

/** Idempotent. */
export async function disableSubscription(client: ClientBase, name: string): Promise<void> {
  if ((await readSubscription(client, name))?.enabled !== true) return;
  await runDdl(client, async () => {
    await client.query(`ALTER SUBSCRIPTION ${client.escapeIdentifier(name)} DISABLE`);
  });
}

/**
 * Drops a subscription without contacting the publisher, which may be unreachable. The caller must drop the
 * slot. Idempotent.
 * https://www.postgresql.org/docs/17/logical-replication-subscription.html#LOGICAL-REPLICATION-SUBSCRIPTION-SLOT
 */
export async function dropSubscription(client: ClientBase, name: string): Promise<void> {
  if ((await readSubscription(client, name)) === undefined) return;
  const subscription = client.escapeIdentifier(name);
  await runDdl(client, async () => {
    await client.query(`ALTER SUBSCRIPTION ${subscription} DISABLE`);
    await client.query(`ALTER SUBSCRIPTION ${subscription} SET (slot_name = NONE)`);
    await client.query(showSubscriptionSql(name));
    await client.query(`DROP SUBSCRIPTION IF EXISTS ${subscription}`);
    await dropApplyRole(client);
  });
}

export async function forgetSubscription(client: ClientBase, name: string): Promise<void> {
  if (await hasBookkeeping(client)) await dropFacts(client, [subscribedFact(name)]);
}

const commitLevel = (flushesEach: boolean): string => (flushesEach ? 'on' : 'off');

/** Before PostgreSQL 14, a failure to connect to the publisher has no specific SQLSTATE. */
const isConnectionFailure = (error: unknown): boolean =>
  hasSqlState(
    error,
    'connection_failure',
    'sqlclient_unable_to_establish_sqlconnection',
    'protocol_violation',
  ) ||
  (hasSqlState(error, 'internal_error') && messageOf(error).includes('could not connect to the publisher'));

const runDdl = (client: ClientBase, body: () => Promise<void>): Promise<void> =>
  translatingErrors(
    transaction(client, async () => {
      await client.query(bypassDdlGuard);
      await body();
    }),
  );

/** Translates failures to connect to the publisher. */
async function translatingErrors(work: Promise<void>): Promise<void> {
  try {
    await work;
  } catch (error) {
    if (!isConnectionFailure(error)) throw error;
    // An older libpq takes `sslrootcert=system` for a file name, and quotes it in its error.
    if (messageOf(error).includes('"system"')) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `could not set up the subscription, because libpq on the subscriber is older than version 16 and cannot use the system trust store: ${messageOf(error)}`,
        'Set settings.tls.ca for the publishing cluster to the path of a CA bundle, and install the bundle at the same path on the subscriber nodes.',
      );
    }
    throw new RollgateError(
      // An unreachable publisher is worth a retry, but a rejected login is not.
      isRejection(messageOf(error)) ? 'SYSTEM_REFUSED' : 'SYSTEM_UNREACHABLE',
      `could not set up the subscription: ${messageOf(error)}`,
      'Make sure that the source and target primaries can connect to each other with the addresses and roles in the cluster files.',
    );
  }
}

const isRejection = (message: string): boolean =>
  message.includes('FATAL:') && !/starting up|shutting down|recovery/.test(message);

/**
 * Returns the connection string with which a subscriber connects to a node. It contains the password, so
 * never log it or include it in an activity result. PostgreSQL stores it in a superuser-only column of
 * `pg_subscription` until the subscription is dropped. The TLS files must exist at the same paths on the
 * subscriber as on the worker. See https://www.postgresql.org/docs/17/catalog-pg-subscription.html and
 * https://www.postgresql.org/docs/17/libpq-connect.html#LIBPQ-PARAMKEYWORDS
 */
export async function subscriptionConninfo(
  sessions: Sessions,
  cluster: ClusterSpec,
  node: string,
): Promise<string> {
  const { user, database, tls, connectTimeout } = settingsOf(cluster);
  const { host, port, password } = await sessions.config(cluster, nodeSpec(cluster, node), applicationName);
  return formatConninfo(
    new Map([
      ['host', host ?? ''],
      ['port', String(port)],
      ['dbname', database],
      ['user', user],
      ...(typeof password === 'string' ? [['password', password] as const] : []),
      // The minimum timeout of libpq is 2 s.
      ['connect_timeout', String(Math.max(2, Math.ceil(connectTimeout / 1000)))],
      ...tlsParameters(tls),
    ]),
  );
}

function tlsParameters(tls: PostgresSettings['tls']): (readonly [string, string])[] {
  if (tls === undefined) return [['sslmode', 'disable']];
  const { ca, cert, key } = tls;
  return [
    ['sslmode', tls.rejectUnauthorized ? verifyingMode(tls) : 'require'],
    // Without a CA file, use the system trust store, as the worker does.
    ...(tls.rejectUnauthorized ? [['sslrootcert', ca ?? 'system'] as const] : []),
    ...(cert === undefined ? [] : [['sslcert', cert] as const]),
    ...(key === undefined ? [] : [['sslkey', key] as const]),
  ];
}

export const isApplying = (client: ClientBase, subscription: string): Promise<boolean> =>
  yieldsRows(
    client,
    `SELECT FROM pg_stat_subscription w JOIN pg_subscription s ON s.oid = w.subid
       JOIN pg_database d ON d.oid = s.subdbid AND d.datname = current_database()
      WHERE s.subname = $1 AND w.pid IS NOT NULL`,
    [subscription],
  );
