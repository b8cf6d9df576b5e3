import { type Client, type ClientBase, escapeIdentifier } from 'pg';
import { messageOf, RollgateError } from '../../../core/index.js';
import type { StandbyStart } from '../../../core/ports/standby-start.js';
import { isUserSchema, readFact, writeFact } from '../major/bookkeeping.js';
import { longSession } from '../major/long-session.js';
import { bookkeeping, guardPass } from '../server/objects.js';
import { primaryOf } from '../server/primary.js';
import { finds, majorVersion, scalar, sqlState, transaction } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';

/** The name of the collation that stands for the database's own. */
const ofDatabase = '"default"';

/**
 * The version of the library behind each collation that an index has, and behind the database's own. `fixed`: it compares code
 * points. Absent: nothing tells, as for C.UTF-8, which glibc has changed too. https://www.postgresql.org/docs/18/sql-altercollation.html
 */
async function librariesOf(client: ClientBase): Promise<ReadonlyMap<string, string>> {
  // Before 15 a database has no version: it is that of the C library, as for each collation of a language.
  const own =
    (await majorVersion(client)) >= 15
      ? 'pg_database_collation_actual_version(d.oid)'
      : `(SELECT pg_collation_actual_version(l.oid) FROM pg_collation l
           WHERE l.collprovider = 'c' AND l.collcollate !~* '^(C|POSIX)([.]|$)' LIMIT 1)`;
  const isFixed = (provider: string, locale: string): string =>
    `${provider} = 'b' OR (${provider} = 'c' AND ${locale} IN ('C', 'POSIX'))`;
  const { rows } = await client.query<{ name: string; version: string | null }>(
    `SELECT l.oid::regcollation::text AS name,
            CASE WHEN ${isFixed('collprovider', 'collcollate')} THEN 'fixed' ELSE pg_collation_actual_version(l.oid) END AS version
       FROM pg_collation l WHERE collprovider <> 'd' AND l.oid IN (SELECT unnest(indcollation::oid[]) FROM pg_index)
     UNION ALL
     SELECT $1, CASE WHEN ${isFixed("coalesce(to_jsonb(d) ->> 'datlocprovider', 'c')", 'datcollate')} THEN 'fixed' ELSE ${own} END
       FROM pg_database d WHERE datname = current_database()`,
    [ofDatabase],
  );
  return new Map(rows.flatMap(({ name, version }) => (version === null ? [] : [[name, version]])));
}

interface Index {
  readonly name: string;
  readonly isBtree: boolean;
  readonly collations: readonly string[];
  /** It may compare text by the database's collation without saying so: inside of jsonb, a range or a row, or to compute a value. */
  readonly isOpaque: boolean;
}

/** The stream finds rows by a unique index, and on a table with REPLICA IDENTITY FULL by any. */
const indexes = `
  SELECT i.indexrelid::regclass::text AS name, m.amname = 'btree' AS "isBtree",
         ARRAY(SELECT l::regcollation::text FROM unnest(i.indcollation::oid[]) l WHERE l <> 0) AS collations,
         i.indexprs IS NOT NULL OR i.indpred IS NOT NULL OR EXISTS (
           SELECT FROM pg_opclass o WHERE o.oid = ANY (i.indclass::oid[]) AND m.amname <> 'gin'
              AND o.opcintype::regtype::text IN ('jsonb', 'jsonb[]', 'record', 'anyarray', 'anyrange', 'anymultirange')) AS "isOpaque"
    FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid AND c.relkind = 'i' JOIN pg_am m ON m.oid = c.relam
    JOIN pg_class t ON t.oid = i.indrelid JOIN pg_namespace n ON n.oid = t.relnamespace AND ${isUserSchema('n.nspname')}
   WHERE t.relpersistence <> 't' AND (i.indisunique OR t.relreplident = 'f') = $1 ORDER BY 1`;

/** Facts on the destination: what has become of an index. */
const factOf = (index: string): string => `index/${index}`;
type Verdict = 'in order' | 'built anew';

/**
 * The files of an index are sorted as the source sorts. A comparison of rows does not see it when the destination sorts in another
 * way: lookups miss rows, and keys let duplicates in. https://wiki.postgresql.org/wiki/Locale_data_changes
 */
export const createCheckIndexes =
  (sessions: Sessions): StandbyStart['checkIndexes'] =>
  async ({ source, destination }, of, ctx) => {
    const theirs = await (await primaryOf(sessions, source)).on(librariesOf);
    const progress = { index: '' };
    const session = { name: 'indexes', progress: () => ({ ...progress }) };
    return longSession(await primaryOf(sessions, destination), ctx, session, async (client) => {
      await client.query(`SET ${guardPass} = on`);
      const ours = await librariesOf(client);
      const differs = (name: string): boolean => !ours.has(name) || ours.get(name) !== theirs.get(name);
      const doubted = (await client.query<Index>(indexes, [of === 'keys'])).rows.filter(
        ({ collations, isOpaque }) => collations.some(differs) || (isOpaque && differs(ofDatabase)),
      );
      const rebuilt: string[] = [];
      for (const index of doubted) {
        progress.index = index.name;
        const verdict =
          (await readFact<Verdict>(client, factOf(index.name))) ?? (await settle(client, index));
        if (verdict === 'built anew') rebuilt.push(index.name);
      }
      if (of === 'others') await refreshVersions(client);
      return { checked: doubted.length, rebuilt: rebuilt.length, some: rebuilt.slice(0, 20) };
    });
  };

/** What amcheck cannot check is built anew. */
async function settle(client: Client, { name, isBtree }: Index): Promise<Verdict> {
  const verdict = isBtree && (await isInOrder(client, name)) ? 'in order' : 'built anew';
  try {
    await transaction(client, async () => {
      if (verdict === 'built anew') await client.query(`REINDEX INDEX ${name}`);
      await writeFact(client, factOf(name), verdict);
    });
  } catch (error) {
    if (sqlState(error) !== uniqueViolation) throw error;
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `could not rebuild index ${name}: ${messageOf(error)}`,
      'The source has duplicate rows that violate this unique index. Fix the duplicates on the source, then roll back and start the upgrade again.',
      { cause: error },
    );
  }
  return verdict;
}

/** https://www.postgresql.org/docs/18/errcodes-appendix.html */
const uniqueViolation = '23505';
const corrupted = ['XX001', 'XX002'];

/**
 * The check of `pg_amcheck --heapallindexed`: the order of the entries, and that each row has one. Where the database has not the
 * extension, it has it for this transaction alone. https://www.postgresql.org/docs/18/amcheck.html
 */
async function isInOrder(client: Client, index: string): Promise<boolean> {
  if (!(await finds(client, "SELECT FROM pg_available_extensions WHERE name = 'amcheck'"))) return false;
  await client.query('BEGIN');
  try {
    await client.query(`CREATE EXTENSION IF NOT EXISTS amcheck SCHEMA ${bookkeeping}`);
    const schema =
      "SELECT nspname FROM pg_extension e JOIN pg_namespace n ON n.oid = extnamespace WHERE extname = 'amcheck'";
    const place = escapeIdentifier((await scalar<string>(client, schema)) ?? '');
    await client.query(`SELECT ${place}.bt_index_check($1::regclass, true)`, [index]);
    return true;
  } catch (error) {
    if (corrupted.includes(sqlState(error))) return false;
    throw error;
  } finally {
    await client.query('ROLLBACK');
  }
}

/** The server warns each client of a collation whose library is not the one that is written down. */
async function refreshVersions(client: Client): Promise<void> {
  const { rows } = await client.query<{ statement: string }>(
    `SELECT format('ALTER COLLATION %s REFRESH VERSION', oid::regcollation) AS statement FROM pg_collation
      WHERE CASE WHEN oid >= 16384 THEN collversion <> pg_collation_actual_version(oid) END
     UNION ALL
     SELECT format('ALTER DATABASE %I REFRESH COLLATION VERSION', datname) FROM pg_database
      WHERE datname IN (current_database(), 'postgres', 'template1') AND datcollversion <> pg_database_collation_actual_version(oid)`,
  );
  for (const { statement } of rows) await client.query(statement);
}
