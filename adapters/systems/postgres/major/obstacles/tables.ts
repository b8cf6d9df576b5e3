import { counted } from '../../../../../core/format.js';
import { listed } from '../../../../../core/index.js';
import { relationName, userTables } from '../bookkeeping.js';
import { typeParts, userColumns } from './expressions.js';
import type { Inspected, UpgradeCheck } from './check.js';
import { majorOf, nameCheck, serverLabel, rowCheck } from './check.js';
import { identityIndex, isReplicated, tablesWithoutIdentity, usesFullIdentity } from '../identity/choice.js';
import { columnsWithoutEquality, hasTemporaryEquality } from '../identity/equality.js';
import { isExtensionConfig } from '../unreplicated/catalog.js';

interface Column {
  /** The name, qualified with its schema and table. */
  readonly name: string;
  readonly type: string;
}

const name = '(?:"(?:[^"]|"")*"|[^".]+)';
const tableAndColumn = new RegExp(`^(${name}\\.${name})\\.`);
/**
 * Extracts `schema.table` from a column name. Quoted parts can contain dots, and remedies must be safe to
 * paste.
 */
const tableOf = (column: string): string => tableAndColumn.exec(column)?.[1] ?? '…';
const withType = ({ name, type }: Column): string => `${name} (${type})`;

const column = `format('%s.%I', ${relationName}, a.attname) AS name, format_type(a.atttypid, NULL) AS type`;

/**
 * Selects the columns whose built-in type matches the pattern `types`, even inside an array, range or
 * composite type.
 */
const columnsOfTypes = (types: string): string => `${typeParts}
 SELECT ${column} FROM ${userColumns}
  WHERE a.atttypid IN (SELECT p.root FROM parts p JOIN pg_type t ON t.oid = p.oid
                        WHERE t.typnamespace = 'pg_catalog'::regnamespace AND t.typname ~ '^(${types})$') ORDER BY 1`;

/** Matches the template table that pg_partman creates for each partitioned table. It has no key and stays empty. */
const isEmptyTemplate = `CASE WHEN c.relname IN (
    SELECT format('template_%s_%s', s.nspname, p.relname)::name FROM pg_class p JOIN pg_namespace s ON s.oid = p.relnamespace WHERE p.relkind = 'p')
  THEN pg_relation_size(c.oid) = 0 ELSE false END`;

/**
 * Returns the preflight checks for tables that logical replication cannot migrate correctly. Replication runs
 * in both directions, so the restrictions of both versions apply.
 */
export function tableChecks(
  server: Inspected,
  destination: Pick<Inspected, 'versionNumber'>,
): UpgradeCheck[] {
  const label = serverLabel(server);
  return [
    rowCheck<Column>(
      server,
      'the column types of tables with REPLICA IDENTITY FULL',
      `${typeParts} SELECT DISTINCT ${column} FROM ${columnsWithoutEquality} WHERE NOT ${hasTemporaryEquality} ORDER BY 1`,
      ({ name }, rows) => ({
        code: 'PG_INCOMPARABLE_ROWS',
        message: `tables that replicate with REPLICA IDENTITY FULL on ${label} have columns without a B-tree or hash equality operator, so UPDATE and DELETE cannot be replicated: ${listed(rows.map(withType))}`,
        remedy: `Run ALTER TABLE ${tableOf(name)} ADD PRIMARY KEY (…); ALTER TABLE ${tableOf(name)} REPLICA IDENTITY DEFAULT; to identify rows by a key.`,
      }),
    ),
    // Generated columns are not published, so they cannot identify a row. PostgreSQL 18 also rejects them
    // with REPLICA IDENTITY FULL. https://www.postgresql.org/docs/18/logical-replication-gencols.html
    nameCheck(
      server,
      'for generated columns in replica identities',
      `SELECT format('%s.%I', ${relationName}, a.attname) FROM ${userColumns} AND a.attgenerated <> '' AND ${isReplicated}
        WHERE (${usesFullIdentity} AND $1)
           OR EXISTS (SELECT FROM (${identityIndex}) k WHERE a.attnum = ANY (k.indkey)) ORDER BY 1`,
      (first, names) => ({
        code: 'PG_GENERATED_IDENTITY',
        message: `replica identities on ${label} include generated columns, which are not published, so UPDATE and DELETE would fail: ${listed(names)}`,
        remedy: `Use a replica identity without generated columns: CREATE UNIQUE INDEX … ON ${tableOf(first)} (…); ALTER TABLE ${tableOf(first)} REPLICA IDENTITY USING INDEX …;`,
      }),
      [Math.max(majorOf(server), majorOf(destination)) >= 18],
    ),
    // The subscriber changes the first row that compares as equal. Floating-point columns are allowed, because
    // only the sign of a zero could end up in the wrong row, which validation detects.
    // https://www.postgresql.org/docs/18/logical-replication-publication.html
    rowCheck<Column>(
      server,
      'for ambiguous replica identities',
      `${typeParts} SELECT ${column} FROM ${userColumns} AND ${usesFullIdentity} AND a.attgenerated = '' AND NOT ${isEmptyTemplate}
        WHERE EXISTS (SELECT FROM pg_collation l WHERE l.oid = a.attcollation AND NOT l.collisdeterministic)
           OR (NOT (a.atttypid = 'numeric'::regtype AND a.atttypmod >= 0) AND a.atttypid IN (
                 SELECT p.root FROM parts p JOIN pg_type t ON t.oid = p.oid
                  WHERE t.typname IN ('numeric', 'interval', 'jsonb', 'citext'))) ORDER BY 1`,
      (first, rows) => ({
        code: 'PG_LOOSE_IDENTITY',
        message: `tables that replicate with REPLICA IDENTITY FULL on ${label} have columns in which distinct values compare as equal (such as 1.0 and 1.00), so a replicated UPDATE or DELETE could affect the wrong row: ${listed(rows.map(withType))}`,
        remedy: `Run ALTER TABLE ${tableOf(first.name)} ADD PRIMARY KEY (…), REPLICA IDENTITY DEFAULT; to identify rows by a key. If the table has no ambiguous rows, or they never change, you can instead acknowledge the risk with --accept loose-identity.`,
        acceptAs: 'loose-identity',
      }),
    ),
    // `pg_dump` omits invalid indexes.
    nameCheck(
      server,
      'for invalid indexes',
      `SELECT i.indexrelid::regclass::text FROM ${userTables} JOIN pg_index i ON i.indrelid = c.oid AND NOT i.indisvalid ORDER BY 1`,
      (first, names) => ({
        code: 'PG_INVALID_INDEXES',
        message: `${label} has invalid indexes, which would not be copied: ${listed(names)}`,
        remedy: `Run DROP INDEX ${first}; or REINDEX INDEX CONCURRENTLY ${first};`,
      }),
    ),
    rowCheck<{ name: string; owner: string }>(
      server,
      "the table owners' privileges",
      `SELECT ${relationName} AS name, quote_ident(o.rolname) AS owner FROM ${userTables} JOIN pg_roles o ON o.oid = c.relowner
        WHERE NOT (has_schema_privilege(o.oid, n.oid, 'USAGE') AND has_table_privilege(o.oid, c.oid, 'SELECT')
                   AND has_table_privilege(o.oid, c.oid, 'INSERT') AND has_table_privilege(o.oid, c.oid, 'UPDATE')
                   AND has_table_privilege(o.oid, c.oid, 'DELETE') AND has_table_privilege(o.oid, c.oid, 'TRUNCATE'))
        ORDER BY 1`,
      (first, rows) => ({
        code: 'PG_OWNER_RIGHTS',
        message: `${label} has ${counted(rows.length, 'table')} whose owner lacks the privileges needed to copy and replicate rows: ${listed(rows.map((f) => `${f.name} (${f.owner})`))}`,
        remedy: `Run GRANT ALL ON ${first.name} TO ${first.owner}; and grant USAGE on the table's schema. You can revoke these privileges after finalization.`,
      }),
    ),
    // An OID is meaningful only in its own cluster. `aclitem` values contain role OIDs. Plain `oid`
    // columns are allowed, because they normally refer to large objects, which keep their OIDs.
    // https://www.postgresql.org/docs/18/datatype-oid.html
    rowCheck<Column>(
      server,
      'for columns that store OIDs',
      columnsOfTypes('reg.*|aclitem'),
      ({ name }, rows) => ({
        code: 'PG_OID_COLUMNS',
        message: `${label} has ${counted(rows.length, 'column')} with OIDs, which would refer to different objects on the other cluster: ${listed(rows.map(withType))}`,
        remedy: `Store object names or application-defined IDs instead, for example: ALTER TABLE ${tableOf(name)} ALTER COLUMN ${name.slice(tableOf(name).length + 1)} TYPE text;`,
      }),
    ),
    // The target has its own transaction IDs and LSNs, so newer rows can get lower values.
    rowCheck<Column>(
      server,
      'for columns that store transaction IDs or LSNs',
      columnsOfTypes('xid|xid8|pg_snapshot|txid_snapshot|pg_lsn'),
      ({ name }, rows) => ({
        code: 'PG_SERVER_NUMBERS',
        message: `${label} has ${counted(rows.length, 'column')} with transaction IDs or LSNs, which can restart from lower values on the target: ${listed(rows.map(withType))}`,
        remedy: `Applications that order rows by these values, such as outbox consumers, could miss rows. Order by a sequence or timestamp column instead (ALTER TABLE ${tableOf(name)} ADD COLUMN …). If stored values are never compared with new ones, acknowledge the risk with --accept server-numbers.`,
        acceptAs: 'server-numbers',
      }),
    ),
    // The size is read through `pg_depend`, so that the query does not wait for locks on unrelated tables.
    rowCheck<{ name: string; extension: string }>(
      server,
      'for rows in extension tables',
      `SELECT ${relationName} AS name, e.extname AS extension
         FROM ${userTables}
         JOIN pg_depend d ON d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e'
         JOIN pg_extension e ON e.oid = d.refobjid
        WHERE NOT ${isExtensionConfig} AND pg_relation_size(d.objid) > 0 ORDER BY 1`,
      (first, rows) => ({
        code: 'PG_EXTENSION_TABLES',
        message: `extension tables on ${label} contain rows that would not be copied, because their extensions do not declare them as configuration tables: ${listed(rows.map((t) => `${t.name} (${t.extension})`))}`,
        remedy: `If the extension installed the rows of ${first.name} and any other listed table, or you will copy them manually after finalization, acknowledge the risk with --accept extension-tables.`,
        acceptAs: 'extension-tables',
      }),
    ),
  ];
}

/** Finds tables that have lost their replica identity since the upgrade gave every table one. */
export const missingIdentityCheck = (server: Inspected): UpgradeCheck =>
  nameCheck(
    server,
    'the replica identities',
    `SELECT ${relationName} FROM ${tablesWithoutIdentity} ORDER BY 1`,
    (first, names) => ({
      code: 'PG_NO_REPLICA_IDENTITY',
      message: `${serverLabel(server)} has ${counted(names.length, 'table')} without a usable replica identity, so UPDATE and DELETE cannot be replicated: ${listed(names)}`,
      remedy: `Run ALTER TABLE ${first} REPLICA IDENTITY USING INDEX …; with a unique index on NOT NULL columns. If the table has no such index, run: ALTER TABLE ${first} REPLICA IDENTITY FULL;`,
    }),
  );
