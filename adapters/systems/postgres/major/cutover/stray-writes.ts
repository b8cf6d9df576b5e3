import type { ClientBase } from 'pg';
import { type Direction, messageOf, RollgateError } from '../../../../../core/index.js';
import { auditPublication, auditSlot, streamName, isOwnSlot } from '../../server/objects.js';
import { queryValues, yieldsRows, hasSqlState, scalar, transaction } from '../../server/query.js';
import { legacyMarkerTable } from '../bookkeeping.js';
import { isWriting } from '../stream/muting.js';
import type { FenceFact } from './side-state.js';
import { slotName } from '../databases/scope.js';
import { type Server } from '../../server/primary.js';

/*
 * Detects stray writes, which bypassed the sender's fence. Replication does not reveal them, because a muted
 * publication skips them and the subscriber still acknowledges their LSN. The WAL is therefore decoded
 * through a separate audit slot, with a publication that is never muted.
 * https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-REPLICATION
 */

const dropSlotSql =
  'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1';

/**
 * Retains WAL from the current position of the stream, and decodes it once as a trial. Runs before any client waits.
 * @returns the duration of the trial, ms, which is canceled at `trialMs`
 * @throws SYSTEM_REFUSED
 */
export async function prepareAuditSlot(
  client: ClientBase,
  { node, cluster }: Server,
  direction: Direction,
  trialMs: number,
): Promise<number> {
  const slot = slotName(cluster, auditSlot);
  await client.query(dropSlotSql, [slot]);
  try {
    await client.query(
      'SELECT pg_copy_logical_replication_slot(slot_name, $2, false) FROM pg_replication_slots WHERE slot_name = $1',
      [slotName(cluster, streamName(direction)), slot],
    );
  } catch (error) {
    if (!hasSqlState(error, 'configuration_limit_exceeded')) throw error;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not create replication slot ${slot} on ${node}, which is needed to detect writes that bypass the fence: ${messageOf(error)}`,
      'The active cluster is still accepting writes. Drop an unused replication slot or raise max_replication_slots, then retry.',
      { cause: error },
    );
  }
  const startedAt = performance.now();
  const publication = auditPublication(direction);
  await countChanges(client, { slot, publication }, '0/0', trialMs).catch(async (error: unknown) => {
    if (hasSqlState(error, 'query_canceled')) await shortenNextDecoding(client);
    // The real check reports a missing slot.
    else if (!hasSqlState(error, 'undefined_object')) throw error;
  });
  return performance.now() - startedAt;
}

/**
 * An SQL expression for this transaction's ID, or NULL if an older one is still open. See
 * {@link FenceFact.last}.
 */
export const idIfLast =
  'CASE WHEN pg_snapshot_xmin(pg_current_snapshot()) = pg_current_xact_id() THEN pg_current_xact_id()::text END';

/**
 * Advances {@link FenceFact.last} past `count` later transactions of rollgate's, all of which must have committed.
 * If any other transaction has used an ID in between, the result is not the newest ID, so the WAL is decoded.
 */
export const afterOwnTransactions = (last: string | null | undefined, count: number): string | null =>
  last == null ? null : String(BigInt(last) + BigInt(count));

export const openWriters = (client: ClientBase): Promise<string[]> =>
  queryValues(
    client,
    `SELECT format('%s (pid %s)', coalesce(nullif(a.application_name, ''), a.backend_type), a.pid)
       FROM pg_stat_activity a
      WHERE ${isWriting} AND a.backend_type <> 'autovacuum worker' AND a.backend_type NOT LIKE 'logical replication %'
      ORDER BY a.pid LIMIT 10`,
  );

interface Changes {
  readonly changes: number;
  readonly tables: readonly string[];
}

type StrayWriteCheck =
  /** `last` is the value for {@link FenceFact.last} as of this check. */
  | ({ readonly kind: 'counted'; readonly last: string | null } & Changes)
  | { readonly kind: 'no-slot' }
  | { readonly kind: 'too-slow' };

/** Counts the changes to user tables that the sender has committed after the LSN `afterLsn`. */
export async function countStrayWrites(
  client: ClientBase,
  direction: Direction,
  fence: Pick<FenceFact, 'last' | 'marker'>,
  { afterLsn, decodeMs }: { afterLsn: string; decodeMs: number },
): Promise<StrayWriteCheck> {
  // A snapshot's xmax is one past the newest completed ID, so `last + 1` means that nothing has completed
  // since, and decoding can be skipped. A newer ID does not prove a stray write, because an automatic ANALYZE
  // also uses one.
  const isLatestQuery = 'SELECT pg_snapshot_xmax(pg_current_snapshot())::text::numeric = $1::numeric + 1';
  const lastXid = fence.last ?? null;
  if ((await scalar<boolean | null>(client, isLatestQuery, [lastXid])) === true)
    return { kind: 'counted', changes: 0, tables: [], last: lastXid };
  const isLegacy = fence.marker === undefined;
  const slot = await scalar<string>(
    client,
    `SELECT slot_name FROM pg_replication_slots WHERE ${isOwnSlot('$1')}`,
    [isLegacy ? streamName(direction) : auditSlot],
  );
  // Replication slots are lost in a failover.
  if (slot === undefined) return { kind: 'no-slot' };
  const last = await flushForDecoding(client);
  try {
    const changes = await (isLegacy
      ? countLegacyChanges(client, direction, afterLsn, decodeMs)
      : countChanges(client, { slot, publication: auditPublication(direction) }, afterLsn, decodeMs));
    return { kind: 'counted', ...changes, last };
  } catch (error) {
    if (!hasSqlState(error, 'query_canceled')) throw error;
    await shortenNextDecoding(client);
    return { kind: 'too-slow' };
  }
}

/** Decoding restarts at a record of running transactions. Before PostgreSQL 16, only the server writes one, every 15 s. */
async function shortenNextDecoding(client: ClientBase): Promise<void> {
  if (await yieldsRows(client, "SELECT WHERE to_regproc('pg_log_standby_snapshot') IS NOT NULL"))
    await client.query('SELECT pg_log_standby_snapshot()');
}

/**
 * Flushes the WAL, because decoding would otherwise miss asynchronous commits.
 * @returns the value for {@link FenceFact.last}
 */
export const flushForDecoding = (client: ClientBase): Promise<string | null> =>
  transaction(client, async () => {
    await client.query('SET LOCAL synchronous_commit = local');
    const emit = `SELECT ${idIfLast}, pg_logical_emit_message(true, 'rollgate', '')`;
    return (await scalar<string | null>(client, emit)) ?? null;
  });

const int32At = (index: string): string => `('x' || encode(substr(data, ${index}, 4), 'hex'))::bit(32)::int`;

/**
 * A FROM item with one row (`relation`) for each table that the pgoutput message `data` changes. Insert,
 * Update and Delete messages have the OID at byte 2. Truncate has a count there, and its OIDs start at byte
 * 7. https://www.postgresql.org/docs/18/protocol-logicalrep-message-formats.html
 */
export const changedRelations = `LATERAL (
  SELECT (${int32At("CASE letter WHEN 'T' THEN 3 + 4 * n ELSE 2 END")})::oid::regclass AS relation
    FROM chr(get_byte(data, 0)) AS letter,
         generate_series(1, CASE WHEN letter = 'T' THEN ${int32At('2')} WHEN letter IN ('I', 'U', 'D') THEN 1 END) AS n) AS changed`;

/**
 * Counts the changes after `afterLsn` without advancing the slot. rollgate's own marker rows, which a legacy
 * upgrade publishes with the user's tables, are ignored. `options` holds further pgoutput arguments.
 */
const countChanges = (
  client: ClientBase,
  { slot, publication, options = '' }: { slot: string; publication: string; options?: string },
  afterLsn: string,
  decodeMs: number,
): Promise<Changes> =>
  transaction(client, async () => {
    // SET LOCAL keeps the short timeout from affecting later statements of this session.
    await client.query(`SET LOCAL jit = off; SET LOCAL statement_timeout = ${decodeMs}`);
    const { rows } = await client.query<Changes>(
      `SELECT count(*)::int AS changes, array_agg(DISTINCT relation::text) AS tables
         FROM pg_logical_slot_peek_binary_changes($1, NULL, NULL, 'proto_version', '1', 'publication_names', $2 ${options}),
              ${changedRelations}
        WHERE lsn > $3::pg_lsn AND relation IS DISTINCT FROM to_regclass($4) HAVING count(*) > 0`,
      [slot, publication, afterLsn, legacyMarkerTable],
    );
    return rows[0] ?? { changes: 0, tables: [] };
  });

/**
 * Counts the changes in a legacy upgrade, which has no audit slot and never mutes its publication. The
 * replication slot is in use, so a temporary copy is decoded.
 */
async function countLegacyChanges(
  client: ClientBase,
  direction: Direction,
  afterLsn: string,
  decodeMs: number,
): Promise<Changes> {
  const publication = streamName(direction);
  const slot = `${auditSlot}_${direction}`;
  await client.query("SELECT pg_copy_logical_replication_slot($1, $2, true, 'pgoutput')", [
    publication,
    slot,
  ]);
  try {
    const options = ", 'origin', 'none'";
    return await countChanges(client, { slot, publication, options }, afterLsn, decodeMs);
  } finally {
    // After an error, the server has already dropped the temporary slot.
    await client.query(dropSlotSql, [slot]);
  }
}
