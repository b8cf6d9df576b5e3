import { bookkeeping } from './objects.js';

/* Recognizes and removes the substitutes for FOR ALL TABLES publications. See cdc/all-tables.ts. */

export const renamed = (name: string): string => `'rollgate_all_' || md5(${name})`;

/** The ID of the run follows. */
export const commentPrefix = 'rollgate substitute for FOR ALL TABLES, run ';

export const substitutes = `SELECT s.oid, s.pubname, o.pubname AS original
  FROM pg_publication s JOIN pg_publication o ON o.puballtables AND o.pubname = ${renamed('s.pubname')}
  WHERE starts_with(obj_description(s.oid, 'pg_publication'), '${commentPrefix}')`;

/** SQL that restores the original publications, unless an upgrade is in progress. */
export const restoreAllTablesSql = `DO $$ DECLARE p record; BEGIN
  FOR p IN ${substitutes} AND to_regnamespace('${bookkeeping}') IS NULL LOOP
    EXECUTE format('DROP PUBLICATION %1$I; ALTER PUBLICATION %2$I RENAME TO %1$I', p.pubname, p.original);
  END LOOP; END $$`;

export const triggerFunction = (scratch: string): string => `${scratch}.publish_new_tables()`;
