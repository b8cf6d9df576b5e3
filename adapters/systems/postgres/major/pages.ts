import type { ClientBase } from 'pg';
import type { TableRange, TableSize } from '../../../../core/index.js';
import { queryRow, queryRows, scalar } from '../server/query.js';

/**
 * Returns the SQL after FROM that selects the rows (`t`) of a page range without reading other pages. An
 * unbounded range is a plain scan, which can run in parallel. The table name must be quoted, and the caller
 * must lock the table.
 */
export async function rangeScanSql(client: ClientBase, { table, from, below }: TableRange): Promise<string> {
  const bounds = [
    ...(from > 0 ? [`t.ctid >= '(${from},0)'::tid`] : []),
    ...(below === undefined ? [] : [`t.ctid < '(${below},0)'::tid`]),
  ];
  if (bounds.length === 0) return `ONLY ${table} AS t`;
  const server = await queryRow<{ major: number; size: number; pages: string }>(
    client,
    `SELECT current_setting('server_version_num')::int / 10000 AS major, size, pg_relation_size(to_regclass($1)) / size AS pages
       FROM CAST(current_setting('block_size') AS int) size`,
    [table],
  );
  if (server.major >= 14) return `ONLY ${table} AS t WHERE ${bounds.join(' AND ')}`;
  // PostgreSQL 13 has no TID range scan. To avoid a full scan for each range, list every possible TID of each
  // page.
  const tids = Array.from({ length: maxRowsPerPage(server.size) }, (_, i) => `"(p,${i + 1})"`).join(',');
  return `generate_series(${from}::bigint, ${Math.min(below ?? Infinity, Number(server.pages)) - 1}) AS "rollgate page",
    LATERAL (SELECT * FROM ONLY ${table} AS r
              WHERE r.ctid = ANY (replace('{${tids}}', 'p', "rollgate page"::text)::tid[]) OFFSET 0) AS t`;
}

/**
 * A page has a 24-byte header, and each row needs a 4-byte line pointer and a 24-byte header.
 * https://www.postgresql.org/docs/13/storage-page-layout.html
 */
const maxRowsPerPage = (pageSize: number): number => Math.floor((pageSize - 24) / 28);

/**
 * Whether a table was truncated, rewritten or created after the transaction's snapshot. `pg_class` shows the file as
 * of the snapshot, while `pg_relation_filenode` returns the current one.
 */
export async function wasRewritten(client: ClientBase, table: string): Promise<boolean> {
  const query = 'SELECT relfilenode = pg_relation_filenode(oid) FROM pg_class WHERE oid = to_regclass($1)';
  return (await scalar<boolean | null>(client, query, [table])) !== true;
}

/**
 * Returns the current sizes of tables. A missing table has a size of zero.
 * @param from a FROM clause, in which the SQL expressions `name` and `oid` identify each table
 */
export async function queryTableSizes(
  client: ClientBase,
  { name, oid, from }: { name: string; oid: string; from: string },
  values?: readonly unknown[],
): Promise<TableSize[]> {
  const rows = await queryRows<Record<keyof TableSize, string>>(
    client,
    `SELECT ${name} AS table,
            coalesce(pg_relation_size(${oid}) / current_setting('block_size')::int, 0)::text AS pages,
            coalesce(pg_table_size(${oid}), 0)::text AS bytes
       FROM ${from}`,
    values,
  );
  return rows.map(({ table, pages, bytes }) => ({ table, pages: Number(pages), bytes: Number(bytes) }));
}
