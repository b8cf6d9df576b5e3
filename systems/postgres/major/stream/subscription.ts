import type { ClientBase } from 'pg';
import { type ClusterSpec, messageOf, nodeSpec, RollgateError } from '../../../../core/index.js';
import { formatConninfo } from '../../server/conninfo.js';
import { passGuard } from '../../server/objects.js';
import { timelineOf } from '../../server/primary.js';
import { currentDatabaseOid, hasSqlState, majorVersion, transaction } from '../../server/query.js';
import { applicationName, type Sessions, settingsOf } from '../../server/sessions.js';
import type { PostgresSettings } from '../../settings.js';
import { dropFacts, hasBookkeeping, readFact, unlogged, writeFact } from '../bookkeeping.js';

/** What the receiver has: https://www.postgresql.org/docs/17/catalog-pg-subscription.html */
export interface StreamSubscription {
  readonly enabled: boolean;
  readonly slot: string | null;
  readonly synchronousCommit: string;
  readonly conninfo: string;
  /** Its leading apply worker runs. */
  readonly running: boolean;
  /** How often it could not apply, since it was made; `undefined`: the server does not count that (before 15). */
  readonly errors: number | undefined;
  /** Kinds of conflict and how often, as far as the version counts them (18 does). */
  readonly conflicts: Readonly<Record<string, number>>;
}

export async function readSubscription(
  client: ClientBase,
  name: string,
): Promise<StreamSubscription | undefined> {
  const counts = (await majorVersion(client)) >= 15;
  // As documents, because `leader_pid` and the columns for conflicts are not there in every version.
  const { rows } = await client.query<
    Omit<StreamSubscription, 'errors' | 'conflicts'> & { stats: Record<string, unknown> | null }
  >(
    `SELECT s.subenabled AS enabled, s.subslotname::text AS slot, s.subsynccommit AS "synchronousCommit",
            s.subconninfo AS conninfo, 
            ${counts ? '(SELECT to_jsonb(c) FROM pg_stat_subscription_stats c WHERE c.subid = s.oid)' : 'NULL'} AS stats,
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
  const counted = Object.entries(stats ?? {}).filter(
    (entry): entry is [string, number] => typeof entry[1] === 'number' && entry[1] > 0,
  );
  return {
    ...rest,
    errors: counts ? (counted.find(([key]) => key === 'apply_error_count')?.[1] ?? 0) : undefined,
    conflicts: Object.fromEntries(
      counted.flatMap(([key, value]) =>
        key.startsWith('confl_') ? [[key.slice('confl_'.length), value]] : [],
      ),
    ),
  };
}

/** That a subscription was made here once: its slot cannot be begun anew, because some of it may have been applied. */
export const subscribedFact = (name: string): string => `stream/${name}`;

/** By which server the fact was written. */
interface Receiver {
  readonly node: string;
  readonly timeline: number;
}

/**
 * Whether a replica has taken the place of the server that has confirmed what it applied. It may lack the last of that, and a
 * slot does not send again what was confirmed. One promotion of the same server is no such thing: Patroni restarts it so.
 */
export async function isReplaced(client: ClientBase, node: string, name: string): Promise<boolean> {
  const before = await readFact<Partial<Receiver>>(client, subscribedFact(name));
  if (before?.timeline === undefined) return false;
  const promotions = ((await timelineOf(client)) ?? Infinity) - before.timeline;
  return promotions > (before.node === node ? 1 : 0);
}

interface Wanted {
  readonly name: string;
  readonly conninfo: string;
  /** Its worker flushes each commit before it applies the next one. A commit is reported when it is flushed in any case. */
  readonly waits: boolean;
}

/**
 * Subscribe to a slot that is there, from where it stands: https://www.postgresql.org/docs/17/sql-createsubscription.html.
 * Not with `disable_on_error`, by which a crash of the sender could disable it for good. Without its own slot it can be made in
 * one transaction with the fact of it.
 */
export async function createSubscription(
  client: ClientBase,
  node: string,
  wanted: Wanted,
  sender: { readonly version: number; readonly publications: readonly string[] },
): Promise<void> {
  const name = client.escapeIdentifier(wanted.name);
  const version = await majorVersion(client);
  const options = [
    `slot_name = ${name}, create_slot = false, copy_data = false, enabled = true`,
    `synchronous_commit = '${levelOf(wanted.waits)}'`,
    ...(version >= 14 ? [`streaming = ${version >= 16 ? 'parallel' : 'on'}`] : []),
    // A second bolt against rows that come back. Towards an older sender it is taken without a word, and does nothing.
    ...(Math.min(version, sender.version) >= 16 ? ['origin = none'] : []),
  ];
  await changing(client, async () => {
    // The password is in the text of the statement.
    await client.query(unlogged);
    await client.query(
      `CREATE SUBSCRIPTION ${name} CONNECTION ${client.escapeLiteral(wanted.conninfo)}
         PUBLICATION ${sender.publications.join(', ')} WITH (${options.join(', ')})`,
    );
    await writeFact(client, subscribedFact(wanted.name), { node, timeline: await timelineOf(client) });
  });
}

/** Give one that is there the options that are wanted now; what is so already is not touched. */
export async function alterSubscription(
  client: ClientBase,
  now: StreamSubscription,
  wanted: Wanted,
): Promise<void> {
  const name = client.escapeIdentifier(wanted.name);
  const statements = [
    ...(now.conninfo === wanted.conninfo ? [] : [`CONNECTION ${client.escapeLiteral(wanted.conninfo)}`]),
    ...(now.synchronousCommit === levelOf(wanted.waits)
      ? []
      : [`SET (synchronous_commit = '${levelOf(wanted.waits)}')`]),
    ...(now.enabled ? [] : ['ENABLE']),
  ];
  if (statements.length === 0) return;
  await changing(client, async () => {
    await client.query(unlogged);
    for (const statement of statements) await client.query(`ALTER SUBSCRIPTION ${name} ${statement}`);
  });
}

/**
 * Drop it without a word to its sender, who may be gone; the slot is dropped over there, by itself. Idempotent.
 * https://www.postgresql.org/docs/17/logical-replication-subscription.html#LOGICAL-REPLICATION-SUBSCRIPTION-SLOT
 */
export async function dropSubscription(client: ClientBase, name: string): Promise<void> {
  if ((await readSubscription(client, name)) === undefined) return;
  const subscription = client.escapeIdentifier(name);
  await changing(client, async () => {
    await client.query(`ALTER SUBSCRIPTION ${subscription} DISABLE`);
    await client.query(`ALTER SUBSCRIPTION ${subscription} SET (slot_name = NONE)`);
    await client.query(`DROP SUBSCRIPTION IF EXISTS ${subscription}`);
  });
}

export async function forgetSubscription(client: ClientBase, name: string): Promise<void> {
  if (await hasBookkeeping(client)) await dropFacts(client, [subscribedFact(name)]);
}

const levelOf = (waits: boolean): string => (waits ? 'on' : 'off');

/** Before PostgreSQL 14, a failure to connect to the publisher has no specific SQLSTATE. */
const isConnectionFailure = (error: unknown): boolean =>
  hasSqlState(
    error,
    'connection_failure',
    'sqlclient_unable_to_establish_sqlconnection',
    'protocol_violation',
  ) ||
  (hasSqlState(error, 'internal_error') && messageOf(error).includes('could not connect to the publisher'));

async function changing(client: ClientBase, body: () => Promise<void>): Promise<void> {
  try {
    await transaction(client, async () => {
      await client.query(passGuard);
      await body();
    });
  } catch (error) {
    if (!isConnectionFailure(error)) throw error;
    if (messageOf(error).includes('"system"')) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `could not set up the subscription, because libpq on the subscriber is older than version 16 and cannot use the system trust store: ${messageOf(error)}`,
        'Set settings.tls.ca for the publishing cluster to the path of a CA bundle, and install the bundle at the same path on the subscriber nodes.',
      );
    }
    throw new RollgateError(
      // Where there was no answer there may be one later; an answer stays the same.
      isRefusal(messageOf(error)) ? 'SYSTEM_REFUSED' : 'SYSTEM_UNREACHABLE',
      `could not set up the subscription: ${messageOf(error)}`,
      'Make sure that the source and target primaries can connect to each other with the addresses and roles in the cluster files.',
    );
  }
}

/** The sender has answered, and with more than that it is not ready yet. */
const isRefusal = (message: string): boolean =>
  message.includes('FATAL:') && !/starting up|shutting down|recovery/.test(message);

/**
 * How the receiving server itself connects to the sending one. PostgreSQL keeps it, the password included, in
 * pg_subscription, a column of which is for superusers alone; dropped with the subscription. Files of TLS are read
 * by the receiving server, so they must be there under the same paths as on the worker's host.
 * https://www.postgresql.org/docs/17/catalog-pg-subscription.html and
 * https://www.postgresql.org/docs/17/libpq-connect.html#LIBPQ-PARAMKEYWORDS
 *
 * Never log or return it.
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
      // Below 2 s libpq waits for 2 s.
      ['connect_timeout', String(Math.max(2, Math.ceil(connectTimeout / 1000)))],
      ...tlsOf(tls),
    ]),
  );
}

function tlsOf(tls: PostgresSettings['tls']): (readonly [string, string])[] {
  if (tls === undefined) return [['sslmode', 'disable']];
  const { ca, cert, key } = tls;
  return [
    ['sslmode', tls.rejectUnauthorized ? 'verify-full' : 'require'],
    // Without a file of its own the worker trusts what its system trusts.
    ...(tls.rejectUnauthorized ? [['sslrootcert', ca ?? 'system'] as const] : []),
    ...(cert === undefined ? [] : [['sslcert', cert] as const]),
    ...(key === undefined ? [] : [['sslkey', key] as const]),
  ];
}
