import type { Position } from '../../../core/index.js';
import type { StorageComparison } from '../../../core/ports/storage.js';
import { withoutTimeouts } from '../server/sessions.js';
import type { Site } from './disks.js';

/** A database whose DROP was cut off has a limit of -2, and lets nobody in. */
export const ofDatabases = 'FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY oid';

/** What a value prints as must be the same on both servers. */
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
 * Tables, sequences and catalogs, which hold the large objects. A replica has no unlogged ones, and two catalogs are changed in place,
 * whatever a snapshot says.
 */
export const isRead = `c.relkind IN ('r', 'm', 'S') AND c.relpersistence = 'p' AND c.relispopulated
  AND c.oid NOT IN ('pg_class'::regclass, 'pg_database'::regclass)`;

/**
 * A statement for each relation, which gives its name, its number of rows and the sum of their 64-bit hashes, between tabs. It gives
 * NULL for one that was written anew since the snapshot, which then sees it empty: https://www.postgresql.org/docs/17/mvcc-caveats.html
 * Small ones come first: it is they that are truncated often.
 */
export const sumStatements = (which: string): string => `
  SELECT format($$SELECT CASE WHEN %s::oid IN (0, pg_relation_filenode(%L))
                  THEN concat_ws(chr(9), %L, count(*), sum(hashtextextended(ROW(%s)::text COLLATE "C", 0))) END FROM ONLY %s t$$,
                c.relfilenode, r.name, to_json(format('%I.%s', current_database(), r.name)),
                (SELECT string_agg(format('t.%I', attname), ', ' ORDER BY attnum) FROM pg_attribute
                  WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated <> 'v'), r.name)
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace, format('%I.%I', n.nspname, c.relname) r (name)
   WHERE ${isRead} AND ${which} ORDER BY c.relpages, c.oid`;

/** On some hosts the input of a script is an argument, which may have 128 KiB. */
const linesAtOnce = 200;

/** The sums of the node lie with its checkpoints, so that nothing has to be held until they are compared. */
export async function keepSums(site: Site, position: Position, sums: readonly string[]): Promise<void> {
  for (let from = 0; from < sums.length; from += linesAtOnce) {
    const input = `${sums.slice(from, from + linesAtOnce).join('\n')}\n`;
    const isLast = from + linesAtOnce >= sums.length;
    await site.change('keep-sums', [String(from / linesAtOnce), isLast ? position.text : ''], { input });
  }
}

/** As URIs, in which any name takes one line. */
const connections = `SELECT 'postgresql:///' || regexp_replace(encode(convert_to(datname, 'SQL_ASCII'), 'hex'), '(?=(..)+$)', '%', 'g') ${ofDatabases}`;

const byPsql = `SET default_transaction_isolation = 'read committed';
  SELECT count(set_config(s.name, v.value, false)) FROM json_each_text('${JSON.stringify(readerSettings)}') v
    JOIN pg_settings s ON lower(s.name) = v.key \\gset
  ${sumStatements('true')} \\gexec`;

/** data_corrupted, index_corrupted, undefined_file: the node has read the same without them. */
const ofDamage = ['XX001', 'XX002', '58P01'];

/** Read the other storage, and compare it with the sums that are kept. */
export async function compareSums(
  site: Site,
  position: Position,
  shadow: readonly string[],
): Promise<StorageComparison> {
  const lines = await site.job('compare', [position.text, connections, byPsql, ...shadow]);
  const [read = '', failed = '', differing = '', ...first] = lines;
  const [relations = '', rows = ''] = read.split(' ');
  const errors = failed.split(' ').filter((code) => code !== '');
  const names = first.map((name) => name.slice(1, -1).replaceAll('\\"', '"')).join(', ');
  if (errors.some((code) => !ofDamage.includes(code))) {
    const observed = `could not read all relations in the copy (SQLSTATE ${errors.join(', ')}): ${names}`;
    return { verdict: 'unknown', position, observed };
  }
  const all = `${relations} tables, sequences and catalogs`;
  if (differing === '0' && errors.length === 0)
    return { verdict: 'pass', position, observed: `${all} match (${rows} rows)` };
  const damage = errors.length === 0 ? '' : `; the copy is corrupt (SQLSTATE ${errors.join(', ')})`;
  return { verdict: 'hold', position, observed: `${differing} of ${all} differ: ${names}${damage}` };
}
