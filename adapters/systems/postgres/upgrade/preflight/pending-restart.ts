import { type ClusterSpec, listed, type NodeId, type Obstacle } from '../../../../../core/index.js';
import type { Sessions } from '../../server/sessions.js';
import { firstColumn, queryNodes } from './query-nodes.js';

/**
 * Settings that need a restart, and whose entry in the files has changed or was removed. A command-line option overrides
 * the files. `pg_settings.pending_restart` is not used: it misses changes that were never reloaded, and can stay set
 * after a change was reverted. https://www.postgresql.org/docs/18/view-pg-file-settings.html
 */
export const pendingSettingsSql = `
  WITH files AS (SELECT lower(name) AS name, bool_or(error IS NOT NULL) AS differs FROM pg_file_settings GROUP BY 1)
  SELECT s.name FROM pg_settings s LEFT JOIN files f ON f.name = lower(s.name)
   WHERE s.context = 'postmaster' AND s.source <> 'command line' AND coalesce(f.differs, s.source = 'configuration file')
   ORDER BY 1`;

/**
 * Reports settings that a restart would apply for the first time. The trial start in `starts.ts` exits too
 * early to test most of them.
 */
export async function pendingRestarts(
  sessions: Sessions,
  cluster: ClusterSpec,
  nodes: readonly NodeId[],
): Promise<Obstacle[]> {
  const { results, unreachable } = await queryNodes(
    sessions,
    cluster,
    nodes,
    firstColumn(pendingSettingsSql),
  );
  const pending = results.filter(([, names]) => names.length > 0);
  return [
    ...unreachable,
    ...pending.map(([node, names]): Obstacle => ({
      code: 'PG_PENDING_RESTART',
      node,
      message: `${node} has configuration changes that take effect at its next restart and may prevent it from starting: ${listed(names)}`,
      remedy:
        'Revert the changes, or abort any active run and apply them with `rollgate restart FILE --if-pending`.',
      acceptAs: 'pending-restart',
      resolvedByRestart: true as const,
    })),
  ];
}
