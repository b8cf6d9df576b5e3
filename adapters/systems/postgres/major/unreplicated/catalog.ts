import type { ClientBase } from 'pg';
import { queryRows } from '../../server/query.js';
import { isExtensionMember, isUserSchema, quotedName } from '../bookkeeping.js';

/** A relation whose rows are migrated although they are not published. */
export interface UnreplicatedRelation {
  /** The quoted, qualified name. */
  readonly name: string;
  readonly kind: 'materialized view' | 'unlogged table' | 'extension table';
  /** The quoted name of the owner. */
  readonly owner: string;
  /** The quoted column names in physical order, and those that are not generated. */
  readonly columns: readonly string[];
  readonly writableColumns: readonly string[];
  readonly extension: string | null;
  readonly extensionVersion: string | null;
  /** An alias and WHERE clause with which the extension excludes the rows that it installs. */
  readonly userRows: string;
}

/**
 * An SQL condition that matches the tables and sequences (`c`) in which an extension stores user data.
 * https://www.postgresql.org/docs/18/extend-extensions.html#EXTEND-EXTENSIONS-CONFIG-TABLES
 */
export const isExtensionConfig = 'c.oid IN (SELECT unnest(extconfig) FROM pg_extension)';

const columnNames = (condition: string): string => `ARRAY(
  SELECT '"' || replace(a.attname, '"', '""') || '"' FROM pg_attribute a
   WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped AND ${condition} ORDER BY a.attnum)`;

export const unreplicatedRelations = (client: ClientBase): Promise<UnreplicatedRelation[]> =>
  queryRows(
    client,
    `SELECT ${quotedName()} AS name, c.relowner::regrole::text AS owner,
            CASE WHEN c.relkind = 'm' THEN 'materialized view' WHEN e.oid IS NULL THEN 'unlogged table' ELSE 'extension table' END AS kind,
            ${columnNames('true')} AS columns, ${columnNames("a.attgenerated = ''")} AS "writableColumns",
            e.extname AS extension, e.extversion AS "extensionVersion",
            format('%I %s', c.relname, e.extcondition[array_position(e.extconfig, c.oid)]) AS "userRows"
       FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace AND ${isUserSchema('n.nspname')}
       LEFT JOIN pg_extension e ON c.oid = ANY (e.extconfig)
      WHERE c.relkind = 'm' OR c.relkind = 'r' AND (
              ${isExtensionConfig} AND ${isExtensionMember('pg_class', 'c.oid')}
              OR c.relpersistence = 'u' AND NOT ${isExtensionMember('pg_class', 'c.oid')})
      ORDER BY 1`,
  );
