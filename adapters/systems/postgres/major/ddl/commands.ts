import { bookkeeping, fenceSchema } from '../../server/objects.js';
import { holdPrefix } from '../bookkeeping.js';
import { isPublishing } from './adopt.js';
import { isPartitionLike } from './baseline.js';
import { nameIn } from './partitions.js';
import { baselineTable, privilegesTable, reject, routine } from './routines.js';

/*
 * Decides what happens to a command that has run but not committed: it passes if it changed nothing, is
 * written to the journal if it changed only partitions or privileges, and is rejected otherwise. A command that
 * bypasses the guard (`is_bypassed`) only updates the baseline.
 * https://www.postgresql.org/docs/18/functions-event-triggers.html
 */

/** A table that was created while the guard was being installed has no baseline until the first publication. */
const checkObject = routine(
  'check_object(class_id oid, object_id oid, tag text, is_bypassed boolean) RETURNS void',
  `DECLARE old_parts jsonb; new_parts jsonb;
   BEGIN
     IF NOT is_bypassed THEN
       SELECT (SELECT parts FROM ${baselineTable} WHERE class = class_id AND object = object_id), read_parts(class_id, object_id)
         INTO old_parts, new_parts;
       IF old_parts = new_parts THEN RETURN; END IF;
       IF NOT ${isPartitionLike('object_id', 'new_parts')}
          OR old_parts IS NULL AND tag <> 'CREATE TABLE' AND (tag !~ '^ALTER|INDEX$' OR ${isPublishing}) THEN
         ${reject('The command would create or change %.', 'pg_describe_object(class_id, object_id, 0)')}
       END IF;
       PERFORM require_trusted_code(object_id, old_parts, new_parts);
       PERFORM update_identity(object_id, ${nameIn('old_parts')}, ${nameIn('new_parts')}, old_parts ->> 'replica identity' = 'FULL');
       PERFORM journal_partition(object_id, old_parts, read_parts(class_id, object_id));
       IF old_parts -> 'owner' IS DISTINCT FROM new_parts -> 'owner' AND (SELECT relacl IS NOT NULL FROM pg_class WHERE oid = object_id) THEN
         PERFORM record_privileges(true);
       END IF;
     END IF;
     PERFORM remember(class_id, object_id);
   END`,
);

/** The body of the `ddl_command_end` trigger. */
export const checkCommand = `
  IF tg_tag IN ('GRANT', 'REVOKE', 'ALTER DEFAULT PRIVILEGES', 'DROP OWNED') THEN
    -- The apply worker records privileges once for many entries. The cutover copies those of large objects.
    IF NOT (is_bypassed AND current_setting('session_replication_role') = 'replica')
       AND NOT EXISTS (SELECT FROM pg_event_trigger_ddl_commands() WHERE tg_tag ~ '^(GRANT|REVOKE)' AND object_type = 'LARGE OBJECT') THEN
      PERFORM record_privileges(NOT is_bypassed);
    END IF;
    RETURN;
  END IF;
  FOR item IN SELECT DISTINCT classid, objid, schema_name FROM pg_event_trigger_ddl_commands() ORDER BY objid LOOP
    IF item.schema_name = 'pg_temp' THEN
      -- A temporary function or range type can implicitly create a permanent type, which is not reported.
      IF NOT is_bypassed AND tg_tag IN ('CREATE FUNCTION', 'CREATE TYPE') AND EXISTS (
           SELECT FROM pg_type WHERE oid >= 16384 AND typtype IN ('p', 'm') AND age(xmin) <= 0
              AND typnamespace <> pg_my_temp_schema() AND NOT pg_is_other_temp_schema(typnamespace)) THEN
        ${reject('The command would create a permanent type.')}
      END IF;
    ELSIF NOT is_bypassed OR coalesce(item.schema_name, '') NOT IN ('${bookkeeping}', '${fenceSchema}') THEN
      PERFORM check_object(affected_class, affected_id, tg_tag, is_bypassed) FROM affected_objects(item.classid, item.objid);
      -- Asking for the temporary identity changes no catalog, but makes it the user's, which finalization must keep.
      GET DIAGNOSTICS stack = PG_CONTEXT;
      IF NOT is_bypassed AND tg_tag = 'ALTER TABLE' AND concat(stack, current_query()) ~* 'REPLICA[[:space:]]+IDENTITY[[:space:]]+FULL' THEN
        PERFORM save_override(oid::regclass::text, NULL) FROM pg_class WHERE oid = item.objid AND relreplident = 'f';
      END IF;
    END IF;
  END LOOP;`;

/** PostgreSQL does not flag the rule of a temporary view or the cast of a temporary range type as temporary. */
export const droppedObjects = `pg_event_trigger_dropped_objects()
  WHERE (is_temporary OR address_names[1] ~ '^pg_temp([.]|$)') IS NOT TRUE`;

/**
 * The row copy cannot read a dropped table, but still copies the rows that referenced it at the exported snapshot,
 * so their foreign key could not be created. A partition is detached first, and is then known only by its columns.
 */
const rejectIfCopyNeedsRows = `
  IF EXISTS (SELECT FROM pg_stat_activity a JOIN pg_authid r ON r.oid = a.usesysid AND r.rolsuper
              WHERE datname = current_database() AND starts_with(application_name, '${holdPrefix}export '))
     AND EXISTS (SELECT FROM pg_constraint JOIN ${baselineTable} ON class = 'pg_class'::regclass AND object = confrelid
                  WHERE parts -> 'columns' = item.parts -> 'columns') THEN
    ${reject('The initial copy needs the rows of % for a foreign key. Drop the table after the target has caught up.', 'item.object_identity')}
  END IF;`;

/** The body of the `sql_drop` trigger. An object that is neither `original` nor `normal` is part of another one. */
export const checkDrops = `
  FOR item IN SELECT *, (SELECT parts FROM ${baselineTable} WHERE class = classid AND object = objid) FROM ${droppedObjects} LOOP
    IF is_bypassed AND item.schema_name IN ('${bookkeeping}', '${fenceSchema}') THEN
      CONTINUE;
    ELSIF item.object_type IN ('table constraint', 'default value', 'trigger', 'policy', 'rule') THEN
      PERFORM check_object(c.tableoid, c.oid, tg_tag, is_bypassed) FROM pg_class c
        WHERE c.oid = to_regclass(format('%I.%I', item.address_names[1], item.address_names[2]));
    ELSIF item.object_type = 'index' THEN
      CONTINUE WHEN NOT item.original AND NOT item.normal;
      PERFORM check_object(class, object, tg_tag, is_bypassed) FROM ${baselineTable} JOIN pg_class c ON c.oid = object
        WHERE parts ? ('index:' || item.object_name) AND c.relnamespace = to_regnamespace(quote_ident(item.schema_name));
    ELSIF is_bypassed OR item.object_type IN ('default acl', 'large object') THEN
      CONTINUE;
    ELSIF item.object_type = 'table' AND ${isPartitionLike('item.objid', 'item.parts')} THEN
      ${rejectIfCopyNeedsRows}
      PERFORM write_journal(format('DROP TABLE IF EXISTS %s CASCADE', ${nameIn('item.parts')}), true);
      PERFORM save_override(${nameIn('item.parts')}, NULL);
    ELSIF item.original OR item.normal OR item.object_type NOT IN ('type', 'toast table', 'publication relation', 'statistics object') THEN
      ${reject('The command would drop % %.', 'item.object_type', 'item.object_identity')}
    END IF;
  END LOOP;
  FOR item IN SELECT classid, objid FROM ${droppedObjects} AND objsubid = 0 LOOP
    DELETE FROM ${baselineTable} WHERE class = item.classid AND object = item.objid;
    DELETE FROM ${privilegesTable} WHERE object = item.objid AND kind IN ('r', 'c') AND item.classid = 'pg_class'::regclass;
  END LOOP;`;

export const commandsSql = checkObject;
