import type { ClientBase } from 'pg';
import { listed, type Obstacle, type Pair, RollgateError, type Side } from '../../../../../core/index.js';
import { ifReachable, locatePrimary, primaryOrError, type Server, serverOf } from '../../server/primary.js';
import { queryValues } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { factTable, readFact } from '../bookkeeping.js';
import { obstaclesFrom } from '../obstacles/check.js';
import { otherSide } from '../servers.js';
import { everyDatabase, pairsFor, type PerDatabase, withAdditional } from './scope.js';

/*
 * Records which databases an upgrade migrates, in the main database of each cluster. The list never changes. An
 * upgrade that is limited to the main database has no record.
 */

const additionalFact = 'databases';
/** The databases that may exist without being migrated. */
const excludedFact = 'excluded-databases';

/** Selects the name of this database and, in the main database, the names of the additional ones. */
export const selectMigrated = `SELECT current_database()::text
  UNION ALL SELECT jsonb_array_elements_text(value) FROM ${factTable} WHERE name = '${additionalFact}'`;

/** An SQL condition on `pg_database`. An interrupted DROP DATABASE leaves an invalid database behind. */
export const isValidDatabase = 'datconnlimit <> -2';

/** Idempotent. Call it before creating any object in an additional database. */
export async function recordDatabases(server: Server, side: Side, names: readonly string[]): Promise<void> {
  await server.withClient((client) =>
    client.query(
      `INSERT INTO ${factTable} VALUES ('${additionalFact}', to_jsonb($1::text[])),
         ('${excludedFact}', to_jsonb(ARRAY(SELECT datname FROM pg_database WHERE datistemplate OR $2)))
       ON CONFLICT DO NOTHING`,
      [names, side === 'destination'],
    ),
  );
}

export const recordedDatabases = (server: Server): Promise<string[] | undefined> =>
  server.withClient((client) => readFact<string[]>(client, additionalFact));

export async function missingDatabases(server: Server, names: readonly string[]): Promise<string[]> {
  if (names.length === 0) return [];
  const query = `SELECT unnest($1::text[]) EXCEPT SELECT datname FROM pg_database WHERE ${isValidDatabase}`;
  return server.withClient((client) => queryValues(client, query, [names]));
}

export async function requireDatabases(server: Server, names: readonly string[]): Promise<void> {
  const missing = await missingDatabases(server, names);
  if (missing.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `databases that are part of the upgrade no longer exist on ${server.node}: ${listed(missing)}`,
    'If a database was renamed, restore its name and retry. Otherwise, roll back and start the upgrade again.',
  );
}

/**
 * Returns the clusters for each migrated database, according to the cluster `side` or, if that is unreachable,
 * the other one.
 * @throws SYSTEM_REFUSED if a database is missing
 * @throws SYSTEM_UNREACHABLE
 */
export async function migratedPairs(
  sessions: Sessions,
  pair: Pair,
  side: Side = 'source',
): Promise<PerDatabase<Pair>> {
  let server = await primaryOrError(sessions, pair[side]);
  if (server instanceof RollgateError)
    server = (await ifReachable(locatePrimary(sessions, pair[otherSide(side)]))) ?? server;
  if (server instanceof RollgateError) throw server;
  const names = (await recordedDatabases(server)) ?? [];
  await requireDatabases(server, names);
  return pairsFor(pair, names);
}

export async function remainingDatabases(sessions: Sessions, main: Server): Promise<PerDatabase<Server>> {
  const names = (await recordedDatabases(main)) ?? [];
  const missing = await missingDatabases(main, names);
  const cluster = withAdditional(
    main.cluster,
    names.filter((name) => !missing.includes(name)),
  );
  return everyDatabase(sessions, serverOf(sessions, cluster, main.node));
}

/** Reports the databases that were created on a cluster after the plan, which replication does not deliver. */
export async function newDatabaseObstacles(client: ClientBase, node: string): Promise<Obstacle[]> {
  const names = await queryValues<string>(
    client,
    `SELECT datname FROM pg_database, ${factTable} excluded
      WHERE excluded.name = '${excludedFact}' AND NOT excluded.value ? datname AND ${isValidDatabase}
        AND datname NOT IN ('postgres', 'template0', 'template1') AND datname NOT IN (${selectMigrated}) ORDER BY 1`,
  );
  return obstaclesFrom({ node }, names, () => ({
    code: 'PG_NOT_CARRIED',
    message: `databases that were created on ${node} during the upgrade are not replicated to the other cluster: ${listed(names)}`,
    remedy:
      'Save these databases with pg_dump, drop them, and restore them after the upgrade. On a fenced cluster, run DROP DATABASE as settings.user from an unfenced database, such as template1. Before the cutover, you can instead roll back and start the upgrade again, so that they are included.',
  }));
}
