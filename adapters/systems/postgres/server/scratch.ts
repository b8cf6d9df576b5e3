import { createHmac } from 'node:crypto';
import type { ClientBase, ClientConfig } from 'pg';
import {
  type ClusterSpec,
  listed,
  messageOf,
  type NodeSpec,
  type Obstacle,
  type Pair,
  RollgateError,
  type ScratchFacet,
} from '../../../../core/index.js';
import { restoreAllTablesSql, triggerFunction } from './substitutes.js';
import { waitUntil } from '../../../util/poll.js';
import { bypassDdlGuard, probeRole } from './objects.js';
import { filterNodes, onPrimary, primaryOrError, locatePrimary, type Server, serverOf } from './primary.js';
import {
  hasRollgateSchema,
  hasSqlState,
  isCanceledSyncWait,
  nullableLiteral,
  pollUntilEmpty,
  relationExists,
  yieldsRows,
} from './query.js';
import {
  createScratchDatabase,
  dropScratchDatabase,
  hasScratchDatabase,
  locateScratch,
  publicationsOfAllTables,
  scratchDatabase,
  scratchDatabaseObstacles,
} from './scratch-database.js';
import { type Sessions, settingsOf } from './sessions.js';

/*
 * The scratch schema contains a run's temporary test tables: `canary` for canary writes, and `ledger` for the
 * write probe.
 */

/** The comment that identifies the schema as rollgate's, and therefore as safe to use and drop. */
export const schemaMarker = 'rollgate scratch';

export function createScratch(sessions: Sessions): ScratchFacet {
  return {
    async create(cluster, ctx) {
      const schema = settingsOf(cluster).scratchSchema;
      const primary = await locatePrimary(sessions, cluster);
      if (await primary.withClient((client) => needsOwnDatabase(client, schema)))
        await createScratchDatabase(primary);
      const scratch = await locateScratch(cluster, primary);
      await sessions.withClient(scratch, primary.node, async (client) => {
        if (await schemaExists(client, schema)) return;
        await client.query(`BEGIN; ${createSchemaSql(schema)}; COMMIT`);
      });
      const options = { timeoutMs: 30_000, pollMs: 50 };
      const lagging = await pollUntilEmpty(() => findLaggingNodes(sessions, cluster, scratch), options, ctx);
      if (lagging.length === 0) return;
      throw new RollgateError(
        'CANARY_MISSING',
        `rollgate's temporary test schema ${schema} was not replicated to ${lagging.join(', ')}`,
        'Find out why replication is stalled, then retry.',
      );
    },

    async drop(cluster) {
      const schema = settingsOf(cluster).scratchSchema;
      const primary = await locatePrimary(sessions, cluster);
      const isKept = await primary.withClient(async (client) => {
        const existed = await schemaExists(client, schema);
        if (existed) await client.query(`${dropSchemaSql(schema)}; ${restoreAllTablesSql}`);
        await dropProbeRole(client);
        return existed && yieldsRows(client, 'SELECT FROM pg_namespace WHERE nspname = $1', [schema]);
      });
      await dropScratchDatabase(primary);
      if (isKept)
        throw new RollgateError(
          'SYSTEM_REFUSED',
          `schema ${schema} was kept, because it contains objects that rollgate did not create; move them to another schema first`,
          `Use ALTER ... SET SCHEMA for each object, then run DROP SCHEMA ${schema}.`,
        );
    },

    async prove(cluster, { token, from, on: nodes, timeoutMs, pollMs }, ctx) {
      const canary = `${settingsOf(cluster).scratchSchema}.canary`;
      const startedAt = Date.now();
      const options = { statementTimeoutMs: timeoutMs };
      const scratch = await locateScratch(cluster, serverOf(sessions, cluster, from));
      const writeToken = (client: ClientBase): Promise<boolean> => writeCanary(client, canary, token);
      const written = await sessions.withClient(scratch, from, writeToken, options);
      if (!written) return { seenOn: [], ms: Date.now() - startedAt };
      const hasToken = (client: ClientBase): Promise<boolean> =>
        yieldsRows(client, `SELECT FROM ${canary} WHERE token = $1`, [token]);
      const limits = { timeoutMs: startedAt + timeoutMs - Date.now(), pollMs, soon: true };
      // Each node is polled separately, because one query on a slow node can use up the timeout.
      const isSeen = await Promise.all(
        nodes.map((node) => waitUntil(() => sessions.withClient(scratch, node, hasToken), limits, ctx)),
      );
      return { seenOn: nodes.filter((_, i) => isSeen[i]), ms: Date.now() - startedAt };
    },
  };
}

/** The tables contain no user data, and `pg_dump` fails unless it can read them. */
const createSchemaSql = (schema: string): string => `
  CREATE SCHEMA ${schema};
  COMMENT ON SCHEMA ${schema} IS '${schemaMarker}';
  CREATE TABLE ${schema}.canary (token text PRIMARY KEY, at timestamptz NOT NULL DEFAULT clock_timestamp());
  CREATE TABLE ${schema}.ledger (run_id text, writer int, seq bigint, PRIMARY KEY (run_id, writer, seq));
  GRANT USAGE ON SCHEMA ${schema} TO PUBLIC;
  GRANT SELECT ON ${schema}.canary, ${schema}.ledger TO PUBLIC`;

/** With the default `search_path`, a role that has the name of the schema creates its own objects there. */
const dropSchemaSql = (schema: string): string => `
  DROP TABLE IF EXISTS ${schema}.canary, ${schema}.ledger CASCADE;
  DROP FUNCTION IF EXISTS ${triggerFunction(schema)} CASCADE;
  DO $$ BEGIN DROP SCHEMA ${schema};
  EXCEPTION WHEN dependent_objects_still_exist THEN COMMENT ON SCHEMA ${schema} IS NULL; END $$`;

/**
 * A preflight check that creates the schema and rolls back, because an event trigger or a full disk could
 * prevent its creation.
 */
export async function tryScratch(sessions: Sessions, cluster: ClusterSpec): Promise<readonly Obstacle[]> {
  const schema = settingsOf(cluster).scratchSchema;
  const primary = await primaryOrError(sessions, cluster);
  // Another check reports a missing primary.
  if (primary instanceof RollgateError) return [];
  try {
    if (await primary.withClient((client) => needsOwnDatabase(client, schema)))
      return await scratchDatabaseObstacles(sessions, cluster);
    await primary.withClient(async (client) => {
      if (!(await schemaExists(client, schema)))
        await client.query(`BEGIN; ${createSchemaSql(schema)}; ROLLBACK`);
    });
    return [];
  } catch (error) {
    const {
      remedy = `Allow the role in settings.user to create the schema ${schema} in settings.database.`,
    } = error as { readonly remedy?: string };
    const message = `could not create the schema ${schema} for test writes on ${primary.node}: ${messageOf(error)}`;
    return [{ code: 'PG_SCRATCH', node: primary.node, message, remedy }];
  }
}

const schemaExists = (client: ClientBase, schema: string): Promise<boolean> =>
  hasRollgateSchema(
    client,
    schema,
    schemaMarker,
    'Set settings.scratchSchema in the cluster file to an unused name.',
  );

/** Tables that an earlier run or release created in `settings.database` stay there. */
const needsOwnDatabase = async (client: ClientBase, schema: string): Promise<boolean> =>
  (await publicationsOfAllTables(client)).length > 0 && !(await schemaExists(client, schema));

export async function scratchNotes(sessions: Sessions, cluster: ClusterSpec): Promise<string[]> {
  const primary = await primaryOrError(sessions, cluster);
  if (primary instanceof RollgateError) return [];
  const publications = await primary.withClient(publicationsOfAllTables);
  return publications.length === 0
    ? []
    : [
        `to keep its test tables out of publication ${listed(publications)}, rollgate creates them in the database ${scratchDatabase}, which it drops at the end of the run`,
      ];
}

/**
 * Returns the nodes that do not have the scratch tables yet, except delayed replicas.
 * @param scratch `cluster` itself if the tables are in `settings.database`. Otherwise, a copy that connects
 * to their temporary database, which a lagging replica may not have yet.
 */
function findLaggingNodes(sessions: Sessions, cluster: ClusterSpec, scratch: ClusterSpec): Promise<string[]> {
  const ledger = `${settingsOf(cluster).scratchSchema}.ledger`;
  const isDelayed = `SELECT FROM pg_settings WHERE name = 'recovery_min_apply_delay' AND setting <> '0' AND pg_is_in_recovery()`;
  const isReady = async (id: string): Promise<boolean> => {
    if (await sessions.withClient(cluster, id, (client) => yieldsRows(client, isDelayed))) return true;
    if (scratch !== cluster && !(await sessions.withClient(cluster, id, hasScratchDatabase))) return false;
    return sessions.withClient(scratch, id, (client) => relationExists(client, ledger));
  };
  return filterNodes(cluster, async ({ id }) => !(await isReady(id)));
}

/**
 * Returns false if the write was not acknowledged in time, usually for lack of synchronous standbys. The
 * server reports a canceled wait for them only as a notice.
 */
async function writeCanary(client: ClientBase, canary: string, token: string): Promise<boolean> {
  let canceled = false;
  const cancel = (notice: { readonly routine?: string | undefined }): void => {
    canceled ||= isCanceledSyncWait(notice);
  };
  client.on('notice', cancel);
  try {
    await client.query(`INSERT INTO ${canary} (token) VALUES ($1) ON CONFLICT DO NOTHING`, [token]);
    return !canceled;
  } catch (error) {
    if (hasSqlState(error, 'query_canceled')) return false;
    throw error;
  } finally {
    client.off('notice', cancel);
  }
}

/**
 * Derives the probe role's password from rollgate's, so that it does not need to be stored. It reaches the
 * target cluster with the other roles.
 */
const derivePassword = (adminConfig: ClientConfig): string | undefined =>
  typeof adminConfig.password === 'string'
    ? createHmac('sha256', adminConfig.password).update('rollgate probe').digest('base64url')
    : undefined;

export async function probeConfig(
  sessions: Sessions,
  source: ClusterSpec,
  cluster: ClusterSpec,
  node: NodeSpec,
  name: string,
): Promise<ClientConfig> {
  const [first] = source.nodes;
  const adminConfig = first ? await sessions.config(source, first, name) : {};
  return {
    ...(await sessions.config(cluster, node, name)),
    user: probeRole,
    password: derivePassword(adminConfig),
  };
}

// stored text
const probeRoleMarker = 'rollgate: the probe of a migration';

/** The comment identifies the role as rollgate's, and is copied to the target with it. */
const hasProbeRole = (client: ClientBase): Promise<boolean> =>
  yieldsRows(client, "SELECT FROM pg_roles WHERE rolname = $1 AND shobj_description(oid, 'pg_authid') = $2", [
    probeRole,
    probeRoleMarker,
  ]);

/** Moves the unused scratch tables to `settings.database`, where a blue/green upgrade replicates them. */
async function leaveScratchDatabase(primary: Server): Promise<void> {
  if (!(await primary.withClient(hasScratchDatabase))) return;
  const schema = settingsOf(primary.cluster).scratchSchema;
  await primary.withClient(async (client) => {
    if (!(await schemaExists(client, schema))) await client.query(createSchemaSql(schema));
  });
  await dropScratchDatabase(primary);
}

/**
 * A dump that names the probe's role would not restore on a server without that role. The grants are therefore
 * recorded as initial privileges, which `pg_dump` omits and `pg_upgrade` preserves. PostgreSQL deletes those records
 * with their objects. https://www.postgresql.org/docs/18/catalog-pg-init-privs.html
 */
const probeGrantsSql = (schema: string): string => `
  GRANT USAGE ON SCHEMA ${schema} TO ${probeRole};
  GRANT SELECT, INSERT ON ALL TABLES IN SCHEMA ${schema} TO ${probeRole};
  INSERT INTO pg_catalog.pg_init_privs (objoid, classoid, objsubid, privtype, initprivs)
  SELECT oid, class, 0, 'e', defaults || ARRAY(SELECT item FROM unnest(acl) item WHERE starts_with(item::text, '${probeRole}='))
    FROM (SELECT oid, tableoid, acldefault('n', nspowner), nspacl FROM pg_namespace WHERE oid = '${schema}'::regnamespace
          UNION ALL
          SELECT oid, tableoid, acldefault('r', relowner), relacl FROM pg_class WHERE relnamespace = '${schema}'::regnamespace AND relkind = 'r'
         ) o (oid, class, defaults, acl)
   WHERE NOT EXISTS (SELECT FROM pg_init_privs WHERE objoid = o.oid AND classoid = o.class)`;

/** Repeats the probe's grants on the target of a row copy, whose schema comes from a dump. Idempotent. */
export const copyProbeGrants = (sessions: Sessions, { source, destination }: Pair): Promise<void> =>
  onPrimary(sessions, destination, async (client) => {
    const schema = settingsOf(source).scratchSchema;
    if (!(await hasProbeRole(client)) || !(await schemaExists(client, schema))) return;
    await client.query(`BEGIN; ${bypassDdlGuard}; ${probeGrantsSql(schema)}; COMMIT`);
  });

/** Creates or updates the probe's role, and grants access to the scratch tables, which must exist. */
export async function createProbeRole(sessions: Sessions, cluster: ClusterSpec): Promise<void> {
  const [first] = cluster.nodes;
  if (!first) return;
  await leaveScratchDatabase(await locatePrimary(sessions, cluster));
  const password = derivePassword(await sessions.config(cluster, first, 'rollgate'));
  const schema = settingsOf(cluster).scratchSchema;
  await onPrimary(sessions, cluster, async (client) =>
    client.query(
      `BEGIN;
       ${bypassDdlGuard};
       ${(await hasProbeRole(client)) ? 'ALTER' : 'CREATE'} ROLE ${probeRole} LOGIN PASSWORD ${nullableLiteral(password ?? null)};
       COMMENT ON ROLE ${probeRole} IS '${probeRoleMarker}';
       ${probeGrantsSql(schema)};
       COMMIT`,
    ),
  );
}

async function dropProbeRole(client: ClientBase): Promise<void> {
  if (!(await hasProbeRole(client))) return;
  await client.query(
    `ALTER ROLE ${probeRole} NOLOGIN;
     SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '${probeRole}';
     DROP OWNED BY ${probeRole};
     DROP ROLE ${probeRole}`,
  );
}
