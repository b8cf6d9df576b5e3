import type { ClientBase } from 'pg';
import { queryValues } from '../server/query.js';
import { isExtensionMember, isUserSchema } from './bookkeeping.js';

/**
 * Lists the types that a row copy recreates with other OIDs, starting with those that columns use. It omits arrays, the
 * row types of tables, and the unused helper types of extensions, which have no binary input function.
 */
export const readChangedTypes = (client: ClientBase): Promise<string[]> =>
  queryValues(
    client,
    `WITH used AS (SELECT DISTINCT atttypid FROM pg_attribute JOIN pg_class c ON c.oid = attrelid WHERE c.relkind NOT IN ('i', 'I'))
     SELECT format('%I.%I', n.nspname, t.typname)
       FROM pg_type t JOIN pg_namespace n ON n.oid = t.typnamespace LEFT JOIN pg_class c ON c.oid = t.typrelid,
            LATERAL (SELECT t.oid IN (TABLE used) OR t.typarray IN (TABLE used)) u (is_used)
      WHERE t.oid >= 16384 AND t.typarray <> 0 AND (${isUserSchema('n.nspname')} OR n.nspname = 'pg_catalog')
        AND (is_used OR CASE WHEN ${isExtensionMember('pg_type', 't.oid')} THEN t.typtype = 'b' AND t.typreceive <> 0
                             ELSE coalesce(c.relkind, 'c') = 'c' END)
      ORDER BY is_used DESC, t.typtype, 1`,
  );
