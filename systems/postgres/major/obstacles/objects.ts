import { escapeLiteral } from 'pg';
import { counted } from '../../../../core/format.js';
import { listed } from '../../../../core/index.js';
import { ourPublications } from '../../server/objects.js';
import { ddlGuard, isUserSchema, relationName } from '../bookkeeping.js';
import { isFenceTrigger } from '../cutover/fence-triggers.js';
import { type Look, namesInTheWay, placeOf, type Question, rowsInTheWay } from './look.js';

/**
 * The apply worker runs with session_replication_role = replica: an ALWAYS or REPLICA trigger would do its work there a
 * second time. https://www.postgresql.org/docs/18/sql-altertable.html#SQL-ALTERTABLE-DESC-DISABLE-ENABLE-TRIGGER
 */
export const triggerQuestion = (look: Look): Question =>
  rowsInTheWay<{ name: string; relation: string; mode: string }>(
    look,
    'for triggers that fire during replication',
    `SELECT format('%I', t.tgname) AS name, ${relationName} AS relation,
              CASE t.tgenabled WHEN 'A' THEN 'ALWAYS' ELSE 'REPLICA' END AS mode
         FROM pg_trigger t JOIN pg_class c ON c.oid = t.tgrelid JOIN pg_namespace n ON n.oid = c.relnamespace
        WHERE t.tgenabled IN ('A', 'R') AND NOT t.tgisinternal AND NOT ${isFenceTrigger} AND ${isUserSchema('n.nspname')} ORDER BY 2, 1`,
    (first, found) => ({
      code: 'PG_REPLICA_TRIGGERS',
      message: `triggers on ${placeOf(look)} would fire on replicated rows: ${listed(found.map((t) => `${t.name} on ${t.relation} (${t.mode})`))}`,
      remedy: `Run ALTER TABLE ${first.relation} ENABLE TRIGGER ${first.name}; so that the trigger fires only for local writes.`,
    }),
  );

export const largeObjectsRemedy =
  'Copy each large object into a bytea column with lo_get(), then delete the large objects: SELECT lo_unlink(oid) FROM pg_largeobject_metadata;';

/**
 * What is no table and yet has data, and what would act on its own on the side that applies.
 *
 * Not among it, because the apply worker is known to do right by it: deferrable unique and exclusion constraints (their
 * check is a trigger, which does not fire there, and the rows were checked where they were written), rules (they
 * rewrite statements, and rows are applied without one), row security (owners are not held by it on a side that is closed),
 * identity columns, generated columns outside of the replica identity. https://www.postgresql.org/docs/18/logical-replication-architecture.html
 */
export function objectQuestions(look: Look): Question[] {
  const place = placeOf(look);
  const relationsOfKind = (kind: 'm' | 'f'): string =>
    `SELECT ${relationName} FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
      WHERE c.relkind = '${kind}' AND ${isUserSchema('n.nspname')} ORDER BY 1`;
  return [
    // https://www.postgresql.org/docs/18/logical-replication-restrictions.html
    namesInTheWay(
      look,
      'for large objects',
      'SELECT oid::text FROM pg_largeobject_metadata ORDER BY oid',
      (_, oids) => ({
        code: 'PG_LARGE_OBJECTS',
        message: `${place} has ${counted(oids.length, 'large object')}, which cannot be replicated: ${listed(oids)}`,
        remedy: largeObjectsRemedy,
      }),
    ),
    // What they hold is as old as their last REFRESH, which is not replicated.
    namesInTheWay(look, 'for materialized views', relationsOfKind('m'), (first, names) => ({
      code: 'PG_MATERIALIZED_VIEWS',
      message: `${place} has ${counted(names.length, 'materialized view')}, which cannot be replicated: ${listed(names)}`,
      remedy: `Save the view definition (SELECT pg_get_viewdef(${escapeLiteral(first)}::regclass);). Then run DROP MATERIALIZED VIEW ${first}; and recreate the view after finalization.`,
    })),
    namesInTheWay(look, 'for foreign tables', relationsOfKind('f'), (first, names) => ({
      code: 'PG_FOREIGN_TABLES',
      message: `${place} has ${counted(names.length, 'foreign table')}, which cannot be migrated: ${listed(names)}`,
      remedy: `Save the table definition, run DROP FOREIGN TABLE ${first}; and recreate the table after finalization.`,
    })),
    triggerQuestion(look),
    // They fire at the DDL and at the log-in of our own sessions, on the destination as well: what they write there is no
    // copy. https://www.postgresql.org/docs/18/event-trigger-definition.html
    namesInTheWay(
      look,
      'for enabled event triggers',
      `SELECT format('%I', evtname) FROM pg_event_trigger
        WHERE evtenabled <> 'D' AND NOT starts_with(evtname, $1) ORDER BY 1`,
      (first, names) => ({
        code: 'PG_EVENT_TRIGGERS',
        message: `${place} has ${counted(names.length, 'enabled event trigger')}, which would fire in rollgate's sessions on both clusters: ${listed(names)}`,
        remedy: `Run ALTER EVENT TRIGGER ${first} DISABLE; and enable the trigger again after finalization. If it neither writes data nor rejects commands, you can instead acknowledge the risk with --accept event-triggers.`,
        acceptAs: 'event-triggers',
      }),
      [ddlGuard],
    ),
    // They are not copied: who reads one needs a slot, and slots of others are refused.
    namesInTheWay(
      look,
      'for publications',
      'SELECT quote_ident(pubname) FROM pg_publication WHERE pubname <> ALL ($1) ORDER BY 1',
      (first, names) => ({
        code: 'PG_PUBLICATIONS',
        message: `${place} has ${counted(names.length, 'publication')}, which cannot be migrated: ${listed(names)}`,
        remedy: `Run DROP PUBLICATION ${first}; and recreate the publication and its subscriptions after finalization.`,
      }),
      [ourPublications],
    ),
    // The destination takes one only when it has loaded the label's provider, which cannot be asked for.
    rowsInTheWay<{ name: string; provider: string }>(
      look,
      'for security labels',
      `SELECT objtype || ' ' || objname AS name, provider FROM pg_seclabels WHERE objname IS NOT NULL
       UNION ALL
       SELECT 'object ' || objoid, provider FROM pg_seclabels WHERE objname IS NULL ORDER BY 1, 2`,
      (first, found) => ({
        code: 'PG_SECURITY_LABELS',
        message: `${place} has ${counted(found.length, 'security label')}, whose provider may not be available on the other cluster: ${listed(found.map((l) => `${l.name} (${l.provider})`))}`,
        remedy: `Run SECURITY LABEL FOR ${first.provider} ON ${first.name} IS NULL; and reapply the label after finalization.`,
      }),
    ),
  ];
}
