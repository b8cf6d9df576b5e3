import { type ClusterSpec, messageOf, notTried, type Obstacle } from '../../../../core/index.js';
import type { ClientBase } from 'pg';
import { isUnreachable } from '../../server/primary.js';
import { columnOf, sqlState } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';

const insufficientPrivilege = '42501';

/**
 * What each node says, of those that answer. One that a busy machine has kept waiting is asked once more, and then an obstacle: nothing
 * is known of it. A role that may not see this is refused for that (`PG_PRIVILEGES`).
 */
export async function toldBy<T>(
  sessions: Sessions,
  cluster: ClusterSpec,
  nodes: readonly string[],
  question: (client: ClientBase) => Promise<T>,
): Promise<{ readonly told: readonly (readonly [string, T])[]; readonly silent: readonly Obstacle[] }> {
  const told: [string, T][] = [];
  const silent: Obstacle[] = [];
  const ask = async (id: string): Promise<void> =>
    void told.push([id, await sessions.on(cluster, id, question)]);
  await Promise.all(
    nodes.map(async (id) => {
      try {
        await ask(id).catch((error: unknown) => {
          if (isUnreachable(error)) return ask(id);
          throw error;
        });
      } catch (error) {
        if (isUnreachable(error)) silent.push(notTried(id, messageOf(error)));
        else if (sqlState(error) !== insufficientPrivilege) throw error;
      }
    }),
  );
  return { told: told.sort(([a], [b]) => nodes.indexOf(a) - nodes.indexOf(b)), silent };
}

/** Builds a query for {@link toldBy} that returns the first column of every row. */
export const firstColumn =
  <T = string>(statement: string) =>
  (client: ClientBase): Promise<T[]> =>
    columnOf<T>(client, statement);
