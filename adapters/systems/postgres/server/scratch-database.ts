import type { ClientBase } from 'pg';
import { type ClusterSpec, messageOf, notTried, type Obstacle } from '../../../../core/index.js';
import { rollgatePublications } from './objects.js';
import type { Server } from './primary.js';
import { queryValues, yieldsRows, hasSqlState, sqlState } from './query.js';
import { applicationName, inDatabase, type Sessions, settingsOf, testConnection } from './sessions.js';

/*
 * A `FOR ALL TABLES` publication includes every table of its database, and a subscriber stops at a table that
 * it lacks. If `settings.database` has such a publication, the scratch tables go into a temporary database
 * instead. https://www.postgresql.org/docs/18/sql-createpublication.html
 */

export const scratchDatabase = 'rollgate_temporary';

/** `CREATE DATABASE` and `DROP DATABASE` can wait for a checkpoint. */
const checkpointTimeout = { statementTimeoutMs: 300_000 };
/** The SQLSTATE class for rejected logins. */
const invalidAuthorization = '28';

/**
 * The connection limit of 0 marks the database as rollgate's, and does not apply to superusers. The server changes it
 * to -2 if `DROP DATABASE` is interrupted.
 */
export const hasScratchDatabase = (client: ClientBase): Promise<boolean> =>
  yieldsRows(client, 'SELECT FROM pg_database WHERE datname = $1 AND datconnlimit IN (0, -2)', [
    scratchDatabase,
  ]);

/** The user's publications that would include the scratch tables. */
export const publicationsOfAllTables = (client: ClientBase): Promise<string[]> =>
  queryValues(client, 'SELECT pubname::text FROM pg_publication WHERE puballtables AND pubname <> ALL ($1)', [
    rollgatePublications,
  ]);

/** Returns a cluster spec that connects to the database with the scratch tables, according to `server`. */
export const locateScratch = async (cluster: ClusterSpec, server: Server): Promise<ClusterSpec> =>
  (await server.withClient(hasScratchDatabase)) ? inDatabase(cluster, scratchDatabase) : cluster;

export const createScratchDatabase = (primary: Server): Promise<void> =>
  primary.withClient(async (client) => {
    if (await hasScratchDatabase(client)) return;
    await client.query(`CREATE DATABASE ${scratchDatabase} TEMPLATE template0 CONNECTION LIMIT 0`);
  }, checkpointTimeout);

export const dropScratchDatabase = (primary: Server): Promise<void> =>
  primary.withClient(async (client) => {
    if (await hasScratchDatabase(client)) await client.query(`DROP DATABASE ${scratchDatabase} WITH (FORCE)`);
  }, checkpointTimeout);

/** Whether `pg_hba.conf` of every node admits rollgate to the database. The server checks that before it looks the database up. */
export async function scratchDatabaseObstacles(
  sessions: Sessions,
  cluster: ClusterSpec,
): Promise<Obstacle[]> {
  const checks = cluster.nodes.map(async (node): Promise<Obstacle[]> => {
    try {
      const config = await sessions.config(inDatabase(cluster, scratchDatabase), node, applicationName);
      await testConnection(config);
      return [];
    } catch (error) {
      // The database does not exist yet, and this error shows that authentication has succeeded.
      if (hasSqlState(error, 'invalid_catalog_name')) return [];
      // A node that is down must not block a rollback, which repeats this check.
      if (!sqlState(error).startsWith(invalidAuthorization)) return [notTried(node.id, messageOf(error))];
      return [
        {
          code: 'PG_SCRATCH',
          node: node.id,
          message: `rollgate needs the temporary database ${scratchDatabase} to keep its test tables out of a FOR ALL TABLES publication, but cannot connect to that database on ${node.id}: ${messageOf(error)}`,
          remedy: `Allow ${settingsOf(cluster).user} to connect to ${scratchDatabase} in pg_hba.conf, or set settings.database to a database without a FOR ALL TABLES publication.`,
        },
      ];
    }
  });
  return (await Promise.all(checks)).flat();
}
