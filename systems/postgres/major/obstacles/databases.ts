import { escapeIdentifier, escapeLiteral } from 'pg';
import { type ClusterSpec, listed, messageOf, type Obstacle, type Side } from '../../../../core/index.js';
import { ifReachable, isUnreachable, primaryOf, type Server } from '../../server/primary.js';
import { columnOf, finds, queryRow, queryRows } from '../../server/query.js';
import { inDatabase, type Sessions, settingsOf } from '../../server/sessions.js';
import { isUserSchema } from '../bookkeeping.js';
import { notUtf8 } from '../definitions/definitions.js';
import { type Look, majorOf, obstacleOn, obstaclesFrom, placeOf, type Question } from './look.js';

/** They exist on nearly every server: https://www.postgresql.org/docs/18/manage-ag-templatedbs.html */
const maintenance = ['postgres', 'template1'];

/**
 * Why no session can be had, when the reason is that the database does not exist.
 * @throws SYSTEM_UNREACHABLE when no database of the server can be asked either
 */
export async function missingDatabase(
  sessions: Sessions,
  side: Side,
  cluster: ClusterSpec,
): Promise<Obstacle | undefined> {
  const { database } = settingsOf(cluster);
  for (const other of maintenance.filter((name) => name !== database)) {
    const primary = await ifReachable(primaryOf(sessions, inDatabase(cluster, other)));
    if (!primary) continue;
    const { node, on } = primary;
    const there = 'SELECT FROM pg_database WHERE datname = $1';
    const exists = await ifReachable(on((client) => finds(client, there, [database])));
    if (exists === undefined) continue;
    if (exists) return undefined;
    return {
      code: 'PG_DATABASE_MISSING',
      node,
      message: `database ${database} (settings.database) does not exist on ${placeOf({ side, node })}`,
      remedy: `Correct settings.database, or run CREATE DATABASE ${escapeIdentifier(database)} TEMPLATE template0; with the same encoding and locale as on the ${side === 'source' ? 'target' : 'source'}.`,
    };
  }
  return undefined;
}

const others = `SELECT datname FROM pg_database
  WHERE datallowconn AND NOT datistemplate AND datname <> current_database() ORDER BY 1`;

/** Those that stay behind, with something of the user's in them. */
export async function usedDatabases(sessions: Sessions, look: Look): Promise<string[]> {
  const used: string[] = [];
  for (const name of await columnOf<string>(look.client, others))
    if (await hasUserObjects(sessions, look, name)) used.push(name);
  return used;
}

/** The other databases of a server that store rows. */
export async function otherDatabasesWithRows(sessions: Sessions, server: Server): Promise<string[]> {
  const hasRows = `SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
                    WHERE c.relkind = 'r' AND c.relpersistence <> 't' AND ${isUserSchema('n.nspname')} AND pg_relation_size(c.oid) > 0
                   UNION ALL SELECT FROM pg_largeobject_metadata LIMIT 1`;
  const found: string[] = [];
  for (const name of await server.on((client) => columnOf<string>(client, others)))
    if (await findsIn(sessions, server, name, hasRows)) found.push(name);
  return found;
}

/** Only one database is migrated; the others stay on the retired source. */
export function otherDatabases(sessions: Sessions, look: Look): Question {
  return {
    what: 'the other databases',
    async ask() {
      const names = await columnOf<string>(look.client, others);
      const found: Obstacle[] = [];
      const used: string[] = [];
      for (const name of names) {
        try {
          if (await hasUserObjects(sessions, look, name)) used.push(name);
        } catch (error) {
          if (!isUnreachable(error)) throw error;
          found.push({
            code: 'PG_UNKNOWN',
            node: look.node,
            message: `could not inspect database ${name} on ${placeOf(look)}: ${messageOf(error)}`,
            remedy: `Allow rollgate's role to connect to the database. If the database is empty and unused, you can instead run: DROP DATABASE ${escapeIdentifier(name)};`,
          });
        }
      }
      if (used.length === 0) return found;
      const { database, user } = settingsOf(look.cluster);
      found.push({
        code: 'PG_OTHER_DATABASES',
        node: look.node,
        message: `only database ${database} is migrated, but other databases on ${placeOf(look)} also contain user objects: ${listed(used)}`,
        remedy: `Migrate the other databases first (for example with pg_dump ${used[0] ?? ''}), then remove them with DROP DATABASE. To leave them on the source, use --accept other-databases. In that case, only ${user} and replication roles can connect to those databases after the cutover, and rollgate does not block, detect or replicate writes to them.`,
        acceptAs: 'other-databases',
      });
      return found;
    },
  };
}

const hasUserObjects = (sessions: Sessions, look: Look, database: string): Promise<boolean> =>
  findsIn(
    sessions,
    look,
    database,
    `SELECT WHERE EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE ${isUserSchema('n.nspname')})
             OR EXISTS (SELECT FROM pg_proc p JOIN pg_namespace n ON n.oid = p.pronamespace WHERE ${isUserSchema('n.nspname')})
             OR EXISTS (SELECT FROM pg_largeobject_metadata)`,
  );

/** Whether a query returns a row in another database of the same server. */
const findsIn = (
  sessions: Sessions,
  { cluster, node }: Pick<Server, 'cluster' | 'node'>,
  database: string,
  statement: string,
): Promise<boolean> =>
  sessions.on(inDatabase(cluster, database), node, (client) => finds(client, statement), { fresh: true });

/** Both sides must read the same bytes and order the same texts. */
export function localeQuestions(source: Look, destination: Look): Question[] {
  return [
    { what: 'the database encoding and locale', ask: () => databaseLocale(source, destination) },
    { what: 'the collation versions', ask: () => collationVersions(source, destination) },
    { what: 'the encoding of object definitions', ask: () => otherEncodings(source) },
  ];
}

/** Where any bytes are a text: rows are carried as they are, definitions as UTF-8. */
async function otherEncodings(source: Look): Promise<Obstacle[]> {
  if ((await localeOf(source)).encoding !== 'SQL_ASCII') return [];
  return obstaclesFrom(source, await notUtf8(source.client), (first, all) => ({
    code: 'PG_NO_UTF8',
    message: `object definitions on ${placeOf(source)} are not valid UTF-8: ${listed(all)}`,
    remedy: `Recreate ${first} with its name, definition and comment in ASCII or UTF-8.`,
  }));
}

interface DatabaseLocale {
  readonly database: string;
  readonly encoding: string;
  readonly provider: string;
  readonly collate: string | null;
  readonly ctype: string | null;
  readonly locale: string | null;
  readonly rules: string | null;
}

/** https://www.postgresql.org/docs/18/catalog-pg-database.html */
function localeOf(look: Look): Promise<DatabaseLocale> {
  // As a document: before 15 the C library orders every database, and later columns come and change their names.
  return queryRow(
    look.client,
    `SELECT datname AS database, pg_encoding_to_char(encoding) AS encoding,
            CASE j ->> 'datlocprovider' WHEN 'i' THEN 'icu' WHEN 'b' THEN 'builtin' ELSE 'libc' END AS provider,
            datcollate AS collate, datctype AS ctype, coalesce(j ->> 'datlocale', j ->> 'daticulocale') AS locale,
            j ->> 'daticurules' AS rules
       FROM pg_database d, to_jsonb(d) j WHERE datname = current_database()`,
  );
}

async function databaseLocale(source: Look, destination: Look): Promise<Obstacle[]> {
  const [a, b] = [await localeOf(source), await localeOf(destination)];
  const names = ['encoding', 'provider', 'collate', 'ctype', 'locale', 'rules'] as const;
  // 15 keeps the locale of ICU as it was written, later versions make en-US of en_US.UTF-8.
  const tag = ({ locale }: DatabaseLocale) => locale?.replace(/\..*/, '').replaceAll('_', '-').toLowerCase();
  const differing = names.filter((n) =>
    n === 'locale' && a.provider === 'icu' ? tag(a) !== tag(b) : a[n] !== b[n],
  );
  if (differing.length === 0) return [];
  const seen = differing
    .map((n) => `${n} is ${a[n] ?? 'not set'} on the source and ${b[n] ?? 'not set'} on the target`)
    .join('; ');
  const options = [
    `ENCODING ${escapeLiteral(a.encoding)}`,
    `LOCALE_PROVIDER ${a.provider}`,
    `LC_COLLATE ${escapeLiteral(a.collate ?? '')}`,
    `LC_CTYPE ${escapeLiteral(a.ctype ?? '')}`,
    ...(a.provider === 'libc'
      ? []
      : [`${a.provider === 'icu' ? 'ICU_LOCALE' : 'BUILTIN_LOCALE'} ${escapeLiteral(a.locale ?? '')}`]),
  ].join(' ');
  return obstacleOn(destination, {
    code: 'PG_LOCALE',
    message: `database ${a.database} on ${placeOf(source)} and database ${b.database} on ${placeOf(destination)} differ in encoding or locale: ${seen}`,
    remedy: `Drop the target database and recreate it to match the source: CREATE DATABASE ${escapeIdentifier(b.database)} TEMPLATE template0 ${options};`,
  });
}

interface CollationVersion {
  readonly name: string;
  readonly recorded: string | null;
  readonly actual: string | null;
}

/** SQL: before 15 no version is kept of a database's collation. It is that of the C library, as of each one of a language. */
const libcVersion = `(SELECT pg_collation_actual_version(l.oid) FROM pg_collation l
  WHERE l.collprovider = 'c' AND l.collcollate !~* '^(C|POSIX)([.]|$)' AND datcollate !~* '^(C|POSIX)([.]|$)'
  ORDER BY l.collcollate = datcollate DESC, l.oid LIMIT 1)`;

/**
 * The database's own collation, those of the user and those that columns or indexes have; all that an ICU library
 * brings would take long. https://www.postgresql.org/docs/18/sql-altercollation.html
 */
const versionsOf = (look: Look): Promise<CollationVersion[]> =>
  queryRows(
    look.client,
    `SELECT 'collation ' || l.oid::regcollation AS name, l.collversion AS recorded, pg_collation_actual_version(l.oid) AS actual
       FROM pg_collation l
      WHERE l.collprovider IN ('c', 'i') AND l.oid IN (SELECT attcollation FROM pg_attribute a JOIN pg_class c ON c.oid = a.attrelid
                        JOIN pg_namespace n ON n.oid = c.relnamespace WHERE ${isUserSchema('n.nspname')}
                      UNION SELECT oid FROM pg_collation WHERE oid >= 16384)
     UNION ALL
     SELECT 'database ' || quote_ident(datname), ${majorOf(look) >= 15 ? 'datcollversion, pg_database_collation_actual_version(oid)' : `NULL, ${libcVersion}`}
       FROM pg_database WHERE datname = current_database() ORDER BY 1`,
  );

/** Text may be ordered in another way by another version of a library: indexes, ranges of partitions, constraints. */
async function collationVersions(source: Look, destination: Look): Promise<Obstacle[]> {
  const found: string[] = [];
  const sides = [
    { look: source, versions: await versionsOf(source) },
    { look: destination, versions: await versionsOf(destination) },
  ] as const;
  for (const { look, versions } of sides) {
    for (const { name, recorded, actual } of versions) {
      if (recorded === null || recorded === actual) continue;
      found.push(
        `${name} on ${placeOf(look)} was created with collation version ${recorded}, but the installed version is ${actual ?? 'unknown'}`,
      );
    }
  }
  const databaseOf = (versions: readonly CollationVersion[]) =>
    versions.find((v) => v.name.startsWith('database '));
  for (const { name, actual } of sides[0].versions) {
    const isDatabase = name.startsWith('database ');
    const other = isDatabase ? databaseOf(sides[1].versions) : sides[1].versions.find((v) => v.name === name);
    if (!other || other.actual === actual) continue;
    found.push(
      `${name} has collation version ${actual ?? 'unknown'} on the source and ${other.actual ?? 'unknown'} on the target`,
    );
  }
  if (found.length === 0) return [];
  return obstacleOn(source, {
    code: 'PG_COLLATION_VERSION',
    message: `text may sort differently because of a collation version mismatch: ${listed(found)}`,
    remedy:
      'If the collation version recorded in the catalog differs from the installed one, REINDEX the affected indexes, then run ALTER DATABASE … REFRESH COLLATION VERSION or ALTER COLLATION … REFRESH VERSION. If the clusters differ, install the same collation library version on both, or acknowledge the risk with --accept collation-version.',
    acceptAs: 'collation-version',
  });
}
