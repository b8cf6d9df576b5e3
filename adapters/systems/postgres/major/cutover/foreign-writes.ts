import type { ClientBase } from 'pg';
import { type Direction, type EffectContext, opposite, type Side } from '../../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { auditPublication, auditSlot, streamName, isOwnSlot } from '../../server/objects.js';
import { formatLsn, queryLsn } from '../../server/primary.js';
import { queryValues, hasSqlState, queryRows } from '../../server/query.js';
import { factTable, isExtensionMember, relationName, userTables } from '../bookkeeping.js';
import { readSlot } from '../stream/publication.js';
import { readSubscription } from '../stream/subscription.js';
import { readSideState } from './side-state.js';
import { changedRelations, flushForDecoding } from './stray-writes.js';
import { countUnlistedLargeObjects } from '../unreplicated/large-objects.js';

/*
 * A write on a fenced cluster is never replicated. To detect one without relying on the fence, the slot
 * `rollgate_look` stays on the cluster for as long as it receives replication. Each call decodes the new WAL,
 * records the tables that were changed by anything but rollgate's subscription, and only then advances the
 * slot. A crash therefore repeats a finding but cannot lose one.
 *
 * The data publication is muted, so decoding uses a separate audit publication.
 */

/**
 * The name prefix of the bookkeeping facts that record each changed table, with the LSN of its latest change.
 */
const findingFact = 'fenced-write/';
/** The LSN up to which an operator has dealt with the findings. It also covers the operator's own repairs. */
export const resolvedFact = 'fenced-writes-resolved';

/** Limits the temporary file in which the server buffers decoded changes. */
const batchBytes = 256 * 2 ** 20;

const fromAuditSlot = `FROM pg_replication_slots WHERE ${isOwnSlot(`'${auditSlot}'`)}`;

const incoming = (side: Side): Direction => (side === 'source' ? 'back' : 'forward');

/**
 * Returns the LSN from which local writes are not replicated, or `undefined` if they are. After a cutover,
 * this is the LSN at which the publication was muted (`fence.muted`). A new target has no fence record and
 * has never accepted writes, so all of its WAL counts.
 */
async function fencedSince(client: ClientBase, side: Side): Promise<string | undefined> {
  const { open, fence } = await readSideState(client, side);
  // A cluster that accepts writes (`open`) has no fence record, and so yields `undefined`.
  return open || fence ? fence?.muted : '0/0';
}

export const isAudited = async (client: ClientBase, side: Side): Promise<boolean> =>
  (await fencedSince(client, side)) !== undefined &&
  (await readSubscription(client, streamName(incoming(side)))) !== undefined;

/** @returns the changed tables that an operator has not dealt with, and whether all WAL since the fence could be read */
export async function findForeignWrites(
  client: ClientBase,
  side: Side,
  ctx: EffectContext,
): Promise<{ tables: string[]; isComplete: boolean }> {
  const since = await fencedSince(client, side);
  // A failover to a lagging standby can lose the fence itself.
  if (since === undefined) return { tables: [], isComplete: false };
  // Without a usable audit slot, only the findings that earlier calls recorded can be reported.
  const isComplete = (await isAudited(client, side)) && (await readSlot(client, auditSlot))?.lost === false;
  if (isComplete) {
    await flushForDecoding(client);
    const { offset: end } = await queryLsn(client, 'SELECT pg_current_wal_flush_lsn()::text');
    // The activity's timeout limits this loop. Progress is kept in the slot.
    await waitUntil(() => auditBatch(client, side, since, end), { pollMs: 50 }, ctx);
  }
  // Select the findings that are newer than both the fence and the last repair. CASE keeps the values of
  // other facts from being cast to an LSN.
  const tables = await queryValues<string>(
    client,
    `SELECT substr(name, length($1) + 1) FROM ${factTable}
      WHERE CASE WHEN starts_with(name, $1) THEN ${jsonToLsn('value')} END
            > greatest($2::pg_lsn, (SELECT ${jsonToLsn('value')} FROM ${factTable} WHERE name = $3))
      ORDER BY 1`,
    [findingFact, since, resolvedFact],
  );
  return { tables, isComplete };
}

/**
 * Lists the new large objects and unpublished tables on a fenced cluster, which decoding does not show. There are
 * none after a cutover or once replication has started, so they bypassed the fence.
 */
export const findUnpublishedData = async (client: ClientBase, side: Side): Promise<string[]> =>
  queryValues(
    client,
    `SELECT 'pg_largeobject' WHERE $2
     UNION ALL
     SELECT ${relationName} FROM ${userTables} AND c.relpersistence = 'p' AND NOT ${isExtensionMember('pg_class', 'c.oid')}
      WHERE c.oid NOT IN (SELECT r.prrelid FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid WHERE p.pubname = $1)
        AND EXISTS (SELECT FROM pg_publication WHERE pubname = $1) AND pg_relation_size(c.oid) > 0`,
    [auditPublication(opposite(incoming(side))), (await countUnlistedLargeObjects(client)) > 0],
  );

const jsonToLsn = (jsonb: string): string => `(${jsonb} #>> '{}')::pg_lsn`;

/** @returns whether the slot has reached the WAL offset `end` */
async function auditBatch(client: ClientBase, side: Side, since: string, end: number): Promise<boolean> {
  const confirmed = await queryLsn(client, `SELECT confirmed_flush_lsn::text ${fromAuditSlot}`);
  const { offset, text: lsn } = formatLsn(BigInt(Math.min(end, confirmed.offset + batchBytes)));
  try {
    const statement = locallyChangedTables(incoming(side));
    const rows = await queryRows<{ name: string; lsn: string }>(client, statement, [since, lsn]);
    // The upsert only raises LSNs. Its second row creates `resolvedFact` for the operator to update, and
    // never overwrites it.
    for (const row of rows) {
      await client.query(
        `INSERT INTO ${factTable} AS fact VALUES ($1, to_jsonb($2::text)), ($3, '"0/0"')
           ON CONFLICT (name) DO UPDATE SET value = excluded.value WHERE ${jsonToLsn('fact.value')} < ${jsonToLsn('excluded.value')}`,
        [`${findingFact}${row.name}`, row.lsn, resolvedFact],
      );
    }
    await client.query(
      `SELECT pg_replication_slot_advance(slot_name, $1) ${fromAuditSlot} AND confirmed_flush_lsn < $1`,
      [lsn],
    );
  } catch (error) {
    // Another audit is reading the slot.
    if (hasSqlState(error, 'object_in_use')) return false;
    throw error;
  }
  return offset === end;
}

/**
 * Selects the tables changed between the LSNs $1 and $2 by anything but the subscription. A replicated
 * transaction has an Origin (`O`) message with the subscription's origin name at byte 10.
 * https://www.postgresql.org/docs/18/protocol-logicalrep-message-formats.html
 */
const locallyChangedTables = (stream: Direction): string => `
  WITH message AS (
    SELECT lsn, xid::text, chr(get_byte(data, 0)) AS kind,
           CASE WHEN chr(get_byte(data, 0)) IN ('O', 'T') THEN data ELSE substr(data, 1, 5) END AS data
      FROM pg_logical_slot_peek_binary_changes((SELECT slot_name ${fromAuditSlot}), $2, NULL,
             'proto_version', '1', 'publication_names', '${auditPublication(opposite(stream))}')
  ), change AS (
    SELECT *, bool_or(kind = 'O' AND substr(data, 10) IN (
             SELECT convert_to('pg_' || oid, 'UTF8') || decode('00', 'hex') FROM pg_subscription WHERE subname = '${streamName(stream)}'
           )) OVER (PARTITION BY xid) AS replicated, max(lsn) OVER (PARTITION BY xid) AS committed
      FROM message
  )
  SELECT relation::text AS name, max(committed)::text AS lsn FROM change, ${changedRelations}
   WHERE NOT replicated AND committed > $1::pg_lsn
   GROUP BY 1`;
