import { type Server, serverOf } from '../server/primary.js';
import { queryRow, queryValues } from '../server/query.js';
import { inDatabase, type Sessions } from '../server/sessions.js';

/** The properties of a database that determine the time and disk space for a copy of its schema. */
export interface SchemaSize {
  readonly database: string;
  readonly relations: number;
  readonly largeObjects: number;
  readonly catalogBytes: number;
}

/** A limit of -2 marks an interrupted `DROP DATABASE`. */
export const listDatabases = (server: Server): Promise<string[]> =>
  server.withClient((client) =>
    queryValues(
      client,
      "SELECT datname::text FROM pg_database WHERE datallowconn AND datconnlimit <> -2 AND datname <> 'template0' ORDER BY 1",
    ),
  );

export const databaseOn = (sessions: Sessions, { cluster, node }: Server, database: string): Server =>
  serverOf(sessions, inDatabase(cluster, database), node);

/** User-defined objects have OIDs from 16384. */
const statement = `
  SELECT current_database() AS database, count(*) FILTER (WHERE oid >= 16384)::int AS relations,
         greatest(0, max(reltuples) FILTER (WHERE oid = 'pg_largeobject_metadata'::regclass))::float8 AS "largeObjects",
         sum(pg_total_relation_size(oid)) FILTER (
           WHERE oid < 16384 AND relkind = 'r' AND relname NOT IN ('pg_largeobject', 'pg_statistic'))::float8 AS "catalogBytes"
    FROM pg_class`;

export async function measureSchemas(
  sessions: Sessions,
  server: Server,
  databases: readonly string[],
): Promise<SchemaSize[]> {
  const sizes: SchemaSize[] = [];
  // Pooled sessions would stay open, one for each database.
  for (const database of databases)
    sizes.push(
      await databaseOn(sessions, server, database).withClient(
        (client) => queryRow<SchemaSize>(client, statement),
        { fresh: true },
      ),
    );
  return sizes;
}

/** Estimates the disk space of an instance with these schemas: its WAL, the catalogs, and a page for each empty index. */
export const instanceBytes = (sizes: readonly SchemaSize[]): number =>
  sizes.reduce((sum, size) => sum + size.catalogBytes + 8192 * size.relations, 192 * 2 ** 20);
