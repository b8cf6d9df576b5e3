import { type ClientBase, escapeIdentifier } from 'pg';
import type { ClusterSpec, Direction, EffectContext, TableSize } from '../../../../core/index.js';
import { RollgateError, senderOf } from '../../../../core/index.js';
import { waitUntil } from '../../../../util/poll.js';
import { lookPublication, markerPublication, passGuard, streamName } from '../../server/objects.js';
import { onPrimary } from '../../server/primary.js';
import { hasSqlState, scalar, transaction } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import {
  formerMarkerTable,
  isOfExtension,
  isOfFormerKind,
  mark,
  markerTable,
  quotedName,
  userTables,
} from '../bookkeeping.js';
import { readSideState } from '../cutover/side-state.js';
import { queryTableSizes } from '../pages.js';
import { operations } from './muting.js';

const quoted = (table: string): string => table.split('.').map(escapeIdentifier).join('.');

/**
 * The tables that are copied, carried by the stream and compared: every table with rows of its own, partitions among
 * them. Left out are the tables of extensions, which `CREATE EXTENSION` makes and fills on the other side, and what
 * is not logged or temporary, which no replication carries. Pages and bytes are those of now.
 */
export function replicatedTables(client: ClientBase): Promise<TableSize[]> {
  const from = `${userTables} AND c.relpersistence = 'p' AND NOT ${isOfExtension('pg_class', 'c.oid')}
      ORDER BY n.nspname COLLATE "C", c.relname COLLATE "C"`;
  return queryTableSizes(client, { name: quotedName(), oid: 'c.oid', from });
}

/**
 * The publications of a direction on its sender, in one commit. That of the rows has exactly the replicated tables, each under
 * its own name: `FOR ALL TABLES` would send the other side's markers back. It is mute if the sender is closed, see muting.ts.
 * Idempotent; one that is there already gets the tables of now, and stays as mute as it is.
 * https://www.postgresql.org/docs/17/sql-createpublication.html
 * @param only creates only the publication of this name
 * @throws CUT_REFUSED when a table is locked by maintenance; SYSTEM_REFUSED when a publication of that name is not ours
 */
export async function makePublication(
  sessions: Sessions,
  sender: ClusterSpec,
  direction: Direction,
  ctx: EffectContext,
  only?: string,
): Promise<void> {
  ctx.signal.throwIfAborted();
  await onPrimary(sessions, sender, (client) =>
    transaction(client, async () => {
      await client.query(`SET LOCAL lock_timeout = '5s'; ${passGuard}`);
      for (const wanted of await wantedPublications(client, direction))
        if (only === undefined || wanted.name === only) await publish(client, wanted);
    }),
  ).catch((error: unknown) => {
    if (!hasSqlState(error, 'lock_not_available')) throw error;
    throw new RollgateError(
      'CUT_REFUSED',
      'could not create the publication: timed out after 5 s waiting for a table lock',
      'Wait for maintenance commands such as VACUUM, ANALYZE or CREATE INDEX to finish. rollgate retries automatically.',
      { cause: error },
    );
  });
}

interface Publication {
  readonly name: string;
  readonly tables: readonly string[];
  readonly isMute?: boolean;
}

async function wantedPublications(client: ClientBase, direction: Direction): Promise<Publication[]> {
  const name = streamName(direction);
  const tables = (await replicatedTables(client)).map((t) => t.table);
  if (await isOfFormerKind(client)) return [{ name, tables: [...tables, quoted(formerMarkerTable)] }];
  const { open } = await readSideState(client, senderOf(direction));
  return [
    { name, tables, isMute: !open },
    { name: markerPublication(direction), tables: [quoted(markerTable(direction))] },
    { name: lookPublication(direction), tables },
  ];
}

async function publish(client: ClientBase, { name, tables, isMute = false }: Publication): Promise<void> {
  const there = await readPublication(client, name);
  // ONLY: a child by inheritance is a table of its own in the list.
  const list = (of: readonly string[]): string => `TABLE ${of.map((table) => `ONLY ${table}`).join(', ')}`;
  if (there === undefined) {
    await client.query(
      `CREATE PUBLICATION ${name} ${tables.length > 0 ? `FOR ${list(tables)}` : ''}
         WITH (publish = '${isMute ? '' : operations}', publish_via_partition_root = false);
       COMMENT ON PUBLICATION ${name} IS '${mark}'`,
    );
  } else if (!sameTables(there, tables)) {
    await client.query(
      `ALTER PUBLICATION ${name} ${tables.length > 0 ? `SET ${list(tables)}` : `DROP ${list(there)}`}`,
    );
  }
}

const sameTables = (some: readonly string[], others: readonly string[]): boolean =>
  JSON.stringify([...some].sort()) === JSON.stringify([...others].sort());

/** The tables of a publication of ours. @throws SYSTEM_REFUSED when it is not ours */
async function readPublication(client: ClientBase, name: string): Promise<string[] | undefined> {
  const { rows } = await client.query<{ comment: string | null; tables: string[] }>(
    `SELECT obj_description(p.oid, 'pg_publication') AS comment,
            ARRAY(SELECT ${quotedName()} FROM pg_publication_rel r JOIN pg_class c ON c.oid = r.prrelid
                    JOIN pg_namespace n ON n.oid = c.relnamespace
                   WHERE r.prpubid = p.oid) AS tables
       FROM pg_publication p WHERE p.pubname = $1`,
    [name],
  );
  const [row] = rows;
  if (!row) return undefined;
  if (row.comment === mark) return row.tables;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `publication ${name} already exists and was not created by rollgate`,
    'Rename the publication. rollgate needs this name during a major upgrade.',
  );
}

/** What the sender keeps for the receiver: https://www.postgresql.org/docs/17/view-pg-replication-slots.html */
export interface StreamSlot {
  /** A walsender reads it. */
  readonly active: boolean;
  /** The server has removed WAL that it needs (`max_slot_wal_keep_size`): it is of no more use. */
  readonly lost: boolean;
  /** Bytes of WAL that the receiver has not confirmed; `null`: it has confirmed nothing yet. */
  readonly lag: number | null;
}

export async function readSlot(client: ClientBase, name: string): Promise<StreamSlot | undefined> {
  const { rows } = await client.query<StreamSlot>(
    `SELECT active, coalesce(wal_status = 'lost', false) AS lost,
            pg_wal_lsn_diff(pg_current_wal_lsn(), confirmed_flush_lsn)::float8 AS lag
       FROM pg_replication_slots WHERE slot_name = $1`,
    [name],
  );
  return rows[0];
}

/** It waits for the transactions that write now. */
export async function createSlot(client: ClientBase, name: string): Promise<void> {
  await client.query("SELECT pg_create_logical_replication_slot($1, 'pgoutput')", [name]);
}

/** Drop it, whoever reads it. Idempotent. @throws SYSTEM_REFUSED when its walsender does not leave */
export async function dropSlot(client: ClientBase, name: string, ctx: EffectContext): Promise<void> {
  const tryDrop = async (): Promise<boolean> => {
    const reader = 'SELECT active_pid FROM pg_replication_slots WHERE slot_name = $1';
    const pid = await scalar<number | null>(client, reader, [name]);
    if (pid === undefined) return true;
    if (pid !== null) {
      await client.query('SELECT pg_terminate_backend($1)', [pid]);
      return false;
    }
    try {
      await client.query('SELECT pg_drop_replication_slot($1)', [name]);
      return true;
    } catch (error) {
      // Somebody took it, or dropped it, in between: the next look shows it.
      if (hasSqlState(error, 'object_in_use', 'undefined_object')) return false;
      throw error;
    }
  };
  if (await waitUntil(tryDrop, { timeoutMs: 30_000, pollMs: 20 }, ctx)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `could not drop replication slot ${name}: its WAL sender did not terminate`,
    'Terminate the WAL sender with pg_terminate_backend(), then retry.',
  );
}
