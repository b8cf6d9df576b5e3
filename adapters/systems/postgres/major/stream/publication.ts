import { type ClientBase, escapeIdentifier, escapeLiteral } from 'pg';
import type { ClusterSpec, Direction, EffectContext, TableSize } from '../../../../../core/index.js';
import { RollgateError, senderOf } from '../../../../../core/index.js';
import { auditPublication, markerPublication, streamName, isOwnSlot } from '../../server/objects.js';
import { takeSlot } from '../../server/end-sessions.js';
import { locatePrimary } from '../../server/primary.js';
import { queryValues } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import {
  legacyMarkerTable,
  isExtensionMember,
  isLegacyUpgrade,
  ownerComment,
  markerTable,
  quotedName,
  userTables,
} from '../bookkeeping.js';
import { readSideState } from '../cutover/side-state.js';
import { queryTableSizes } from '../pages.js';
import { allOperations } from './muting.js';
import { catalogScan, hasJournal, refreshBaseline, whileDdlPaused } from '../ddl/journal.js';
import { journalTable } from '../ddl/routines.js';

/*
 * Only the data publication is ever muted, not those for markers and the audit. The audit publication is only
 * decoded locally.
 */

const quoted = (table: string): string => table.split('.').map(escapeIdentifier).join('.');

const replicated = `${userTables} AND c.relpersistence = 'p' AND NOT ${isExtensionMember('pg_class', 'c.oid')}
  ORDER BY n.nspname COLLATE "C", c.relname COLLATE "C"`;

/**
 * Returns the tables that are copied, replicated and validated, with their current sizes. Partitions are
 * included. Extension tables are excluded because CREATE EXTENSION populates them, as are unlogged and
 * temporary tables, which cannot be replicated. See unreplicated/synchronize.ts for their rows.
 */
export function replicatedTables(client: ClientBase): Promise<TableSize[]> {
  return queryTableSizes(client, { name: quotedName(), oid: 'c.oid', from: replicated });
}

/**
 * Creates the publications of a direction in one transaction: one for user data, one for marker rows, and one
 * for auditing the fence. The data publication lists each table, because FOR ALL TABLES would send the other
 * cluster's markers back. On a fenced cluster, it starts muted (see muting.ts). For an existing publication,
 * only the table list is updated. https://www.postgresql.org/docs/17/sql-createpublication.html
 * @param only creates only the publication of this name
 * @throws CUT_REFUSED if a maintenance command has locked a table
 * @throws SYSTEM_REFUSED if a user's publication has the same name
 */
export async function ensurePublications(
  sessions: Sessions,
  sender: ClusterSpec,
  direction: Direction,
  ctx: EffectContext,
  only?: string,
): Promise<void> {
  ctx.signal.throwIfAborted();
  const { withClient } = await locatePrimary(sessions, sender);
  await withClient(async (client) => {
    const listOutdated = async (): Promise<Publication[]> => {
      const outdated: Publication[] = [];
      for (const wanted of await wantedPublications(client, direction)) {
        if (only !== undefined && wanted.name !== only) continue;
        const existing = await readPublication(client, wanted.name);
        if (!existing || !sameTables(existing, wanted.tables)) outdated.push(wanted);
      }
      return outdated;
    };
    // Restarting synchronous replication must neither commit nor wait for a lock, because commits hang until then.
    if ((await listOutdated()).length === 0) return;
    if ((await readPublication(client, auditPublication(direction))) === undefined)
      await refreshBaseline(client, ctx);
    await whileDdlPaused(client, 'create the publication', async () => {
      for (const wanted of await listOutdated()) await publish(client, wanted);
    });
  }, catalogScan);
}

interface Publication {
  readonly name: string;
  readonly tables: readonly string[];
  readonly isMute?: boolean;
}

async function wantedPublications(client: ClientBase, direction: Direction): Promise<Publication[]> {
  const name = streamName(direction);
  const tables = await queryValues<string>(client, `SELECT ${quotedName()} FROM ${replicated}`);
  // An upgrade that an earlier release started keeps its single publication, which is never muted.
  if (await isLegacyUpgrade(client)) return [{ name, tables: [...tables, quoted(legacyMarkerTable)] }];
  if (await hasJournal(client)) tables.push(quoted(journalTable));
  const { open } = await readSideState(client, senderOf(direction));
  return [
    { name, tables, isMute: !open },
    { name: markerPublication(direction), tables: [quoted(markerTable(direction))] },
    { name: auditPublication(direction), tables },
  ];
}

async function publish(client: ClientBase, { name, tables, isMute = false }: Publication): Promise<void> {
  const existing = await readPublication(client, name);
  // Use ONLY, because inheritance children are listed separately.
  const list = (names: readonly string[]): string =>
    `TABLE ${names.map((table) => `ONLY ${table}`).join(', ')}`;
  if (existing === undefined) {
    await client.query(
      `CREATE PUBLICATION ${name} ${tables.length > 0 ? `FOR ${list(tables)}` : ''}
         WITH (publish = '${isMute ? '' : allOperations}', publish_via_partition_root = false);
       COMMENT ON PUBLICATION ${name} IS '${ownerComment}'`,
    );
  } else {
    await client.query(
      `ALTER PUBLICATION ${name} ${tables.length > 0 ? `SET ${list(tables)}` : `DROP ${list(existing)}`}`,
    );
  }
}

const sameTables = (a: readonly string[], b: readonly string[]): boolean =>
  JSON.stringify([...a].sort()) === JSON.stringify([...b].sort());

/**
 * Returns the tables of a publication, or `undefined` if it does not exist.
 * @throws SYSTEM_REFUSED if rollgate did not create it
 */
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
  if (row.comment === ownerComment) return row.tables;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `publication ${name} already exists and was not created by rollgate`,
    'Rename the publication. rollgate needs this name during a major upgrade.',
  );
}

/** https://www.postgresql.org/docs/17/view-pg-replication-slots.html */
export interface StreamSlot {
  readonly active: boolean;
  /** Whether the slot is unusable because WAL that it needs was removed (`max_slot_wal_keep_size`). */
  readonly lost: boolean;
  /** The bytes of WAL that the subscriber has not acknowledged, or `null` before the first acknowledgment. */
  readonly lag: number | null;
  /** Whether PostgreSQL copies the slot to replicas. `null` before version 17. */
  readonly failover: boolean | null;
}

export async function readSlot(client: ClientBase, name: string): Promise<StreamSlot | undefined> {
  const { rows } = await client.query<StreamSlot>(
    `SELECT active, coalesce(wal_status = 'lost', false) AS lost,
            pg_wal_lsn_diff(pg_current_wal_lsn(), confirmed_flush_lsn)::float8 AS lag,
            (to_jsonb(s) ->> 'failover')::bool AS failover
       FROM pg_replication_slots s WHERE ${isOwnSlot('$1')}`,
    [name],
  );
  return rows[0];
}

/** Waits for all open write transactions. */
export async function createSlot(client: ClientBase, name: string, isFailover = false): Promise<void> {
  const options = isFailover ? ', failover => true' : '';
  await client.query(`SELECT pg_create_logical_replication_slot($1, 'pgoutput'${options})`, [name]);
}

/**
 * Drops a slot, terminating its WAL sender if necessary. Idempotent.
 * @throws SYSTEM_REFUSED if the WAL sender does not exit
 */
export async function dropSlot(client: ClientBase, name: string, ctx: EffectContext): Promise<void> {
  const condition = isOwnSlot(escapeLiteral(name));
  await takeSlot(client, { name, condition, action: 'pg_drop_replication_slot(slot_name)' }, ctx);
}
