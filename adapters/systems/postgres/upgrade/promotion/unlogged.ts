import {
  type ClusterSpec,
  listed,
  messageOf,
  type NodeId,
  type Obstacle,
} from '../../../../../core/index.js';
import { isUnreachable } from '../../server/primary.js';
import { queryValues } from '../../server/query.js';
import { inDatabase, type Sessions } from '../../server/sessions.js';
import { firstColumn, queryAllNodes } from '../preflight/query-nodes.js';

/** The databases of a primary; a replica returns none. A connection limit of -2 marks a database whose `DROP DATABASE` was interrupted. */
const databases = `SELECT datname::text FROM pg_database WHERE NOT pg_is_in_recovery() AND datallowconn AND datconnlimit <> -2 ORDER BY 1`;

/** A sequence that belongs to an unlogged table is unlogged with it, and is not listed separately. */
const unlogged = `
  SELECT format('%I.%I.%I', current_database(), n.nspname, c.relname)
    FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
   WHERE c.relpersistence = 'u' AND c.relkind IN ('r', 'S') AND NOT EXISTS (
           SELECT FROM pg_depend d JOIN pg_class t ON t.oid = d.refobjid AND t.relpersistence = 'u'
            WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.refclassid = d.classid AND c.relkind = 'S')
   ORDER BY 1`;

const acceptAs = 'unlogged-data-lost';

/**
 * Unlogged relations are not replicated, so a promotion resets them. Empty ones count too, because they may have rows
 * at the switchover. https://www.postgresql.org/docs/18/sql-createtable.html#SQL-CREATETABLE-UNLOGGED
 */
export async function unloggedObstacles(sessions: Sessions, cluster: ClusterSpec): Promise<Obstacle[]> {
  const { results, unreachable } = await queryAllNodes(sessions, cluster, firstColumn(databases));
  const obstacles = results.map(([node, names]) => checkDatabases(sessions, cluster, node, names));
  return [...unreachable, ...(await Promise.all(obstacles)).flat()];
}

async function checkDatabases(
  sessions: Sessions,
  cluster: ClusterSpec,
  node: NodeId,
  names: readonly string[],
): Promise<Obstacle[]> {
  const [relations, unchecked]: [string[], string[]] = [[], []];
  for (const database of names) {
    const read = (): Promise<string[]> =>
      sessions.withClient(inDatabase(cluster, database), node, (client) => queryValues(client, unlogged), {
        fresh: true,
      });
    try {
      // A busy server may miss one connection timeout.
      relations.push(...(await read().catch(read)));
    } catch (error) {
      if (!isUnreachable(error)) throw error;
      unchecked.push(`${database} (${messageOf(error)})`);
    }
  }
  const obstacles: Obstacle[] = [];
  if (relations.length > 0) {
    obstacles.push({
      code: 'PG_UNLOGGED_DATA',
      node,
      message: `unlogged tables and sequences are not replicated, and would be empty after the switchover from ${node}: ${listed(relations)}`,
      remedy:
        'To keep the data, run ALTER TABLE … SET LOGGED (or ALTER SEQUENCE) on each unlogged relation. This rewrites and locks the table.',
      acceptAs,
      blocksSwitchover: true,
    });
  }
  if (unchecked.length > 0) {
    obstacles.push({
      code: 'PG_UNLOGGED_DATA',
      node,
      message: `databases on ${node} could not be checked for unlogged tables, which would be empty after the switchover: ${listed(unchecked)}`,
      remedy: 'In pg_hba.conf, allow the role in settings.user to connect to every database.',
      acceptAs,
    });
  }
  return obstacles;
}
