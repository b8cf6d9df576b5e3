import { type ClusterSpec, messageOf, notTried, type Obstacle } from '../../../../../core/index.js';
import type { ClientBase } from 'pg';
import { isUnreachable } from '../../server/primary.js';
import { queryValues, sqlState } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';

type NodeQuery<T> = (client: ClientBase) => Promise<T>;

const insufficientPrivilege = '42501';

/**
 * Runs a query on several nodes concurrently, and returns `[node, result]` pairs in the order of `nodes`. An
 * unreachable node is retried once, in case its host was busy, and then reported as a blocker. Nodes on which
 * the role lacks privileges are omitted, because `PG_PRIVILEGES` reports them.
 */
export async function queryNodes<T>(
  sessions: Sessions,
  cluster: ClusterSpec,
  nodes: readonly string[],
  query: NodeQuery<T>,
): Promise<{
  readonly results: readonly (readonly [string, T])[];
  readonly unreachable: readonly Obstacle[];
}> {
  const results: [string, T][] = [];
  const unreachable: Obstacle[] = [];
  const queryNode = async (id: string): Promise<void> =>
    void results.push([id, await sessions.withClient(cluster, id, query)]);
  await Promise.all(
    nodes.map(async (id) => {
      try {
        await queryNode(id).catch((error: unknown) => {
          if (isUnreachable(error)) return queryNode(id);
          throw error;
        });
      } catch (error) {
        if (isUnreachable(error)) unreachable.push(notTried(id, messageOf(error)));
        else if (sqlState(error) !== insufficientPrivilege) throw error;
      }
    }),
  );
  return { results: results.sort(([a], [b]) => nodes.indexOf(a) - nodes.indexOf(b)), unreachable };
}

export const firstColumn =
  <T = string>(statement: string) =>
  (client: ClientBase): Promise<T[]> =>
    queryValues<T>(client, statement);

export function queryAllNodes<T>(sessions: Sessions, cluster: ClusterSpec, query: NodeQuery<T>) {
  const ids = cluster.nodes.map((n) => n.id);
  return queryNodes(sessions, cluster, ids, query);
}
