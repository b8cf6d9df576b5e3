import type { ClientBase } from 'pg';
import {
  type ClusterSpec,
  messageOf,
  type Obstacle,
  type Pair,
  type Side,
} from '../../../../../core/index.js';
import { sideName } from '../../../../../core/kinds/major-upgrade/labels.js';
import { locatePrimary } from '../../server/primary.js';
import { queryValues, queryRow, queryRows, sqlState } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';

/** A read-only session on the primary of one cluster, with the server properties that the checks need. */
export interface Inspected {
  readonly side: Side;
  readonly cluster: ClusterSpec;
  /** The node ID of the primary. */
  readonly node: string;
  readonly client: ClientBase;
  /** The `server_version`, such as `17.10`. */
  readonly version: string;
  /** The `server_version_num`, such as 170010. */
  readonly versionNumber: number;
  readonly superuser: boolean;
}

/** Node IDs alone are not unique across the clusters. */
export const serverLabel = ({ side, node }: Pick<Inspected, 'side' | 'node'>): string =>
  `the ${sideName(side)} (${node})`;

export const majorOf = (server: Pick<Inspected, 'versionNumber'>): number =>
  Math.floor(server.versionNumber / 10_000);

export interface UpgradeCheck {
  /** Completes "could not check … on the source", for example "the replica identities". */
  readonly what: string;
  run(): Promise<readonly Obstacle[]>;
}

/** The first finding serves as the example in the remedy. */
type ObstacleBuilder<T> = (first: T, all: readonly T[]) => Omit<Obstacle, 'node'>;

export const checkFrom = <T>(
  server: Inspected,
  what: string,
  find: () => readonly T[] | Promise<readonly T[]>,
  obstacle: ObstacleBuilder<T>,
): UpgradeCheck => ({ what, run: async () => obstaclesFrom(server, await find(), obstacle) });

export const rowCheck = <T extends object>(
  server: Inspected,
  what: string,
  statement: string,
  obstacle: ObstacleBuilder<T>,
  values?: readonly unknown[],
): UpgradeCheck => checkFrom(server, what, () => queryRows<T>(server.client, statement, values), obstacle);

export const nameCheck = (
  server: Inspected,
  what: string,
  statement: string,
  obstacle: ObstacleBuilder<string>,
  values?: readonly unknown[],
): UpgradeCheck =>
  checkFrom(server, what, () => queryValues<string>(server.client, statement, values), obstacle);

export function obstaclesFrom<T>(
  { node }: Pick<Inspected, 'node'>,
  rows: readonly T[],
  obstacle: ObstacleBuilder<T>,
): Obstacle[] {
  const [first] = rows;
  return first === undefined ? [] : obstacleOn({ node }, obstacle(first, rows));
}

export function obstacleOn({ node }: Pick<Inspected, 'node'>, obstacle: Omit<Obstacle, 'node'>): Obstacle[] {
  return [{ node, ...obstacle }];
}

/** A check whose query fails becomes a blocker, because an upgrade must not start on unverified assumptions. */
export async function runChecks(server: Inspected, checks: readonly UpgradeCheck[]): Promise<Obstacle[]> {
  const obstacles: Obstacle[] = [];
  for (const { what, run } of checks) {
    try {
      obstacles.push(...(await run()));
    } catch (error) {
      if (!isStatementError(error)) throw error;
      obstacles.push({
        code: 'PG_UNKNOWN',
        node: server.node,
        message: `could not check ${what} on ${serverLabel(server)}: ${messageOf(error)}`,
        remedy: 'Fix the reported error and try again. The upgrade cannot proceed until this check succeeds.',
      });
    }
  }
  return obstacles;
}

/**
 * SQLSTATE classes 08 and 57P concern the session, not the statement.
 * https://www.postgresql.org/docs/18/errcodes-appendix.html
 */
function isStatementError(error: unknown): boolean {
  const code = sqlState(error);
  return /^[0-9A-Z]{5}$/.test(code) && !/^(08|57P)/.test(code);
}

/** How long a check waits for a lock, for example to read the size of a table that is being altered. */
const lockTimeoutMs = 2000;

/**
 * Runs `body` in a dedicated read-only session on the primary, so that its settings do not leak into the
 * pool.
 */
export async function inspectPrimary<T>(
  sessions: Sessions,
  side: Side,
  cluster: ClusterSpec,
  body: (server: Inspected) => Promise<T>,
): Promise<T> {
  const { node, withClient } = await locatePrimary(sessions, cluster);
  return withClient(
    async (client) => {
      // Qualify and quote names consistently, regardless of server and role settings.
      await client.query(`SET search_path = pg_catalog, pg_temp; SET quote_all_identifiers = off;
        SET default_transaction_read_only = on; SET lock_timeout = ${lockTimeoutMs}`);
      // The planner overestimates recursive catalog queries, so JIT compilation takes far longer than they do.
      // Unsupported versions lack the setting, and must still reach the version check.
      await client.query("SELECT set_config(name, 'off', false) FROM pg_settings WHERE name = 'jit'");
      return body({ side, cluster, node, client, ...(await readServerInfo(client)) });
    },
    { fresh: true, statementTimeoutMs: 30_000 },
  );
}

const readServerInfo = (
  client: ClientBase,
): Promise<Pick<Inspected, 'version' | 'versionNumber' | 'superuser'>> =>
  queryRow(
    client,
    `SELECT split_part(current_setting('server_version'), ' ', 1) AS version,
            current_setting('server_version_num')::int AS "versionNumber",
            (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) AS superuser`,
  );

export const inspectPrimaries = <T>(
  sessions: Sessions,
  pair: Pair,
  body: (source: Inspected, destination: Inspected) => Promise<T>,
): Promise<T> =>
  inspectPrimary(sessions, 'source', pair.source, (source) =>
    inspectPrimary(sessions, 'destination', pair.destination, (destination) => body(source, destination)),
  );
