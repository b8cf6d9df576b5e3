import { counted } from '../../../../core/format.js';
import { listed } from '../../../../core/index.js';
import { queryRows } from '../../server/query.js';
import { relationName, userTables } from '../bookkeeping.js';
import { typeParts, userColumns } from './code.js';
import { type Look, type Question, questionFrom } from './look.js';
import { majorOf, namesInTheWay, placeOf, rowsInTheWay } from './look.js';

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
      'the replica identities',
      `SELECT ${relationName} FROM ${userTables}
        WHERE c.relreplident <> 'f' AND NOT EXISTS (${identityIndex}) ORDER BY 1`,
      (first, names) => ({
        code: 'PG_NO_REPLICA_IDENTITY',
        message: `${place} has ${counted(names.length, 'table')} without a usable replica identity, so UPDATE and DELETE would fail once replication starts: ${listed(names)}`,
        remedy: `Give each table a valid, non-deferrable primary key as its replica identity (ALTER TABLE ${first} ADD PRIMARY KEY (…);). If a table has no unique columns, run: ALTER TABLE ${first} REPLICA IDENTITY FULL;`,
      }),
    ),
    questionFrom(
      look,
      'the column types of tables with REPLICA IDENTITY FULL',
      () => incomparable(look),
      ({ name }, found) => ({
        code: 'PG_INCOMPARABLE_ROWS',
        message: `tables with REPLICA IDENTITY FULL on ${place} have columns without a B-tree or hash equality operator, so UPDATE and DELETE cannot be replicated: ${listed(found.map(withType))}`,
        remedy: `Run ALTER TABLE ${tableOf(name)} ADD PRIMARY KEY (…); ALTER TABLE ${tableOf(name)} REPLICA IDENTITY DEFAULT; to identify rows by a key. Alternatively, change the column type, for example from json to text.`,
      }),
    ),
    // Generated columns are not published, so none may be part of the identity; 18 refuses them with FULL as well.
    // https://www.postgresql.org/docs/18/logical-replication-gencols.html
    namesInTheWay(
      look,
      'for generated columns in replica identities',
      `SELECT format('%s.%I', ${relationName}, a.attname) FROM ${userColumns} AND a.attgenerated <> ''
        WHERE (c.relreplident = 'f' AND $1)
           OR EXISTS (SELECT FROM (${identityIndex}) k WHERE a.attnum = ANY (k.indkey)) ORDER BY 1`,
      (first, names) => ({
        code: 'PG_GENERATED_IDENTITY',
        message: `replica identities on ${place} include generated columns, which are not published, so UPDATE and DELETE would fail: ${listed(names)}`,
        remedy: `Use a replica identity without generated columns: CREATE UNIQUE INDEX … ON ${tableOf(first)} (…); ALTER TABLE ${tableOf(first)} REPLICA IDENTITY USING INDEX …;`,
      }),
      [Math.max(majorOf(look), majorOf(destination)) >= 18],
    ),
    // By which of two such rows is meant the receiver finds the first: https://www.postgresql.org/docs/18/logical-replication-publication.html
    rowsInTheWay<Column>(
      look,
      'for ambiguous replica identities',
      `${typeParts} SELECT ${column} FROM ${userColumns} AND c.relreplident = 'f' AND a.attgenerated = ''
        WHERE EXISTS (SELECT FROM pg_collation l WHERE l.oid = a.attcollation AND NOT l.collisdeterministic)
           OR (NOT (a.atttypid = 'numeric'::regtype AND a.atttypmod >= 0) AND a.atttypid IN (
                 SELECT p.root FROM parts p JOIN pg_type t ON t.oid = p.oid
                  WHERE t.typname IN ('numeric', 'float4', 'float8', 'interval', 'jsonb', 'citext'))) ORDER BY 1`,
      (first, found) => ({
        code: 'PG_LOOSE_IDENTITY',
        message: `tables with REPLICA IDENTITY FULL on ${place} have columns in which distinct values compare as equal (such as 1.0 and 1.00), so a replicated UPDATE or DELETE could affect the wrong row: ${listed(found.map(withType))}`,
        remedy: `Run ALTER TABLE ${tableOf(first.name)} ADD PRIMARY KEY (…), REPLICA IDENTITY DEFAULT; to identify rows by a key. If the table has no ambiguous rows, or they never change, you can instead acknowledge the risk with --accept loose-identity.`,
        acceptAs: 'loose-identity',
      }),
    ),
    // A dump leaves them out.
    namesInTheWay(
      look,
      'for invalid indexes',
      `SELECT i.indexrelid::regclass::text FROM ${userTables} JOIN pg_index i ON i.indrelid = c.oid AND NOT i.indisvalid ORDER BY 1`,
      (first, names) => ({
        code: 'PG_INVALID_INDEXES',
        message: `${place} has invalid indexes, which would not be copied: ${listed(names)}`,
        remedy: `Run DROP INDEX ${first}; or REINDEX INDEX CONCURRENTLY ${first};`,
      }),
    ),
    rowsInTheWay<{ name: string; owner: string }>(
      look,
      "the table owners' privileges",
      `SELECT ${relationName} AS name, quote_ident(o.rolname) AS owner FROM ${userTables} JOIN pg_roles o ON o.oid = c.relowner
        WHERE NOT (has_schema_privilege(o.oid, n.oid, 'USAGE') AND has_table_privilege(o.oid, c.oid, 'SELECT')
                   AND has_table_privilege(o.oid, c.oid, 'INSERT') AND has_table_privilege(o.oid, c.oid, 'UPDATE')
                   AND has_table_privilege(o.oid, c.oid, 'DELETE') AND has_table_privilege(o.oid, c.oid, 'TRUNCATE'))
        ORDER BY 1`,
      (first, found) => ({
        code: 'PG_OWNER_RIGHTS',
        message: `${place} has ${counted(found.length, 'table')} whose owner lacks the privileges needed to copy and replicate rows: ${listed(found.map((f) => `${f.name} (${f.owner})`))}`,
        remedy: `Run GRANT ALL ON ${first.name} TO ${first.owner}; and grant USAGE on the table's schema. You can revoke these privileges after finalization.`,
      }),
    ),
    // 18 has such constraints of their own, and a table gets those of whatever it inherits from.
    ...(majorOf(destination) < 18 || majorOf(look) >= 18
      ? []
      : [
          namesInTheWay(
            look,
            'the inherited NOT NULL constraints',
            `SELECT DISTINCT format('%s.%I', ${relationName}, a.attname) FROM ${userColumns} AND NOT a.attnotnull
               JOIN pg_inherits i ON i.inhrelid = c.oid
               JOIN pg_attribute p ON p.attrelid = i.inhparent AND p.attname = a.attname AND p.attnotnull ORDER BY 1`,
            (first, names) => ({
              code: 'PG_INHERITED_NOT_NULL',
              message: `inherited columns on ${place} are nullable although they are NOT NULL in the parent table, so the target would reject null values in them: ${listed(names)}`,
              remedy: `Run ALTER TABLE ${tableOf(first)} ALTER ${first.slice(tableOf(first).length + 1)} SET NOT NULL; or drop the constraint from the parent table.`,
            }),
          ),
        ]),
    // Their changes are not in the WAL: https://www.postgresql.org/docs/18/sql-createpublication.html
    namesInTheWay(
      look,
      'for unlogged tables',
      `SELECT ${relationName} FROM ${userTables} WHERE c.relpersistence = 'u' ORDER BY 1`,
      (first, names) => ({
        code: 'PG_UNLOGGED_TABLES',
        message: `${place} has ${counted(names.length, 'unlogged table')}, which cannot be replicated: ${listed(names)}`,
        remedy: `Run ALTER TABLE ${first} SET LOGGED; or drop the table and recreate it after finalization.`,
      }),
    ),
    // An oid means an object of this one database; its number is another one, or none, on the other side. Roles' oids are
    // in aclitem too. https://www.postgresql.org/docs/18/datatype-oid.html
    rowsInTheWay<Column>(
      look,
      'for columns that store OIDs',
      columnsOf('reg.*|oid|aclitem'),
      ({ name }, found) => ({
        code: 'PG_OID_COLUMNS',
        message: `${place} has ${counted(found.length, 'column')} with OIDs, which would refer to different objects on the other cluster: ${listed(found.map(withType))}`,
        remedy: `Store object names or application-defined IDs instead, for example: ALTER TABLE ${tableOf(name)} ALTER COLUMN ${name.slice(tableOf(name).length + 1)} TYPE text;`,
      }),
    ),
    // B counts both from its own beginning, so that what comes later there may have the lower number.
    rowsInTheWay<Column>(
      look,
      'for columns that store transaction IDs or LSNs',
      columnsOf('xid|xid8|pg_snapshot|txid_snapshot|pg_lsn'),
      ({ name }, found) => ({
        code: 'PG_SERVER_NUMBERS',
        message: `${place} has ${counted(found.length, 'column')} with transaction IDs or LSNs, which can restart from lower values on the target: ${listed(found.map(withType))}`,
        remedy: `Applications that order rows by these values, such as outbox consumers, could miss rows. Order by a sequence or timestamp column instead (ALTER TABLE ${tableOf(name)} ADD COLUMN …). If stored values are never compared with new ones, acknowledge the risk with --accept server-numbers.`,
        acceptAs: 'server-numbers',
      }),
    ),
    // They are not copied: CREATE EXTENSION makes them on the destination, with such rows as it brings. Their size is
    // asked by the row of pg_depend, so that no lock on another table is waited for.
    rowsInTheWay<{ name: string; extension: string }>(
      look,
      'for rows in extension tables',
      `SELECT ${relationName} AS name, e.extname AS extension
         FROM ${userTables}
         JOIN pg_depend d ON d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e'
         JOIN pg_extension e ON e.oid = d.refobjid
        WHERE pg_relation_size(d.objid) > 0 ORDER BY 1`,
      (first, found) => ({
        code: 'PG_EXTENSION_TABLES',
        message: `extension tables on ${place} contain rows that would not be copied, because CREATE EXTENSION recreates these tables on the target: ${listed(found.map((t) => `${t.name} (${t.extension})`))}`,
        remedy: `If the extension installed these rows, or you will copy them manually after finalization, acknowledge the risk with --accept extension-tables. If the rows are not needed, run: TRUNCATE ${first.name};`,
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
  queryRows<Column>(
    look.client,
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
