import type { ClientBase } from 'pg';
import { type ClusterSpec, listed, type NodeId, type Obstacle } from '../../../../core/index.js';
import { columnOf } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { toldBy } from './told.js';

/**
 * The server sets `pending_restart` only when it reads its configuration files. Querying `pg_file_settings` makes this
 * session read them, so changes that were never reloaded count too. A command-line option overrides the files.
 * https://www.postgresql.org/docs/18/view-pg-file-settings.html
 */
async function readPending(client: ClientBase): Promise<string[]> {
  await client.query('SELECT FROM pg_file_settings');
  return columnOf(
    client,
    `SELECT name FROM pg_settings WHERE pending_restart AND source <> 'command line' ORDER BY 1`,
  );
}

/** Settings that a restart would apply for the first time. The trial start ends too early to test most of them. */
export async function pendingRestarts(
  sessions: Sessions,
  cluster: ClusterSpec,
  nodes: readonly NodeId[],
): Promise<Obstacle[]> {
  const { told, silent } = await toldBy(sessions, cluster, nodes, readPending);
  const pending = told.filter(([, names]) => names.length > 0);
  return [
    ...silent,
    ...pending.map(([node, names]) => ({
      code: 'PG_PENDING_RESTART',
      node,
      message: `${node} has changed settings that take effect at its next restart, and may prevent it from starting: ${listed(names)}`,
      remedy: `Revert the change, or restart ${node} to confirm that it starts with them.`,
      acceptAs: 'pending-restart',
    })),
  ];
}
