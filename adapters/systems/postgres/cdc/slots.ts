import { type ClientBase, escapeLiteral } from 'pg';
import { queryRows, scalar } from '../server/query.js';

export interface SlotDefinition {
  readonly name: string;
  readonly database: string;
  readonly plugin: string;
  readonly twoPhase: boolean;
  readonly failover: boolean;
}

export interface UserSlot extends SlotDefinition {
  /** The `confirmed_flush_lsn`. */
  readonly confirmed: string;
  /** The `application_name` of the consumer, or `null` if no WAL sender uses the slot. */
  readonly consumer: string | null;
  /** The LSN up to which the WAL sender has sent changes. */
  readonly sent: string;
}

/**
 * An SQL condition that matches the slots (`s`) that a major upgrade moves. Recreating an invalidated slot would
 * hide that its consumer has missed changes.
 */
export const isUserSlot = `(s.slot_type = 'logical' AND NOT s.temporary AND s.wal_status IS DISTINCT FROM 'lost'
  AND NOT starts_with(s.slot_name, 'rollgate_'))`;

export const hasUserSlots = `EXISTS (SELECT FROM pg_replication_slots s WHERE ${isUserSlot})`;

export const readUserSlots = (
  client: ClientBase,
  scope: 'database' | 'server' = 'database',
): Promise<UserSlot[]> =>
  queryRows(
    client,
    `SELECT s.slot_name AS name, s.database, s.plugin, to_jsonb(s) @> '{"two_phase": true}' AS "twoPhase",
            to_jsonb(s) @> '{"failover": true}' AS failover, coalesce(s.confirmed_flush_lsn, '0/0') AS confirmed,
            r.application_name AS consumer, coalesce(r.sent_lsn, '0/0') AS sent
       FROM pg_replication_slots s LEFT JOIN pg_stat_replication r ON r.pid = s.active_pid
      WHERE ${isUserSlot} AND ($1 OR s.database = current_database()) ORDER BY 1`,
    [scope === 'server'],
  );

export const namesOf = (slots: readonly { readonly name: string }[]): string[] =>
  slots.map(({ name }) => name);

export const databasesOf = (slots: readonly SlotDefinition[]): string[] => [
  ...new Set(slots.map(({ database }) => database)),
];

export const usesPublications = ({ plugin }: SlotDefinition): boolean => plugin === 'pgoutput';

/**
 * `pg_recvlogical` writes each message as it arrives, and confirms immediately when a server shuts down. Other
 * consumers may discard a queue of received changes when they are disconnected.
 */
export const writesOnReceipt = ({ consumer }: UserSlot): boolean => consumer === 'pg_recvlogical';

/** Whether the write pause of a blue/green cutover lasts until the consumer has confirmed the last change. */
export const mustConfirmInPause = (slot: UserSlot): boolean =>
  !usesPublications(slot) && !writesOnReceipt(slot);

export function createSlotSql({ name, plugin, twoPhase, failover }: SlotDefinition, major: number): string {
  const options = [false, ...(major >= 14 ? [twoPhase] : []), ...(major >= 17 ? [failover] : [])];
  return `SELECT pg_create_logical_replication_slot(${escapeLiteral(name)}, ${escapeLiteral(plugin)}, ${options.join(', ')})
    WHERE NOT EXISTS (SELECT FROM pg_replication_slots WHERE slot_name = ${escapeLiteral(name)})`;
}

export const flushedLsn = async (client: ClientBase): Promise<string> =>
  (await scalar<string>(client, 'SELECT pg_current_wal_flush_lsn()')) ?? '';
