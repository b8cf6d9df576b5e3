import { createHmac } from 'node:crypto';
import type { ClientBase, ClientConfig } from 'pg';
import {
  type ClusterSpec,
  listed,
  messageOf,
  type NodeSpec,
  type Obstacle,
  RollgateError,
  type ScratchFacet,
} from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { passGuard, probeRole } from './objects.js';
import { filterNodes, onPrimary, primaryIfThere, primaryOf, serverOf } from './primary.js';
import { finds, hasSqlState, isOurSchema, nullableLiteral, pollUntilEmpty, relationExists } from './query.js';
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

/** By this comment on the schema we know that it is ours to use and to drop. */
const mark = 'rollgate scratch';

export function createScratch(sessions: Sessions): ScratchFacet {
  return {
    async create(cluster, ctx) {
      const schema = settingsOf(cluster).scratchSchema;
      const primary = await primaryOf(sessions, cluster);
      if (await primary.on((client) => needsOwnDatabase(client, schema)))
        await createScratchDatabase(primary);
      const place = await locateScratch(cluster, primary);
      await sessions.on(place, primary.node, async (client) => {
        if (await exists(client, schema)) return;
        await client.query(`BEGIN; ${creation(schema)}; COMMIT`);
      });
      const options = { timeoutMs: 30_000, pollMs: 50 };
      const lagging = await pollUntilEmpty(() => missing(sessions, cluster, place), options, ctx);
      if (lagging.length === 0) return;
      throw new RollgateError(
        'CANARY_MISSING',
        `rollgate's temporary test schema ${schema} was not replicated to ${lagging.join(', ')}`,
        'Find out why replication is stalled, then retry.',
      );
    },

    async drop(cluster) {
      const schema = settingsOf(cluster).scratchSchema;
      const primary = await primaryOf(sessions, cluster);
      await primary.on(async (client) => {
        if (await exists(client, schema)) await client.query(`DROP SCHEMA ${schema} CASCADE`);
        await dropProbeRole(client);
      });
      await dropScratchDatabase(primary);
    },

    async prove(cluster, { token, from, on, timeoutMs, pollMs }, ctx) {
      const canary = `${settingsOf(cluster).scratchSchema}.canary`;
      const began = Date.now();
      const bound = { statementTimeoutMs: timeoutMs };
      const place = await locateScratch(cluster, serverOf(sessions, cluster, from));
      const written = await sessions.on(place, from, (client) => write(client, canary, token), bound);
      if (!written) return { seenOn: [], ms: Date.now() - began };
      const seenOn = new Set<string>();
      const isOn = (client: ClientBase): Promise<boolean> =>
        finds(client, `SELECT FROM ${canary} WHERE token = $1`, [token]);
      const isOnAll = async (): Promise<boolean> => {
        const looks = on.map(async (node) => {
          if (!seenOn.has(node) && (await sessions.on(place, node, isOn))) seenOn.add(node);
        });
        await Promise.all(looks);
        return seenOn.size === on.length;
      };
      await waitUntil(isOnAll, { timeoutMs: began + timeoutMs - Date.now(), pollMs, soon: true }, ctx);
      return { seenOn: on.filter((node) => seenOn.has(node)), ms: Date.now() - began };
    },
  };
}

const creation = (schema: string): string => `
  CREATE SCHEMA ${schema};
  COMMENT ON SCHEMA ${schema} IS '${mark}';
  CREATE TABLE ${schema}.canary (token text PRIMARY KEY, at timestamptz NOT NULL DEFAULT clock_timestamp());
  CREATE TABLE ${schema}.ledger (run_id text, writer int, seq bigint, PRIMARY KEY (run_id, writer, seq))`;

/** Make the scratch objects and take them back in one transaction: triggers of the user's may forbid them, or the disk. */
export async function tryScratch(sessions: Sessions, cluster: ClusterSpec): Promise<readonly Obstacle[]> {
  const schema = settingsOf(cluster).scratchSchema;
  const primary = await primaryIfThere(sessions, cluster);
  // A cluster without a primary is refused for that.
  if (primary instanceof RollgateError) return [];
  try {
    if (await primary.on((client) => needsOwnDatabase(client, schema)))
      return await scratchDatabaseObstacles(sessions, cluster);
    await primary.on(async (client) => {
      if (!(await exists(client, schema))) await client.query(`BEGIN; ${creation(schema)}; ROLLBACK`);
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

const exists = (client: ClientBase, schema: string): Promise<boolean> =>
  isOurSchema(client, schema, mark, 'Set settings.scratchSchema in the cluster file to an unused name.');

/** Tables that an earlier run or release created in `settings.database` stay there. */
const needsOwnDatabase = async (client: ClientBase, schema: string): Promise<boolean> =>
  (await publicationsOfAllTables(client)).length > 0 && !(await exists(client, schema));

/** A note for the plan if the run creates a database. */
export async function scratchNotes(sessions: Sessions, cluster: ClusterSpec): Promise<string[]> {
  const primary = await primaryIfThere(sessions, cluster);
  if (primary instanceof RollgateError) return [];
  const publications = await primary.on(publicationsOfAllTables);
  return publications.length === 0
    ? []
    : [
        `to keep its test tables out of publication ${listed(publications)}, rollgate creates them in the database ${scratchDatabase}, which it drops at the end of the run`,
      ];
}

/**
 * The nodes that do not have the scratch tables yet, except delayed replicas.
 * @param place see {@link locateScratch}
 */
function missing(sessions: Sessions, cluster: ClusterSpec, place: ClusterSpec): Promise<string[]> {
  const ledger = `${settingsOf(cluster).scratchSchema}.ledger`;
  const isDelayed = `SELECT FROM pg_settings WHERE name = 'recovery_min_apply_delay' AND setting <> '0' AND pg_is_in_recovery()`;
  const isReady = async (id: string): Promise<boolean> => {
    if (await sessions.on(cluster, id, (client) => finds(client, isDelayed))) return true;
    if (place !== cluster && !(await sessions.on(cluster, id, hasScratchDatabase))) return false;
    return sessions.on(place, id, (client) => relationExists(client, ledger));
  };
  return filterNodes(cluster, async ({ id }) => !(await isReady(id)));
}

/** False when the write was not acknowledged in time: no quorum, most likely. */
async function write(client: ClientBase, canary: string, token: string): Promise<boolean> {
  let cancelled = false;
  const cancel = (): void => {
    cancelled = true;
  };
  client.on('notice', cancel);
  try {
    await client.query(`INSERT INTO ${canary} (token) VALUES ($1) ON CONFLICT DO NOTHING`, [token]);
    return !cancelled;
  } catch (error) {
    if (hasSqlState(error, 'query_canceled')) return false;
    throw error;
  } finally {
    client.off('notice', cancel);
  }
}

/**
 * The password of the probe's role is made from that of rollgate's own role, so that it need not be kept anywhere; it is
 * copied to the other side as roles are.
 */
const passwordOf = (own: ClientConfig): string | undefined =>
  typeof own.password === 'string'
    ? createHmac('sha256', own.password).update('rollgate probe').digest('base64url')
    : undefined;

/** How the probe of a migration from `source` logs in on a node of either cluster. */
export async function probeConfig(
  sessions: Sessions,
  source: ClusterSpec,
  cluster: ClusterSpec,
  node: NodeSpec,
  name: string,
): Promise<ClientConfig> {
  const [first] = source.nodes;
  const own = first ? await sessions.config(source, first, name) : {};
  return {
    ...(await sessions.config(cluster, node, name)),
    user: probeRole,
    password: passwordOf(own),
  };
}

const hasProbeRole = (client: ClientBase): Promise<boolean> =>
  finds(client, 'SELECT FROM pg_roles WHERE rolname = $1', [probeRole]);

/** Make the role with what it needs on the scratch objects, which are there. Idempotent. */
export async function createProbeRole(sessions: Sessions, cluster: ClusterSpec): Promise<void> {
  const [first] = cluster.nodes;
  if (!first) return;
  const password = passwordOf(await sessions.config(cluster, first, 'rollgate'));
  const schema = settingsOf(cluster).scratchSchema;
  await onPrimary(sessions, cluster, async (client) =>
    client.query(
      `BEGIN;
       ${passGuard};
       ${(await hasProbeRole(client)) ? 'ALTER' : 'CREATE'} ROLE ${probeRole} LOGIN PASSWORD ${nullableLiteral(password ?? null)};
       COMMENT ON ROLE ${probeRole} IS 'rollgate: the probe of a migration';
       GRANT USAGE ON SCHEMA ${schema} TO ${probeRole};
       GRANT SELECT, INSERT ON ALL TABLES IN SCHEMA ${schema} TO ${probeRole};
       COMMIT`,
    ),
  );
}

/** Drop the role, and end its sessions. Idempotent. */
async function dropProbeRole(client: ClientBase): Promise<void> {
  if (!(await hasProbeRole(client))) return;
  await client.query(
    `ALTER ROLE ${probeRole} NOLOGIN;
     SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '${probeRole}';
     DROP OWNED BY ${probeRole};
     DROP ROLE ${probeRole}`,
  );
}
