import type { ClientBase } from 'pg';
import type { MigrationFacet } from '../../../../core/index.js';
import { locatePrimary } from '../server/primary.js';
import { hasSqlState, queryRows, queryValues } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { copiedTable, quotedName } from './bookkeeping.js';
import { beginLoad, beginRead, type CopySize, describeTables, recordCopied, streamRows } from './copy.js';
import type { CopyLanes } from './copy-lane.js';
import { requireExport } from './export.js';
import { pairPrimaries } from './servers.js';
import { columnsQuery, readSnapshot, rowHash, type TableColumn } from './validation/row-hash.js';

/*
 * Copies and hashes many small tables in one transaction, because a transaction for each takes far longer than
 * reading its rows. Any table that needs special handling is left to `copyRange` and `hashRange`.
 */

/** A batch of 100 such tables holds its locks about as long as one full page range. */
const maxBytes = 256 * 1024;

/** OFFSET 0 forces one index lookup for each name, so no other table is read or measured. */
const wantedTables = `unnest($1::text[]) AS wanted (name)
  CROSS JOIN LATERAL (SELECT * FROM pg_class WHERE oid = to_regclass(wanted.name) AND relkind = 'r' OFFSET 0) c
  JOIN pg_namespace n ON n.oid = c.relnamespace WHERE ${quotedName()} = wanted.name`;

const only = (tables: readonly string[]): string => tables.map((table) => `ONLY ${table}`).join(', ');

/**
 * Locks the tables, and returns the small ones that were not renamed or rewritten after the transaction's
 * snapshot. It does not wait for a lock, because it could deadlock with a client's TRUNCATE.
 */
async function lockSmallTables(client: ClientBase, tables: readonly string[]): Promise<string[]> {
  // Only names that equal the catalog's quoted name are safe to use in a statement.
  const existing = await queryValues<string>(client, `SELECT wanted.name FROM ${wantedTables}`, [tables]);
  if (existing.length === 0) return [];
  try {
    await client.query(`SAVEPOINT locking; LOCK TABLE ${only(existing)} IN ACCESS SHARE MODE NOWAIT`);
  } catch (error) {
    if (!hasSqlState(error, 'lock_not_available', 'undefined_table')) throw error;
    await client.query('ROLLBACK TO locking');
    return [];
  }
  return queryValues(
    client,
    `SELECT wanted.name FROM ${wantedTables} AND c.relfilenode = pg_relation_filenode(c.oid)
        AND pg_table_size(c.oid) <= ${maxBytes}`,
    [existing],
  );
}

export const createHashSmallTables =
  (sessions: Sessions): NonNullable<MigrationFacet['hashSmallTables']> =>
  async (pair, cut, side, tables, ctx) =>
    readSnapshot(await locatePrimary(sessions, pair[side]), cut.snapshots[side].id, ctx, async (client) => {
      const small = await queryRows<{ table: string; columns: TableColumn[] }>(
        client,
        `SELECT w.name AS table, to_json(ARRAY(SELECT to_json(x) FROM (${columnsQuery('w.name')}) x)) AS columns
           FROM unnest($1::text[]) w (name)`,
        [await lockSmallTables(client, tables)],
      );
      const queries = small.map(
        ({ table, columns }) =>
          `SELECT ${client.escapeLiteral(table)} AS table, count(*)::int AS rows,
                  coalesce(sum(${rowHash(columns)}), 0)::text AS sum FROM ONLY ${table} t`,
      );
      // For several statements, the driver returns an array of results.
      const results = [
        await client.query<{ table: string; rows: number; sum: string }>(queries.join('; ')),
      ].flat();
      return new Map(results.flatMap(({ rows }) => rows).map(({ table, ...hash }) => [table, hash]));
    });

/** Each owner's tables are loaded with that owner's privileges, and recorded as `copyRange` would record them. */
export const createCopySmallTables =
  (sessions: Sessions, inLane: CopyLanes): NonNullable<MigrationFacet['copySmallTables']> =>
  async (pair, cut, tables, ctx) => {
    const servers = await pairPrimaries(sessions, pair);
    await requireExport(servers.source, cut);
    const groups = await servers.destination.withClient((client) =>
      queryRows<{ owner: string | null; names: string[] }>(
        client,
        `SELECT (SELECT rolname FROM pg_roles WHERE oid = c.relowner AND NOT rolsuper) AS owner, array_agg(wanted.name) AS names
           FROM ${wantedTables} GROUP BY c.relowner`,
        [tables],
      ),
    );
    const copied = new Map<string, CopySize>();
    const progress = () => ({ tables: copied.size });
    for (const { owner, names } of groups) {
      await inLane(servers, owner ?? undefined, ctx, progress, async ({ source, destination }) => {
        await beginLoad(destination, cut);
        await destination.query(`LOCK TABLE ${only(names)} IN ROW EXCLUSIVE MODE`);
        const pending = await queryValues<string>(
          destination,
          `SELECT unnest($1::text[]) EXCEPT SELECT "table" FROM ${copiedTable} WHERE "table" = ANY ($1)`,
          [names],
        );
        await beginRead(source, servers.source.node, cut);
        const ranges = [];
        for (const table of await describeTables(source, await lockSmallTables(source, pending))) {
          const copy = {
            source,
            destination,

            targetTable: table,
            moved: { rows: 0, bytes: 0 },
            ctx,
          };
          const range = { table: table.name, from: 0 };
          ranges.push({ ...range, ...(await streamRows(copy, table, range)) });
        }
        await source.query('ROLLBACK');
        await recordCopied(destination, ranges);
        await destination.query('COMMIT');
        for (const { table, rows, bytes } of ranges) copied.set(table, { rows, bytes });
      });
    }
    return copied;
  };
