import type { ClientBase } from 'pg';
import type { TableRange } from '../../../core/index.js';

/**
 * SQL: the rows `t` of a range of pages. The server reads no page outside of it; without a bound it reads the whole table,
 * which it may do in parallel.
 * @param range its table as SQL has it, and locked by the caller
 */
export async function rowsIn(client: ClientBase, { table, from, below }: TableRange): Promise<string> {
  const bounds = [
    ...(from > 0 ? [`t.ctid >= '(${from},0)'::tid`] : []),
    ...(below === undefined ? [] : [`t.ctid < '(${below},0)'::tid`]),
  ];
  if (bounds.length === 0) return `ONLY ${table} AS t`;
  const { rows } = await client.query<{ major: number; size: number; pages: string }>(
    `SELECT current_setting('server_version_num')::int / 10000 AS major, size, pg_relation_size(to_regclass($1)) / size AS pages
       FROM CAST(current_setting('block_size') AS int) size`,
    [table],
  );
  const [server] = rows;
  if (!server) throw new Error(`the server did not return the size of ${table}`);
  if (server.major >= 14) return `ONLY ${table} AS t WHERE ${bounds.join(' AND ')}`;
  // 13 has no TID range scan, and would read the whole table for each range: it is asked for every place of each page.
  const places = Array.from({ length: mostRows(server.size) }, (_, i) => `"(p,${i + 1})"`).join(',');
  return `generate_series(${from}::bigint, ${Math.min(below ?? Infinity, Number(server.pages)) - 1}) AS "rollgate page",
    LATERAL (SELECT * FROM ONLY ${table} AS r
              WHERE r.ctid = ANY (replace('{${places}}', 'p', "rollgate page"::text)::tid[]) OFFSET 0) AS t`;
}

/**
 * After 24 bytes of the page's own each row takes a pointer of 4 and a header of 24.
 * https://www.postgresql.org/docs/13/storage-page-layout.html
 */
const mostRows = (pageSize: number): number => Math.floor((pageSize - 24) / 28);
