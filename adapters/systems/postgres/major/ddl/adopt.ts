import { escapeLiteral } from 'pg';
import { auditPublication, streamName } from '../../server/objects.js';
import { factTable } from '../bookkeeping.js';
import { hasFenceFunction, unfencedTables } from '../cutover/fence-triggers.js';
import { currentIdentity, tablesWithoutIdentity, temporaryIdentity } from '../identity/choice.js';
import { identitiesFact } from '../identity/override.js';
import { unforcedFact } from '../row-security.js';
import { baselineTable, journalFact, journalTable, reject, routine } from './routines.js';
import { subscribeTo } from './journal.js';

/*
 * Gives a new partition what the upgrade has given to every other table: membership in the publications and
 * the subscription, a fence trigger and a replica identity. All of it happens in the transaction that creates
 * the partition, before its first row.
 */

const directions = ['forward', 'back'] as const;
const streams = directions.map(streamName).map(escapeLiteral).join();
const audits = directions.map(auditPublication).map(escapeLiteral).join();

/** An SQL condition that is true once this cluster may be sending or receiving rows. */
export const isPublishing = `EXISTS (SELECT FROM pg_publication WHERE pubname IN (${streams}, ${audits}))`;

/** An SQL condition that is true during `run_unguarded`. Unlike a setting, a client cannot forge the row. */
export const isUnguarded = `EXISTS (SELECT FROM ${baselineTable} WHERE class = 0 AND object = pg_backend_pid()::oid)`;

/** Runs rollgate's own DDL in a client's session. The replica role keeps the user's event triggers from firing. */
const runUnguarded = routine(
  'run_unguarded(statement text) RETURNS void SET session_replication_role = replica',
  `BEGIN
     INSERT INTO ${baselineTable} VALUES (0, pg_backend_pid(), '{}');
     EXECUTE statement;
     DELETE FROM ${baselineTable} WHERE class = 0 AND object = pg_backend_pid()::oid;
   END`,
);

const adoptTable = routine(
  'adopt_table(relation regclass) RETURNS void',
  `BEGIN
     -- This fails with a serialization error if the transaction's snapshot misses a publication or subscription.
     PERFORM FROM ${factTable} WHERE name = '${journalFact}' FOR SHARE;
     IF ${hasFenceFunction} THEN PERFORM run_unguarded(statement) FROM (${unfencedTables} AND c.oid = relation) t; END IF;
     UPDATE ${factTable} SET value = (SELECT coalesce(jsonb_agg(t), '[]') FROM jsonb_array_elements_text(value) t WHERE to_regclass(t) <> relation)
      WHERE name = '${unforcedFact}';
     IF (SELECT relkind FROM pg_class WHERE oid = relation) = 'p' THEN RETURN; END IF;
     PERFORM run_unguarded(format('ALTER PUBLICATION %I ADD TABLE ONLY %s', pubname, relation))
        FROM pg_publication p WHERE pubname IN (${streams}, ${audits})
          -- This is the substitute for a user's FOR ALL TABLES publication.
          OR EXISTS (SELECT FROM pg_publication o WHERE o.puballtables AND o.pubname = 'rollgate_all_' || md5(p.pubname));
     ${subscribeTo('SELECT relation::oid')};
   END`,
);

const overrideOf = (name: string): string => `(
  SELECT o FROM ${factTable}, jsonb_array_elements(value) o WHERE name = '${identitiesFact}' AND o ->> 'name' = ${name})`;

/** Replaces a table's entry in the record of ../identity/override.ts, or deletes it. */
const saveOverride = routine(
  'save_override(table_name text, entry jsonb, is_replicated boolean DEFAULT true) RETURNS void',
  `BEGIN
     IF entry IS NOT DISTINCT FROM ${overrideOf('table_name')} THEN RETURN; END IF;
     IF is_replicated THEN PERFORM write_journal(format('SELECT save_override(%L, %L, false)', table_name, entry), true); END IF;
     INSERT INTO ${factTable} AS fact VALUES ('${identitiesFact}', '[]' || coalesce(entry, '[]')) ON CONFLICT (name) DO UPDATE
        SET value = (SELECT coalesce(jsonb_agg(o), '[]') FROM jsonb_array_elements(fact.value) o WHERE o ->> 'name' <> table_name) || excluded.value;
   END`,
);

/**
 * Whether the receiver can compare whole rows of `relation`. The plan has checked the column types of the other
 * tables with REPLICA IDENTITY FULL, and ../identity/equality.ts adds the operators that they need.
 */
const hasComparableRows = `NOT EXISTS (
  WITH RECURSIVE part (oid) AS (
    SELECT atttypid FROM pg_attribute WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
    UNION SELECT inner_type FROM part JOIN pg_type t USING (oid), LATERAL (
      SELECT t.typbasetype UNION SELECT t.typelem WHERE t.typcategory = 'A'
      UNION SELECT atttypid FROM pg_attribute WHERE attrelid = t.typrelid AND attnum > 0) i (inner_type))
  SELECT FROM part JOIN pg_type t USING (oid)
   WHERE CASE WHEN t.typtype = 'b' AND t.typcategory <> 'A' AND t.oid <> ALL ('{varchar,cidr}'::regtype[]) AND NOT EXISTS (
           SELECT FROM pg_opclass JOIN pg_am m ON m.oid = opcmethod WHERE opcdefault AND opcintype = t.oid AND amname IN ('btree', 'hash'))
         THEN NOT EXISTS (SELECT FROM pg_class x JOIN pg_attribute ON attrelid = x.oid AND atttypid IN (t.oid, t.typarray) AND attgenerated = ''
                           WHERE x.relkind = 'r' AND x.relpersistence = 'p' AND x.relreplident = 'f' AND x.oid <> relation) END)`;

const setIdentity = (clause: string): string =>
  `PERFORM run_unguarded(format('ALTER TABLE ONLY %s REPLICA IDENTITY %s', relation, ${clause}));`;

/**
 * Gives a changed partition a temporary replica identity if it needs one, and restores the original once it has
 * a primary key. Without a suitable identity, PostgreSQL rejects UPDATE and DELETE on the partition.
 */
const updateIdentity = routine(
  'update_identity(relation regclass, old_name text, new_name text, was_full boolean) RETURNS void SET quote_all_identifiers = off',
  `DECLARE
     entry jsonb := ${overrideOf('old_name')};
     actual text := (SELECT ${currentIdentity} FROM pg_class c WHERE oid = relation AND relkind = 'r');
     needed record;
   BEGIN
     IF actual IS NULL OR to_regclass('${journalTable}') IS NULL THEN RETURN; END IF;
     -- Without this lock, the cleanup could close the journal and miss this transaction's identity.
     LOCK TABLE ${journalTable} IN ROW EXCLUSIVE MODE;
     IF NOT EXISTS (SELECT FROM ${factTable} WHERE name = '${journalFact}' AND value = '"open"') THEN RETURN; END IF;
     IF actual = 'FULL' AND was_full IS NOT TRUE AND NOT ${hasComparableRows} THEN
       ${reject('REPLICA IDENTITY FULL requires an equality operator for every column of %.', 'relation')}
     END IF;
     IF entry ->> 'original' = 'DEFAULT' AND (
          actual = entry ->> 'temporary' AND EXISTS (SELECT FROM pg_index WHERE indrelid = relation AND indisprimary AND indimmediate)
          -- The index of the temporary identity was dropped.
          OR actual = 'NOTHING' AND (SELECT relreplident = 'i' FROM pg_class WHERE oid = relation)) THEN
       ${setIdentity("'DEFAULT'")}
       entry := NULL;
     ELSIF actual <> entry ->> 'temporary' THEN
       entry := NULL;
     END IF;
     SELECT ${currentIdentity} AS original, ${temporaryIdentity} AS temporary INTO needed FROM ${tablesWithoutIdentity} AND c.oid = relation;
     IF FOUND AND (needed.temporary <> 'FULL' OR ${hasComparableRows}) THEN
       ${setIdentity('needed.temporary')}
       entry := to_jsonb(needed);
     END IF;
     IF old_name <> new_name THEN PERFORM save_override(old_name, NULL); END IF;
     PERFORM save_override(new_name, entry || jsonb_build_object('name', new_name));
   END`,
);

export const adoptSql = `${runUnguarded} ${adoptTable} ${saveOverride} ${updateIdentity}`;
