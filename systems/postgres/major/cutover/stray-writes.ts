import type { ClientBase } from 'pg';
import { type Direction, messageOf, RollgateError } from '../../../../core/index.js';
import { lookPublication, lookSlot, streamName } from '../../server/objects.js';
import { columnOf, finds, hasSqlState, scalar, transaction } from '../../server/query.js';
import { formerMarkerTable } from '../bookkeeping.js';
import { isWriting } from '../stream/muting.js';
import type { FenceFact } from './side-state.js';

/*
 * Whether anybody has written on a closed side. Its stream does not show that: a mute publication leaves such a write out, and the
 * receiver confirms at once that it is past it. So the log is read by a separate slot, with a publication that is never
 * mute. https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-REPLICATION
 */

const dropLook = 'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = $1';

/**
 * Retains WAL from the current position of the stream, and decodes it once as a trial. Runs before any client waits.
 * @returns the duration of the trial, ms, which is canceled at `trialMs`
 * @throws SYSTEM_REFUSED
 */
export async function keepForLook(
  client: ClientBase,
  node: string,
  direction: Direction,
  trialMs: number,
): Promise<number> {
  await client.query(dropLook, [lookSlot]);
  try {
    await client.query(
      'SELECT pg_copy_logical_replication_slot(slot_name, $2, false) FROM pg_replication_slots WHERE slot_name = $1',
      [streamName(direction), lookSlot],
    );
  } catch (error) {
    if (!hasSqlState(error, 'configuration_limit_exceeded')) throw error;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not create replication slot ${lookSlot} on ${node}, which is needed to detect writes that bypass the fence: ${messageOf(error)}`,
      'The active cluster is still accepting writes. Drop an unused replication slot or raise max_replication_slots, then retry.',
      { cause: error },
    );
  }
  const startedAt = performance.now();
  await count(client, { slot: lookSlot, publication: lookPublication(direction) }, '0/0', trialMs).catch(
    async (error: unknown) => {
      if (hasSqlState(error, 'query_canceled')) await shortenNextDecoding(client);
      // The real check reports a missing slot.
      else if (!hasSqlState(error, 'undefined_object')) throw error;
    },
  );
  return performance.now() - startedAt;
}

/** SQL: the id of this transaction if no earlier one is open any more, else NULL. See {@link FenceFact.last}. */
export const idIfLast =
  'CASE WHEN pg_snapshot_xmin(pg_current_snapshot()) = pg_current_xact_id() THEN pg_current_xact_id()::text END';

/** Sessions that may commit rows at any moment, for a message. What the server itself does writes none of the user's. */
export const openWriters = (client: ClientBase): Promise<string[]> =>
  columnOf(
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

type Strays =
  /** @param last as {@link FenceFact.last}, as far as this look has seen */
  | ({ readonly kind: 'counted'; readonly last: string | null } & Changes)
  | { readonly kind: 'no-slot' }
  | { readonly kind: 'too-slow' };

/** Changes of the user's tables that were committed on the sender behind a position, whoever made them. */
export async function strayWrites(
  client: ClientBase,
  direction: Direction,
  fence: Pick<FenceFact, 'last' | 'marker'>,
  { behind, lookMs }: { behind: string; lookMs: number },
): Promise<Strays> {
  // Usually no transaction has come since. Statistics of autovacuum are one too, so it counts what was written.
  const none = 'SELECT pg_snapshot_xmax(pg_current_snapshot())::text::numeric = $1::numeric + 1';
  const known = fence.last ?? null;
  if ((await scalar<boolean | null>(client, none, [known])) === true)
    return { kind: 'counted', changes: 0, tables: [], last: known };
  const former = fence.marker === undefined;
  const slot = former ? streamName(direction) : lookSlot;
  // Slots do not follow a failover.
  if (!(await finds(client, 'SELECT FROM pg_replication_slots WHERE slot_name = $1', [slot])))
    return { kind: 'no-slot' };
  const last = await flush(client);
  try {
    const changes = await (former
      ? countAsFormerly(client, direction, behind, lookMs)
      : count(client, { slot, publication: lookPublication(direction) }, behind, lookMs));
    return { kind: 'counted', ...changes, last };
  } catch (error) {
    if (!hasSqlState(error, 'query_canceled')) throw error;
    await shortenNextDecoding(client);
    return { kind: 'too-slow' };
  }
}

/** Decoding restarts at a record of running transactions. Before PostgreSQL 16, only the server writes one, every 15 s. */
async function shortenNextDecoding(client: ClientBase): Promise<void> {
  if (await finds(client, "SELECT WHERE to_regproc('pg_log_standby_snapshot') IS NOT NULL"))
    await client.query('SELECT pg_log_standby_snapshot()');
}

/** A slot reads only what is on disk, and a commit need not wait for that. @returns as {@link FenceFact.last} */
export const flush = (client: ClientBase): Promise<string | null> =>
  transaction(client, async () => {
    await client.query('SET LOCAL synchronous_commit = local');
    const emit = `SELECT ${idIfLast}, pg_logical_emit_message(true, 'rollgate', '')`;
    return (await scalar<string | null>(client, emit)) ?? null;
  });

const int32At = (index: string): string => `('x' || encode(substr(data, ${index}, 4), 'hex'))::bit(32)::int`;

/**
 * SQL: one row with the column `relation` for each table that the pgoutput message `data` changes.
 * https://www.postgresql.org/docs/18/protocol-logicalrep-message-formats.html
 */
export const changedRelations = `LATERAL (
  SELECT (${int32At("CASE letter WHEN 'T' THEN 3 + 4 * n ELSE 2 END")})::oid::regclass AS relation
    FROM chr(get_byte(data, 0)) AS letter,
         generate_series(1, CASE WHEN letter = 'T' THEN ${int32At('2')} WHEN letter IN ('I', 'U', 'D') THEN 1 END) AS n) AS changed`;

const count = (
  client: ClientBase,
  { slot, publication, options = '' }: { slot: string; publication: string; options?: string },
  behind: string,
  lookMs: number,
): Promise<Changes> =>
  transaction(client, async () => {
    // With the transaction it ends, so that nothing else has so little time.
    await client.query(`SET LOCAL jit = off; SET LOCAL statement_timeout = ${lookMs}`);
    const { rows } = await client.query<Changes>(
      `SELECT count(*)::int AS changes, array_agg(DISTINCT relation::text) AS tables
         FROM pg_logical_slot_peek_binary_changes($1, NULL, NULL, 'proto_version', '1', 'publication_names', $2 ${options}),
              ${changedRelations}
        WHERE lsn > $3::pg_lsn AND relation IS DISTINCT FROM to_regclass($4) HAVING count(*) > 0`,
      [slot, publication, behind, formerMarkerTable],
    );
    return rows[0] ?? { changes: 0, tables: [] };
  });

/** Where nothing is ever mute, the stream's own slot shows it. That is copied because it is being read; the copy goes with its session. */
async function countAsFormerly(
  client: ClientBase,
  direction: Direction,
  behind: string,
  lookMs: number,
): Promise<Changes> {
  const publication = streamName(direction);
  const slot = `${lookSlot}_${direction}`;
  await client.query("SELECT pg_copy_logical_replication_slot($1, $2, true, 'pgoutput')", [
    publication,
    slot,
  ]);
  try {
    return await count(client, { slot, publication, options: ", 'origin', 'none'" }, behind, lookMs);
  } finally {
    // After an error the server has done that by itself.
    await client.query(dropLook, [slot]);
  }
}
