import type { ClientBase } from 'pg';
import type { ClusterSpec, Direction } from '../../../../core/index.js';
import { bookkeeping, fenceSchema } from '../server/objects.js';
import { onPrimary } from '../server/primary.js';
import { hasRollgateSchema, relationExists, scalar, transaction } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';

export const factTable = `${bookkeeping}.fact`;
export const ddlGuard = 'rollgate_ddl_guard';

/** Each direction has its own marker table, because rows of a table that both clusters publish would loop. */
export const markerTable = (direction: Direction): string => `${bookkeeping}.marker_${direction}`;

/**
 * The single marker table of a legacy upgrade, which an earlier release started. Such an upgrade prevents
 * replication loops with origin filtering instead of disabling the inactive cluster's publication, and keeps
 * that layout until it ends.
 */
export const legacyMarkerTable = `${bookkeeping}.marker`;

export const isLegacyUpgrade = (client: ClientBase): Promise<boolean> =>
  relationExists(client, legacyMarkerTable);

/** Returns the marker table for a direction, which has the same name on both clusters. */
export const findMarkerTable = async (client: ClientBase, direction: Direction): Promise<string> =>
  (await isLegacyUpgrade(client)) ? legacyMarkerTable : markerTable(direction);

/** The `application_name` prefix of sessions that outlive the worker, such as those that hold snapshots. */
export const holdPrefix = 'rollgate hold ';

/**
 * Returns an SQL condition that matches user schemas, including `rollgate`, where the write probe inserts
 * rows.
 */
export const isUserSchema = (name: string): string =>
  `(${name} !~ '^pg_' AND ${name} NOT IN ('information_schema', '${bookkeeping}', '${fenceSchema}'))`;

export const isExtensionMember = (catalog: string, oid: string): string =>
  `EXISTS (SELECT FROM pg_depend x WHERE x.classid = '${catalog}'::regclass AND x.objid = ${oid} AND x.deptype = 'e')`;

/**
 * A FROM clause for the user tables (`c`) that store rows, with their schemas (`n`). It includes partitions
 * and excludes temporary tables. https://www.postgresql.org/docs/18/catalog-pg-class.html
 */
export const userTables = `pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
   AND c.relkind = 'r' AND c.relpersistence <> 't' AND ${isUserSchema('n.nspname')}`;

export const relationName = "format('%I.%I', n.nspname, c.relname)";

/** An SQL expression for a qualified name that is always quoted, so that all server versions spell it alike. */
export const quotedName = (schema = 'n.nspname', table = 'c.relname'): string =>
  `'"' || replace(${schema}, '"', '""') || '"."' || replace(${table}, '"', '""') || '"'`;

/** The table on the target that records which page ranges have been copied. */
export const copiedTable = `${bookkeeping}.copied`;

/** The fact on the target that holds the LSN of the snapshot from which it is being loaded. */
export const copySnapshotFact = 'copy-of';
/** Lets an unprivileged copy role read {@link copySnapshotFact} and lock it until its transaction ends. */
export const copySnapshotFunction = `${bookkeeping}.received()`;

/**
 * The `COMMENT` that identifies a schema or publication as created by rollgate, and therefore safe to drop.
 */
export const ownerComment = 'rollgate migration';

/**
 * The `COMMENT` of a new bookkeeping schema. Release 0.1 would ignore additional databases, users' slots and the DDL
 * journal. It accepts only {@link ownerComment}, so its workers fail instead.
 */
const formatComment = `${ownerComment}, format 2`;

const readFormat = async (client: ClientBase) => ({
  legacy: await isLegacyUpgrade(client),
  comment: await scalar<string | null>(
    client,
    `SELECT obj_description(to_regnamespace('${bookkeeping}'), 'pg_namespace')`,
  ),
});

/**
 * Idempotent.
 * @param source for a target, its source. Both use the format of the release that started the upgrade.
 * @throws SYSTEM_REFUSED if a user schema has the same name
 */
export async function createBookkeeping(
  sessions: Sessions,
  cluster: ClusterSpec,
  source?: ClusterSpec,
): Promise<void> {
  const format = source && (await onPrimary(sessions, source, readFormat));
  await onPrimary(sessions, cluster, (client) =>
    exclusiveTransaction(client, async () => {
      if (await hasBookkeeping(client)) return;
      const markers = (
        format?.legacy ? [legacyMarkerTable] : [markerTable('forward'), markerTable('back')]
      ).map(
        (table) =>
          `CREATE TABLE ${table} (name text PRIMARY KEY, at timestamptz NOT NULL DEFAULT clock_timestamp());`,
      );
      // Rows are loaded by temporary copy roles, each of which inherits from one table owner. The policy
      // limits such a role to the progress rows of that owner's tables. The REVOKE statements cancel any
      // access from default privileges.
      await client.query(`
        CREATE SCHEMA ${bookkeeping};
        COMMENT ON SCHEMA ${bookkeeping} IS '${format?.comment === ownerComment ? ownerComment : formatComment}';
        ${markers.join(' ')}
        CREATE TABLE ${factTable} (name text PRIMARY KEY, value jsonb NOT NULL);
        CREATE TABLE ${copiedTable} (
          "table" text, from_page bigint, below_page bigint, rows bigint NOT NULL, bytes bigint NOT NULL,
          PRIMARY KEY ("table", from_page)
        );
        ALTER TABLE ${copiedTable} ENABLE ROW LEVEL SECURITY;
        CREATE POLICY own ON ${copiedTable} USING (EXISTS (
          SELECT FROM pg_catalog.pg_class WHERE oid = pg_catalog.to_regclass("table") AND pg_has_role(relowner, 'USAGE')));
        CREATE FUNCTION ${copySnapshotFunction} RETURNS text LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
          AS $$SELECT value ->> 'position' FROM ${factTable} WHERE name = '${copySnapshotFact}' FOR SHARE$$;
        DO $$ BEGIN EXECUTE (
          SELECT concat('REVOKE ALL ON SCHEMA ${bookkeeping} FROM PUBLIC', string_agg(', ' || grantee::regrole, ''))
            FROM pg_namespace, aclexplode(nspacl) WHERE nspname = '${bookkeeping}' AND grantee NOT IN (0, nspowner)); END $$;
        REVOKE ALL ON FUNCTION ${copySnapshotFunction} FROM PUBLIC;
        REVOKE ALL ON ALL TABLES IN SCHEMA ${bookkeeping} FROM PUBLIC`);
    }),
  );
}

/** Idempotent. */
export const dropBookkeeping = (sessions: Sessions, cluster: ClusterSpec): Promise<void> =>
  onPrimary(sessions, cluster, (client) =>
    exclusiveTransaction(client, async () => {
      if (await hasBookkeeping(client)) await client.query(`DROP SCHEMA ${bookkeeping} CASCADE`);
    }),
  );

export const hasBookkeeping = (client: ClientBase): Promise<boolean> =>
  hasRollgateSchema(
    client,
    bookkeeping,
    [ownerComment, formatComment],
    `Rename the schema ${bookkeeping}. rollgate needs this name for its own tables during a major upgrade.`,
  );

/**
 * Runs `body` in a transaction that excludes all other callers of this function in the same database. The
 * mutex is a lock on `pg_transform`, which only a superuser can lock and only CREATE TRANSFORM writes. An
 * advisory lock would not do, because any role could take it.
 */
export const exclusiveTransaction = <T>(client: ClientBase, body: () => Promise<T>): Promise<T> =>
  transaction(client, async () => {
    await client.query('LOCK TABLE pg_catalog.pg_transform IN SHARE ROW EXCLUSIVE MODE');
    return body();
  });

export const readFact = async <T>(client: ClientBase, name: string): Promise<T | undefined> =>
  (await hasBookkeeping(client))
    ? scalar<T>(client, `SELECT value FROM ${factTable} WHERE name = $1`, [name])
    : undefined;

/** Call it in the transaction that makes the recorded change. */
export async function writeFact(client: ClientBase, name: string, value: unknown): Promise<void> {
  await client.query(
    `INSERT INTO ${factTable} (name, value) VALUES ($1, $2)
       ON CONFLICT (name) DO UPDATE SET value = excluded.value`,
    [name, JSON.stringify(value)],
  );
}

export async function dropFacts(client: ClientBase, names: readonly string[]): Promise<void> {
  await client.query(`DELETE FROM ${factTable} WHERE name = ANY($1)`, [names]);
}

/**
 * SQL that keeps the statements of the current transaction out of the server log and `pg_stat_statements`.
 * Use it before statements that contain secrets. It requires a superuser.
 * https://www.postgresql.org/docs/17/runtime-config-logging.html
 */
export const suppressLogging = `
  SET LOCAL log_statement = 'none';
  SET LOCAL log_duration = off;
  SET LOCAL log_min_duration_statement = -1;
  SET LOCAL log_min_duration_sample = -1;
  SET LOCAL log_transaction_sample_rate = 0;
  SET LOCAL log_min_error_statement = 'panic';
  SET LOCAL pg_stat_statements.track_utility = off`;
