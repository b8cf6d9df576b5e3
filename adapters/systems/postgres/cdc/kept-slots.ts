import { type ClientBase, escapeLiteral } from 'pg';
import { type EffectContext, messageOf } from '../../../../core/index.js';
import { dropSlot } from '../major/stream/publication.js';
import { majorVersion, queryValues, scalar } from '../server/query.js';
import { createSlotSql, flushedLsn, type SlotDefinition } from './slots.js';

/*
 * A plugin that ignores publications would decode the rows that rollgate replicates to the inactive cluster. The
 * cutover therefore renames its slot, which keeps the unconfirmed changes but locks the consumer out.
 */

const prefix = 'rollgate_kept_';

export const keptName = (name: string): string => prefix + name;
export const maxNameLength = 63 - prefix.length;

/** Returns the original names of the database's kept slots. */
export const readKeptSlots = (client: ClientBase): Promise<string[]> =>
  queryValues(
    client,
    `SELECT substr(slot_name, ${prefix.length + 1}) FROM pg_replication_slots
      WHERE starts_with(slot_name, '${prefix}') AND database = current_database()`,
  );

/** Disconnects the slot's consumer. PostgreSQL copies neither `two_phase` nor `failover`. */
export async function renameSlot(
  client: ClientBase,
  from: string,
  to: string,
  ctx: EffectContext,
): Promise<void> {
  await client.query(
    `SELECT pg_copy_logical_replication_slot($1, $2)
      WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = $2)`,
    [from, to],
  );
  await dropSlot(client, from, ctx);
}

/** Saves the unconfirmed changes up to `lsn` in the data directory, and drops the kept slot, which retains WAL. */
export async function archiveKeptSlot(
  client: ClientBase,
  name: string,
  lsn: string,
  ctx: EffectContext,
): Promise<void> {
  const slot = keptName(name);
  // Each file has its own name, so that a concurrent attempt cannot truncate a complete one.
  const path = await scalar<string>(
    client,
    `SELECT format('%s/%s.%s.csv', current_setting('data_directory'), slot_name, to_char(now(), 'YYYYMMDD"T"HH24MISSUS'))
       FROM pg_replication_slots WHERE slot_name = $1 AND confirmed_flush_lsn < $2 AND wal_status <> 'lost'`,
    [slot, lsn],
  );
  if (path !== undefined)
    await client.query(
      `COPY (SELECT lsn, xid, encode(data, 'escape') AS data
               FROM pg_logical_slot_peek_binary_changes(${escapeLiteral(slot)}, ${escapeLiteral(lsn)}, NULL))
         TO ${escapeLiteral(path)} (FORMAT csv, HEADER)`,
    );
  await dropSlot(client, slot, ctx);
}

/**
 * Reverts the renaming while the cluster is still fenced. A slot with options that a copy lacks is recreated instead.
 * Its consumer reached the last change before the renaming, as for a completed cutover.
 */
export async function restoreKeptSlot(
  client: ClientBase,
  name: string,
  definitions: readonly SlotDefinition[],
  ctx: EffectContext,
): Promise<void> {
  const withOptions = definitions.find((slot) => slot.name === name && (slot.twoPhase || slot.failover));
  if (!withOptions) return renameSlot(client, keptName(name), name, ctx);
  await client.query(createSlotSql(withOptions, await majorVersion(client)));
  await archiveKeptSlot(client, name, await flushedLsn(client), ctx).catch((error: unknown) =>
    // No cluster accepts writes, so this must not prevent the unfencing.
    ctx.warn?.(
      `could not release replication slot ${keptName(name)}, which retains WAL: ${messageOf(error)}`,
    ),
  );
}
