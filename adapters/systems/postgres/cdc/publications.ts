import type { ClientBase } from 'pg';
import { exclusiveTransaction, factTable } from '../major/bookkeeping.js';
import { bypassDdlGuard, rollgatePublications } from '../server/objects.js';
import { majorVersion, queryRows, queryValues } from '../server/query.js';

/* Copies the publications of users, and mutes them on the inactive cluster of a blue/green upgrade. */

/** Prefixes the name of a muted publication. The fact holds its original `publish` parameter. */
const mutedFact = 'cdc/muted/';

const isUserPublication = `o.pubname <> ALL ('{${rollgatePublications.join(',')}}')`;

const currentOperations = `concat_ws(', ', CASE WHEN o.pubinsert THEN 'insert' END, CASE WHEN o.pubupdate THEN 'update' END,
  CASE WHEN o.pubdelete THEN 'delete' END, CASE WHEN o.pubtruncate THEN 'truncate' END)`;

/** An SQL expression for the `publish` parameter that publication `o` has when it is not muted. */
export const originalOperations = `CASE WHEN ${currentOperations} <> '' OR to_regclass('${factTable}') IS NULL THEN ${currentOperations}
  ELSE coalesce(substring(query_to_xml(format('SELECT value FROM ${factTable} WHERE name = %L', '${mutedFact}' || o.pubname),
    false, true, '')::text FROM '<value>"(.*)"</value>'), '') END`;

/** An SQL expression for the WITH clause of publication `o`. */
export const publicationOptions = `format('WITH (publish = %L, publish_via_partition_root = %L%s)', ${currentOperations},
  o.pubviaroot::text, CASE to_jsonb(o) ->> 'pubgencols' WHEN 's' THEN ', publish_generated_columns = stored' END)`;

/** This statement and the next are idempotent. Their transaction must bypass the DDL guard. */
export const muteUserPublications = `DO $$ DECLARE p record; BEGIN
  FOR p IN SELECT o.pubname, ${currentOperations} AS operations FROM pg_publication o
            WHERE ${isUserPublication} AND ${currentOperations} <> '' LOOP
    INSERT INTO ${factTable} VALUES ('${mutedFact}' || p.pubname, to_jsonb(p.operations))
      ON CONFLICT (name) DO UPDATE SET value = excluded.value;
    EXECUTE format('ALTER PUBLICATION %I SET (publish = %L)', p.pubname, '');
  END LOOP; END $$`;

export const unmuteUserPublications = `DO $$ DECLARE p record; BEGIN
  FOR p IN DELETE FROM ${factTable} f USING pg_publication o WHERE f.name = '${mutedFact}' || o.pubname
           RETURNING o.pubname, f.value #>> '{}' AS operations LOOP
    EXECUTE format('ALTER PUBLICATION %I SET (publish = %L)', p.pubname, p.operations);
  END LOOP; END $$`;

/** A row filter can use only built-in functions and types, so creating it runs no code of a user. */
const membersFrom15 = `
  SELECT r.prrelid::regclass::text, concat('TABLE ONLY ', r.prrelid::regclass,
           ' (' || (SELECT string_agg(quote_ident(a.attname), ', ' ORDER BY a.attnum) FROM pg_attribute a
                     WHERE a.attrelid = r.prrelid AND a.attnum = ANY (r.prattrs)) || ')',
           ' WHERE (' || pg_get_expr(r.prqual, r.prrelid) || ')')
    FROM pg_publication_rel r WHERE r.prpubid = o.oid
  UNION ALL SELECT NULL, 'TABLES IN SCHEMA ' || s.pnnspid::regnamespace FROM pg_publication_namespace s WHERE s.pnpubid = o.oid`;
const membersBefore15 = `SELECT r.prrelid::regclass::text, 'TABLE ONLY ' || r.prrelid::regclass FROM pg_publication_rel r WHERE r.prpubid = o.oid`;

/**
 * Returns the statements that create each publication. They skip a partition that is not replicated yet, which is added
 * when it arrives.
 */
async function readPublications(client: ClientBase): Promise<{ name: string; statements: string }[]> {
  const members = (await majorVersion(client)) >= 15 ? membersFrom15 : membersBefore15;
  // The other version may have more keywords.
  await client.query('SET quote_all_identifiers = on');
  const publications = await queryRows<{ name: string; statements: string }>(
    client,
    `SELECT o.pubname AS name, format(
              'CREATE PUBLICATION %1$I %2$s %3$s; %4$s ALTER PUBLICATION %1$I OWNER TO %5$s; COMMENT ON PUBLICATION %1$I IS %6$L',
              o.pubname, CASE WHEN o.puballtables THEN 'FOR ALL TABLES' END, ${publicationOptions},
              (SELECT format('DO %L;', concat('BEGIN ', string_agg(format(
                        'IF %1$L::text IS NULL OR to_regclass(%1$L) IS NOT NULL THEN ALTER PUBLICATION %2$I ADD %3$s; END IF;',
                        relation, o.pubname, member), ' '), ' END')) FROM (${members}) m (relation, member)),
              o.pubowner::regrole, obj_description(o.oid, 'pg_publication')) AS statements
       FROM pg_publication o WHERE ${isUserPublication}`,
  );
  await client.query('RESET quote_all_identifiers');
  return publications;
}

/**
 * Creates the missing publications on the inactive cluster, and mutes all of them.
 * @param lockInactive keeps that cluster inactive until the transaction ends
 */
export async function copyPublications(
  active: ClientBase,
  inactive: ClientBase,
  lockInactive: () => Promise<void>,
): Promise<void> {
  const publications = await readPublications(active);
  if (publications.length === 0) return;
  await exclusiveTransaction(inactive, async () => {
    await lockInactive();
    await inactive.query(`${bypassDdlGuard}; SET LOCAL session_replication_role = replica`);
    const existing = await queryValues<string>(inactive, 'SELECT pubname FROM pg_publication');
    for (const { name, statements } of publications)
      if (!existing.includes(name)) await inactive.query(statements);
    await inactive.query(muteUserPublications);
  });
}
