import { listed } from '../../../../core/index.js';
import { settingsOf } from '../../server/sessions.js';
import { isOfExtension, relationName, userTables } from '../bookkeeping.js';
import type { Look, Question } from './look.js';
import { counted, majorOf, namesInTheWay, obstaclesFrom, placeOf } from './look.js';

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

const minorQuestion = (look: Look): Question => ({
  what: 'its minor release',
  ask() {
    const least = leastMinor[majorOf(look)] ?? 0;
    const needed = look.versionNumber % 10_000 < least ? [leastRelease(look)] : [];
    return Promise.resolve(
      obstaclesFrom(look, needed, (version) => ({
        code: 'PG_SOURCE_MINOR',
        message: `${placeOf(look)} runs ${look.version}; before ${version} logical replication can lose changes without an error when a publication is made or altered`,
        remedy: `Bring every node to the newest ${majorOf(look)}, at least ${version}, while clients write: rollgate upgrade <its cluster file> --to <that version>; or accept old-minor: rows that are lost show in the comparisons.`,
        acceptAs: 'old-minor',
      })),
    );
  },
});

/**
 * The source subscribes to the destination at the cutover, when no file can be changed any more. `sslrootcert=system` is there since 16:
 * https://www.postgresql.org/docs/16/libpq-connect.html#LIBPQ-CONNECT-SSLROOTCERT
 */
const authorityQuestion = (source: Look, { cluster }: Look): Question => ({
  what: 'whom it can trust',
  ask() {
    const { tls } = settingsOf(cluster);
    const unnamed = tls?.rejectUnauthorized === true && tls.ca === undefined ? [cluster.name] : [];
    return Promise.resolve(
      obstaclesFrom(source, unnamed, (name) => ({
        code: 'PG_TLS_AUTHORITY',
        message: `${placeOf(source)} has to verify the certificate of ${name} for the way back, and ${majorOf(source)} may not be able to trust what its system trusts`,
        remedy: `Name the authority as settings.tls.ca of ${name}, such as /etc/ssl/certs/ca-certificates.crt; that file lies under the same path on the workers and on the nodes of the source.`,
      })),
    );
  },
});

/** An index is used for that since 16: https://www.postgresql.org/docs/16/logical-replication-publication.html */
const scansQuestion = (look: Look): Question =>
  namesInTheWay(
    look,
    'which large tables have REPLICA IDENTITY FULL',
    `SELECT ${relationName} || ' (' || pg_size_pretty(pg_relation_size(c.oid)) || ')' FROM ${userTables}
      WHERE CASE c.relreplident WHEN 'f' THEN pg_relation_size(c.oid) > $1 END ORDER BY 1`,
    (_, names) => ({
      code: 'PG_FULL_IDENTITY_SCANS',
      message: `${counted(names.length, 'large table')} with REPLICA IDENTITY FULL on ${placeOf(look)}: ${listed(names)}; after the cutover ${majorOf(look)} reads through such a table for each row that is updated or deleted on the destination, and commits there wait for it`,
      remedy:
        'Give each a key: ALTER TABLE … ADD PRIMARY KEY (…), REPLICA IDENTITY DEFAULT; or accept full-identity-scans when its rows are only inserted, or seldom changed.',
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
    'what it has that later versions have not',
    `SELECT 'OPERATOR ' || o.oid::regoperator FROM pg_operator o
      WHERE o.oid >= 16384 AND NOT ${isOfExtension('pg_operator', 'o.oid')} AND (o.oprright = 0 OR o.oprcode IN ${retyped})
     UNION ALL
     SELECT 'AGGREGATE ' || a.aggfnoid::regprocedure FROM pg_aggregate a
      WHERE a.aggfnoid::oid >= 16384 AND NOT ${isOfExtension('pg_proc', 'a.aggfnoid')} AND a.aggtranstype = 'anyarray'::regtype
        AND (a.aggtransfn IN ${retyped} OR a.aggfinalfn IN ${retyped})
     ORDER BY 1`,
    (first, names) => ({
      code: 'PG_REMOVED_FEATURES',
      message: `${placeOf(look)} has postfix operators, or aggregates and operators over anyarray with functions of arrays, which ${majorOf(destination)} cannot make: ${listed(names)}`,
      remedy: `DROP ${first}; and make it anew after the acceptance: as a function or prefix operator, or with anycompatiblearray.`,
    }),
  );
