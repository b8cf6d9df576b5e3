import type { Position } from '../../../../core/index.js';
import type { StorageComparison } from '../../../../core/ports/storage.js';
import { withoutTimeouts } from '../server/sessions.js';
import type { StorageServer } from './disks.js';
import { whileMeasuring } from '../server/measure.js';
import type { Measurement } from '../../../../core/run/progress.js';

/*
 * Validates a storage change with a checksum of each table. The same statements run at the same LSN on the
 * node (read-node.ts) and on the shadow (compare.sh).
 */

/** A connection limit of -2 marks a database that is invalid after an interrupted `DROP DATABASE`. */
export const fromDatabases = 'FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY oid';

/** Rows are hashed as text, so both servers must format values identically. */
export const readerSettings: Readonly<Record<string, string>> = {
  ...withoutTimeouts,
  datestyle: 'ISO',
  intervalstyle: 'postgres',
  timezone: 'UTC',
  extra_float_digits: '1',
  bytea_output: 'hex',
  lc_monetary: 'C',
  quote_all_identifiers: 'off',
  row_security: 'off',
  jit: 'off',
  lock_timeout: '10s',
};

/**
 * Selects tables, materialized views, sequences and catalogs, which include large objects. Unlogged relations
 * are unreadable on a replica, and the two excluded catalogs are updated in place, regardless of snapshots.
 */
export const isChecksummed = `c.relkind IN ('r', 'm', 'S') AND c.relpersistence = 'p' AND c.relispopulated
  AND c.oid NOT IN ('pg_class'::regclass, 'pg_database'::regclass)`;

/**
 * Returns a query that generates one statement per relation. Each statement yields the name, row count and
 * sum of 64-bit row hashes, separated by tabs. It yields NULL if the relation was rewritten after the
 * snapshot and would appear empty. Small relations come first, because they are truncated most often.
 * https://www.postgresql.org/docs/17/mvcc-caveats.html
 */
export const sumStatements = (filter: string): string => `
  SELECT format($$SELECT CASE WHEN %s::oid IN (0, pg_relation_filenode(%L))
                  THEN concat_ws(chr(9), %L, count(*), sum(hashtextextended(ROW(%s)::text COLLATE "C", 0))) END FROM ONLY %s t$$,
                c.relfilenode, r.name, to_json(format('%I.%s', current_database(), r.name)),
                (SELECT string_agg(format('t.%I', attname), ', ' ORDER BY attnum) FROM pg_attribute
                  WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated <> 'v'), r.name)
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace, format('%I.%I', n.nspname, c.relname) r (name)
   WHERE ${isChecksummed} AND ${filter} ORDER BY c.relpages, c.oid`;

/** Some hosts pass a script's input as an argument, which is limited to 128 KiB. */
const batchSize = 200;

/**
 * Saves the checksums on the node's host, so that no snapshot or worker state is needed until the comparison.
 */
export async function saveChecksums(
  server: StorageServer,
  position: Position,
  sums: readonly string[],
): Promise<void> {
  for (let from = 0; from < sums.length; from += batchSize) {
    const input = `${sums.slice(from, from + batchSize).join('\n')}\n`;
    const isLast = from + batchSize >= sums.length;
    const args = [String(from / batchSize), isLast ? position.text : ''];
    await server.runChange('save-checksums', args, { input });
  }
}

/** Lists the databases as percent-encoded URIs, so that any name fits on one line. */
const databaseUrisSql = `SELECT 'postgresql:///' || regexp_replace(encode(convert_to(datname, 'SQL_ASCII'), 'hex'), '(?=(..)+$)', '%', 'g') ${fromDatabases}`;

const checksumScript = `SET default_transaction_isolation = 'read committed';
  SELECT count(set_config(s.name, v.value, false)) FROM json_each_text('${JSON.stringify(readerSettings)}') v
    JOIN pg_settings s ON lower(s.name) = v.key \\gset
  ${sumStatements('true')} \\gexec`;

/**
 * `data_corrupted`, `index_corrupted` and `undefined_file` indicate a damaged copy, because the node read the
 * same data without errors.
 */
const corruptionStates = ['XX001', 'XX002', '58P01'];

/** Rows are counted when their table is complete. */
export const rowsRead = (
  { node }: StorageServer,
  storage: 'active' | 'inactive',
  done: number,
  total: number | undefined,
): Measurement => ({
  id: `${node}/${storage}`,
  label: `Validation of the ${storage} storage on ${node}`,
  unit: 'rows',
  done,
  total,
  isStepwise: true,
});

/** Compares the inactive storage with the saved checksums. */
export async function compareChecksums(
  server: StorageServer,
  position: Position,
  shadow: readonly string[],
): Promise<StorageComparison> {
  const measure = async (): Promise<Measurement[]> => {
    const [total, done = 0] = (await server.runChecked('compared-rows', [])).map(Number);
    return [rowsRead(server, 'inactive', done, total)];
  };
  const lines = await whileMeasuring(server.ctx, measure, () =>
    server.runJob('compare', [position.text, databaseUrisSql, checksumScript, ...shadow]),
  );
  // The script prints the numbers of relations and rows, the SQLSTATEs of any errors, the number of differing
  // relations, and up to ten of their names as JSON strings.
  const [totals = '', failed = '', differing = '', ...examples] = lines;
  const [relations = '', rows = ''] = totals.split(' ');
  const errors = failed.split(' ').filter((code) => code !== '');
  const names = examples.map((name) => name.slice(1, -1).replaceAll('\\"', '"')).join(', ');
  if (errors.some((code) => !corruptionStates.includes(code))) {
    const observed = `could not read all relations in the copy (SQLSTATE ${errors.join(', ')}): ${names}`;
    return { verdict: 'unknown', position, observed };
  }
  const summary = `${relations} tables, sequences and catalogs`;
  if (differing === '0' && errors.length === 0)
    return { verdict: 'pass', position, observed: `${summary} match (${rows} rows)` };
  const damage = errors.length === 0 ? '' : `; the copy is corrupt (SQLSTATE ${errors.join(', ')})`;
  return { verdict: 'hold', position, observed: `${differing} of ${summary} differ: ${names}${damage}` };
}
