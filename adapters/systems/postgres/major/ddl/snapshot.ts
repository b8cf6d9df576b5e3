import type { ClientBase } from 'pg';
import { hasSqlState, queryRows, scalar, yieldsRows } from '../../server/query.js';
import { quotedName } from '../bookkeeping.js';
import { isPartitionLike } from './baseline.js';
import { hasJournal } from './journal.js';
import { baselineTable } from './routines.js';

/** `name` is the table's current name. Only a partition counts as `dropped`, because its drop is replicated. */
export type SnapshotTable =
  { readonly kind: 'locked'; readonly name: string } | { readonly kind: 'dropped' | 'missing' };

/**
 * Locks the table that had a name at the transaction's snapshot. Queries on `pg_class` see the snapshot, whereas
 * names resolve in the current catalog, where a partition may have been renamed, dropped or replaced.
 * @param table the quoted, qualified name
 */
export async function lockAtSnapshot(client: ClientBase, table: string): Promise<SnapshotTable> {
  for (;;) {
    const [found] = await queryRows<{ oid: number; name: string }>(
      client,
      `SELECT c.oid, c.oid::regclass::text AS name FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
        WHERE c.relname = (parse_ident($1, false))[2]::name AND ${quotedName()} = $1`,
      [table],
    );
    if (!found) return { kind: 'missing' };
    const { oid, name } = found;
    if (name === String(oid)) return { kind: (await wasPartition(client, oid)) ? 'dropped' : 'missing' };
    try {
      await client.query(`SAVEPOINT locking; LOCK TABLE ONLY ${name} IN ACCESS SHARE MODE; RELEASE locking`);
      if ((await scalar(client, 'SELECT to_regclass($1)::oid', [name])) === oid)
        return { kind: 'locked', name };
    } catch (error) {
      if (!hasSqlState(error, 'undefined_table')) throw error;
      await client.query('ROLLBACK TO locking; RELEASE locking');
    }
  }
}

const wasPartition = async (client: ClientBase, oid: number): Promise<boolean> =>
  (await hasJournal(client)) &&
  yieldsRows(
    client,
    `SELECT FROM ${baselineTable} b WHERE class = 'pg_class'::regclass AND object = $1 AND ${isPartitionLike('b.object', 'b.parts')}`,
    [oid],
  );
