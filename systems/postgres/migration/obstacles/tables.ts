import { listed } from '../../../../core/index.js';
import { relationName, userTables } from '../bookkeeping.js';
import { typeParts, userColumns } from './code.js';
import type { Look, Question } from './look.js';
import { counted, majorOf, namesInTheWay, obstaclesFrom, placeOf, rowsInTheWay, rowsOf } from './look.js';

interface Column {
  /** With its table and schema. */
  readonly name: string;
  readonly type: string;
}

const name = '(?:"(?:[^"]|"")*"|[^".]+)';
const tableAndColumn = new RegExp(`^(${name}\\.${name})\\.`);
/** Of a quoted name, which may hold dots and whatever else: a remedy is pasted as it is. */
const tableOf = (column: string): string => tableAndColumn.exec(column)?.[1] ?? '…';
const withType = ({ name, type }: Column): string => `${name} (${type})`;

/** SQL: a {@link Column}. */
const column = `format('%s.%I', ${relationName}, a.attname) AS name, format_type(a.atttypid, NULL) AS type`;

/**
 * SQL: the index that identifies rows of table `c` when its identity is DEFAULT or an index. A deferrable or invalid
 * one does not count, nor a partial one or one of expressions.
 * https://www.postgresql.org/docs/18/sql-altertable.html#SQL-ALTERTABLE-REPLICA-IDENTITY
 */
const identityIndex = `SELECT i.indrelid, i.indkey FROM pg_index i
  WHERE i.indrelid = c.oid AND i.indisvalid AND i.indimmediate AND i.indpred IS NULL AND i.indexprs IS NULL
    AND ((c.relreplident = 'd' AND i.indisprimary) OR (c.relreplident = 'i' AND i.indisreplident))`;

/** SQL: columns of these types of the server's own, also where they are parts of arrays, ranges and composite types. */
const columnsOf = (types: string): string => `${typeParts}
 SELECT ${column} FROM ${userColumns}
  WHERE a.atttypid IN (SELECT p.root FROM parts p JOIN pg_type t ON t.oid = p.oid
                        WHERE t.typnamespace = 'pg_catalog'::regnamespace AND t.typname ~ '^(${types})$') ORDER BY 1`;

/** Tables that logical replication does not carry, or not whole; both directions count, so both versions do. */
export function tableQuestions(look: Look, destination: Pick<Look, 'versionNumber'>): Question[] {
  const place = placeOf(look);
  return [
    // An UPDATE or DELETE of such a table fails as soon as it is published.
    // https://www.postgresql.org/docs/18/logical-replication-publication.html#LOGICAL-REPLICATION-PUBLICATION-REPLICA-IDENTITY
    namesInTheWay(
      look,
      'which tables have no replica identity',
      `SELECT ${relationName} FROM ${userTables}
        WHERE c.relreplident <> 'f' AND NOT EXISTS (${identityIndex}) ORDER BY 1`,
      (first, names) => ({
        code: 'PG_NO_REPLICA_IDENTITY',
        message: `${counted(names.length, 'table')} on ${place} without a usable replica identity (no primary key, a deferrable or invalid one, or NOTHING): ${listed(names)}; once published, UPDATE and DELETE on it would fail`,
        remedy: `Give each a key: ALTER TABLE ${first} ADD PRIMARY KEY (…); where rows have none: ALTER TABLE ${first} REPLICA IDENTITY FULL;`,
      }),
    ),
    {
      what: 'which rows of FULL tables can be compared',
      ask: async () =>
        obstaclesFrom(look, await incomparable(look), ({ name }, found) => ({
          code: 'PG_INCOMPARABLE_ROWS',
          message: `tables with REPLICA IDENTITY FULL on ${place} have columns whose type has no equality by btree or hash: ${listed(found.map(withType))}; an UPDATE or DELETE could not be applied`,
          remedy: `Give the table a key and let it be its identity: ALTER TABLE ${tableOf(name)} ADD PRIMARY KEY (…); ALTER TABLE ${tableOf(name)} REPLICA IDENTITY DEFAULT; or change the type, e.g. json to jsonb.`,
        })),
    },
    // Generated columns are not published, so none may be part of the identity; 18 refuses them with FULL as well.
    // https://www.postgresql.org/docs/18/logical-replication-gencols.html
    namesInTheWay(
      look,
      'which generated columns are part of a replica identity',
      `SELECT format('%s.%I', ${relationName}, a.attname) FROM ${userColumns} AND a.attgenerated <> ''
        WHERE (c.relreplident = 'f' AND $1)
           OR EXISTS (SELECT FROM (${identityIndex}) k WHERE a.attnum = ANY (k.indkey)) ORDER BY 1`,
      (first, names) => ({
        code: 'PG_GENERATED_IDENTITY',
        message: `generated columns are part of a replica identity on ${place}: ${listed(names)}; they are not published, so UPDATE and DELETE would fail`,
        remedy: `Choose a key without them: CREATE UNIQUE INDEX … ON ${tableOf(first)} (…); ALTER TABLE ${tableOf(first)} REPLICA IDENTITY USING INDEX …;`,
      }),
      [Math.max(majorOf(look), majorOf(destination)) >= 18],
    ),
    // By which of two such rows is meant the receiver finds the first: https://www.postgresql.org/docs/18/logical-replication-publication.html
    rowsInTheWay<Column>(
      look,
      'which rows of FULL tables are told apart by their text alone',
      `${typeParts} SELECT ${column} FROM ${userColumns} AND c.relreplident = 'f' AND a.attgenerated = ''
        WHERE EXISTS (SELECT FROM pg_collation l WHERE l.oid = a.attcollation AND NOT l.collisdeterministic)
           OR (NOT (a.atttypid = 'numeric'::regtype AND a.atttypmod >= 0) AND a.atttypid IN (
                 SELECT p.root FROM parts p JOIN pg_type t ON t.oid = p.oid
                  WHERE t.typname IN ('numeric', 'float4', 'float8', 'interval', 'jsonb', 'citext'))) ORDER BY 1`,
      (first, found) => ({
        code: 'PG_LOOSE_IDENTITY',
        message: `tables with REPLICA IDENTITY FULL on ${place} have columns in which values are equal that are not the same, such as 1.0 and 1.00: ${listed(found.map(withType))}; an UPDATE or DELETE of one such row could change the other one on the other side`,
        remedy: `ALTER TABLE ${tableOf(first.name)} ADD PRIMARY KEY (…); and REPLICA IDENTITY DEFAULT; or accept loose-identity when it has no such rows, or they are never changed.`,
        acceptAs: 'loose-identity',
      }),
    ),
    // A dump leaves them out.
    namesInTheWay(
      look,
      'which indexes are invalid',
      `SELECT i.indexrelid::regclass::text FROM ${userTables} JOIN pg_index i ON i.indrelid = c.oid AND NOT i.indisvalid ORDER BY 1`,
      (first, names) => ({
        code: 'PG_INVALID_INDEXES',
        message: `invalid indexes on ${place}, as a CREATE INDEX CONCURRENTLY leaves them that has failed: ${listed(names)}; they are not copied`,
        remedy: `DROP INDEX ${first}; or REINDEX INDEX CONCURRENTLY ${first};`,
      }),
    ),
    rowsInTheWay<{ name: string; owner: string }>(
      look,
      'which owners may not write their own tables',
      `SELECT ${relationName} AS name, quote_ident(o.rolname) AS owner FROM ${userTables} JOIN pg_roles o ON o.oid = c.relowner
        WHERE NOT (has_schema_privilege(o.oid, n.oid, 'USAGE') AND has_table_privilege(o.oid, c.oid, 'SELECT')
                   AND has_table_privilege(o.oid, c.oid, 'INSERT') AND has_table_privilege(o.oid, c.oid, 'UPDATE')
                   AND has_table_privilege(o.oid, c.oid, 'DELETE') AND has_table_privilege(o.oid, c.oid, 'TRUNCATE'))
        ORDER BY 1`,
      (first, found) => ({
        code: 'PG_OWNER_RIGHTS',
        message: `${counted(found.length, 'table')} on ${place} whose owner may not read and write it: ${listed(found.map((f) => `${f.name} (${f.owner})`))}; rows are copied and applied by the owner's rights, and would be refused`,
        remedy: `GRANT ALL ON ${first.name} TO ${first.owner}; with USAGE on its schema, until the acceptance.`,
      }),
    ),
    // 18 has such constraints of their own, and a table gets those of whatever it inherits from.
    ...(majorOf(destination) < 18 || majorOf(look) >= 18
      ? []
      : [
          namesInTheWay(
            look,
            'which columns may be empty although they are inherited as NOT NULL',
            `SELECT DISTINCT format('%s.%I', ${relationName}, a.attname) FROM ${userColumns} AND NOT a.attnotnull
               JOIN pg_inherits i ON i.inhrelid = c.oid
               JOIN pg_attribute p ON p.attrelid = i.inhparent AND p.attname = a.attname AND p.attnotnull ORDER BY 1`,
            (first, names) => ({
              code: 'PG_INHERITED_NOT_NULL',
              message: `columns on ${place} may be empty, and are NOT NULL in the table that they are inherited from: ${listed(names)}; the destination would refuse such rows`,
              remedy: `ALTER TABLE ${tableOf(first)} ALTER ${first.slice(tableOf(first).length + 1)} SET NOT NULL; or take it away from the table above.`,
            }),
          ),
        ]),
    // Their changes are not in the WAL: https://www.postgresql.org/docs/18/sql-createpublication.html
    namesInTheWay(
      look,
      'which tables are unlogged',
      `SELECT ${relationName} FROM ${userTables} WHERE c.relpersistence = 'u' ORDER BY 1`,
      (first, names) => ({
        code: 'PG_UNLOGGED_TABLES',
        message: `${counted(names.length, 'unlogged table')} on ${place}, whose changes are not replicated: ${listed(names)}`,
        remedy: `ALTER TABLE ${first} SET LOGGED; or drop it for the migration.`,
      }),
    ),
    // An oid means an object of this one database; its number is another one, or none, on the other side. Roles' oids are
    // in aclitem too. https://www.postgresql.org/docs/18/datatype-oid.html
    rowsInTheWay<Column>(
      look,
      'which columns hold oids',
      columnsOf('reg.*|oid|aclitem'),
      ({ name }, found) => ({
        code: 'PG_OID_COLUMNS',
        message: `${counted(found.length, 'column')} on ${place} with oids, which mean other objects in another database: ${listed(found.map(withType))}`,
        remedy: `Keep the name or a number of your own instead: ALTER TABLE ${tableOf(name)} ALTER COLUMN ${name.slice(tableOf(name).length + 1)} TYPE text;`,
      }),
    ),
    // B counts both from its own beginning, so that what comes later there may have the lower number.
    rowsInTheWay<Column>(
      look,
      'which columns hold transaction IDs or WAL positions',
      columnsOf('xid|xid8|pg_snapshot|txid_snapshot|pg_lsn'),
      ({ name }, found) => ({
        code: 'PG_SERVER_NUMBERS',
        message: `${counted(found.length, 'column')} on ${place} with transaction IDs or WAL positions, which begin anew on the destination: ${listed(found.map(withType))}; whoever orders by them, as the reader of an outbox, would miss rows`,
        remedy: `Order by a sequence or a time of your own: ALTER TABLE ${tableOf(name)} ADD COLUMN …; or accept server-numbers where nobody compares them with new ones.`,
        acceptAs: 'server-numbers',
      }),
    ),
    // They are not copied: CREATE EXTENSION makes them on the destination, with such rows as it brings. Their size is
    // asked by the row of pg_depend, so that no lock on another table is waited for.
    rowsInTheWay<{ name: string; extension: string }>(
      look,
      'which tables of extensions hold rows',
      `SELECT ${relationName} AS name, e.extname AS extension
         FROM ${userTables}
         JOIN pg_depend d ON d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e'
         JOIN pg_extension e ON e.oid = d.refobjid
        WHERE pg_relation_size(d.objid) > 0 ORDER BY 1`,
      (first, found) => ({
        code: 'PG_EXTENSION_TABLES',
        message: `tables that belong to extensions hold rows on ${place}: ${listed(found.map((t) => `${t.name} (${t.extension})`))}; they are not copied, CREATE EXTENSION makes them anew on the destination`,
        remedy: `Accept extension-tables when the rows are the extension's own, or when you carry yours over by hand after the acceptance; otherwise empty it: TRUNCATE ${first.name};`,
        acceptAs: 'extension-tables',
      }),
    ),
  ];
}

/**
 * The side that applies finds the row by comparing every column, which a type without a default operator class for
 * btree or hash does not allow: https://www.postgresql.org/docs/18/logical-replication-restrictions.html. Read from the
 * catalogs: a value, even NULL, of a domain would run the functions of whoever made it.
 */
const incomparable = (look: Look): Promise<Column[]> =>
  rowsOf<Column>(
    look,
    `${typeParts},
     without AS (
       SELECT p.root FROM parts p JOIN pg_type t ON t.oid = p.oid
        WHERE t.typtype NOT IN ('d', 'c') AND t.typcategory <> 'A' AND NOT EXISTS (
          SELECT FROM pg_opclass o JOIN pg_am m ON m.oid = o.opcmethod
           WHERE o.opcdefault AND m.amname IN ('btree', 'hash') AND (
             o.opcintype IN (t.oid, CASE t.typtype WHEN 'e' THEN 'anyenum'::regtype WHEN 'r' THEN 'anyrange'::regtype
                                         WHEN 'm' THEN to_regtype('anymultirange') END)
             OR EXISTS (SELECT FROM pg_cast x WHERE x.castsource = t.oid AND x.casttarget = o.opcintype
                           AND x.castmethod = 'b' AND x.castcontext = 'i'))))
     SELECT ${column} FROM ${userColumns}
      WHERE c.relreplident = 'f' AND a.attgenerated = '' AND a.atttypid IN (SELECT root FROM without) ORDER BY 1`,
  );
