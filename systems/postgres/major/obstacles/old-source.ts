import { counted } from '../../../../core/format.js';
import { listed } from '../../../../core/index.js';
import { settingsOf } from '../../server/sessions.js';
import { isOfExtension, relationName, userTables } from '../bookkeeping.js';
import { type Look, type Question, questionFrom } from './look.js';
import { majorOf, namesInTheWay, placeOf } from './look.js';

/**
 * The releases of 8 May 2025. Before them logical decoding could go on with definitions that had been changed, and lose
 * rows; a publication is such a definition. https://www.postgresql.org/docs/release/15.13/
 */
const leastMinor: Readonly<Record<number, number>> = { 13: 21, 14: 18, 15: 13, 16: 9, 17: 5 };

/** Above it a table is read for noticeably long, bytes. */
const largeBytes = 8 * 1024 ** 2;

/** What an old source does worse. For the plan alone: nothing of it may hold a migration that has begun. */
export const oldSourceQuestions = (source: Look, destination: Look): Question[] => [
  minorQuestion(source),
  ...(majorOf(source) < 16 ? [scansQuestion(source), authorityQuestion(source, destination)] : []),
  ...(majorOf(source) < 14 ? [removedQuestion(source, destination)] : []),
];

/** From which release of the source's major version on an obstacle is gone. */
export const goneFrom = (source: Look): Record<string, string> => ({ PG_SOURCE_MINOR: leastRelease(source) });

const leastRelease = (look: Look): string => `${majorOf(look)}.${leastMinor[majorOf(look)] ?? 0}`;

const minorQuestion = (look: Look): Question =>
  questionFrom(
    look,
    'the minor version',
    () => (look.versionNumber % 10_000 < (leastMinor[majorOf(look)] ?? 0) ? [leastRelease(look)] : []),
    (version) => ({
      code: 'PG_SOURCE_MINOR',
      message: `${placeOf(look)} runs ${look.version}, and in releases before ${version} logical replication can silently lose changes when a publication is created or altered`,
      remedy: `First upgrade the source to the latest PostgreSQL ${majorOf(look)} release (at least ${version}) with rollgate upgrade <cluster file> --to <version>. Alternatively, acknowledge the risk with --accept old-minor and rely on validation to detect missing rows.`,
      acceptAs: 'old-minor',
    }),
  );

/**
 * The source subscribes to the destination at the cutover, when no file can be changed any more. `sslrootcert=system` is there since 16:
 * https://www.postgresql.org/docs/16/libpq-connect.html#LIBPQ-CONNECT-SSLROOTCERT
 */
const authorityQuestion = (source: Look, { cluster }: Look): Question => {
  const { tls } = settingsOf(cluster);
  const withoutCa = (): string[] =>
    tls?.rejectUnauthorized === true && tls.ca === undefined ? [cluster.name] : [];
  return questionFrom(source, 'the TLS trust settings', withoutCa, (name) => ({
    code: 'PG_TLS_AUTHORITY',
    message: `${placeOf(source)} must verify the TLS certificate of ${name} for reverse replication, but PostgreSQL ${majorOf(source)} may not be able to use the system trust store`,
    remedy: `Set settings.tls.ca for ${name} to a CA bundle, such as /etc/ssl/certs/ca-certificates.crt. The file must exist at the same path on the workers and on the source nodes.`,
  }));
};

/** An index is used for that since 16: https://www.postgresql.org/docs/16/logical-replication-publication.html */
const scansQuestion = (look: Look): Question =>
  namesInTheWay(
    look,
    'for large tables with REPLICA IDENTITY FULL',
    `SELECT ${relationName} || ' (' || pg_size_pretty(pg_relation_size(c.oid)) || ')' FROM ${userTables}
      WHERE CASE c.relreplident WHEN 'f' THEN pg_relation_size(c.oid) > $1 END ORDER BY 1`,
    (_, names) => ({
      code: 'PG_FULL_IDENTITY_SCANS',
      message: `${placeOf(look)} has ${counted(names.length, 'large table')} with REPLICA IDENTITY FULL, which would slow down commits after the cutover because PostgreSQL ${majorOf(look)} runs a sequential scan for every replicated update or delete: ${listed(names)}`,
      remedy:
        'Run ALTER TABLE … ADD PRIMARY KEY (…), REPLICA IDENTITY DEFAULT; for each table. If rows are rarely updated or deleted, you can instead acknowledge the risk with --accept full-identity-scans.',
      acceptAs: 'full-identity-scans',
    }),
    [largeBytes],
  );

/** They take `anycompatiblearray` since 14, so that what was declared with `anyarray` does not find them. */
const retyped = `(SELECT oid FROM pg_proc WHERE pronamespace = 'pg_catalog'::regnamespace AND 'anyarray'::regtype = ANY (proargtypes)
  AND proname IN ('array_append', 'array_prepend', 'array_cat', 'array_position', 'array_positions', 'array_remove',
                  'array_replace', 'width_bucket'))`;

/** https://www.postgresql.org/docs/release/14.0/ */
const removedQuestion = (look: Look, destination: Look): Question =>
  namesInTheWay(
    look,
    'for features removed in later versions',
    `SELECT 'OPERATOR ' || o.oid::regoperator FROM pg_operator o
      WHERE o.oid >= 16384 AND NOT ${isOfExtension('pg_operator', 'o.oid')} AND (o.oprright = 0 OR o.oprcode IN ${retyped})
     UNION ALL
     SELECT 'AGGREGATE ' || a.aggfnoid::regprocedure FROM pg_aggregate a
      WHERE a.aggfnoid::oid >= 16384 AND NOT ${isOfExtension('pg_proc', 'a.aggfnoid')} AND a.aggtranstype = 'anyarray'::regtype
        AND (a.aggtransfn IN ${retyped} OR a.aggfinalfn IN ${retyped})
     ORDER BY 1`,
    (first, names) => ({
      code: 'PG_REMOVED_FEATURES',
      message: `${placeOf(look)} has objects that cannot be created in PostgreSQL ${majorOf(destination)} (postfix operators, or aggregates and operators that call array functions with anyarray): ${listed(names)}`,
      remedy: `Run DROP ${first}; and recreate the object after finalization. Replace postfix operators with functions or prefix operators, and anyarray with anycompatiblearray.`,
    }),
  );
