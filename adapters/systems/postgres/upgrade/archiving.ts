import type { ClusterSpec, Dependents } from '../../../../core/index.js';
import { yieldsRows } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { queryNodes } from './preflight/query-nodes.js';

/** https://www.postgresql.org/docs/17/monitoring-stats.html#MONITORING-PG-STAT-ARCHIVER-VIEW */
const neverArchived = `
  SELECT FROM pg_stat_archiver
   WHERE pg_is_in_recovery() AND current_setting('archive_mode') = 'on' AND archived_count + failed_count = 0`;

/**
 * Returns a plan note about promotion candidates on which `archive_command` has never run. A replica does not
 * archive, and a preflight check cannot test the command without writing to the archive.
 */
export async function checkArchiving(sessions: Sessions, cluster: ClusterSpec): Promise<Dependents> {
  const candidates = cluster.nodes.filter((n) => n.promote !== 'never').map((n) => n.id);
  const { results, unreachable } = await queryNodes(sessions, cluster, candidates, (client) =>
    yieldsRows(client, neverArchived),
  );
  const untested = results.flatMap(([id, never]) => (never ? [id] : []));
  if (untested.length === 0) return { obstacles: unreachable, notes: [] };
  return {
    obstacles: unreachable,
    notes: [
      `archive_command has never run on ${untested.join(' and ')}. After a switchover, check pg_stat_archiver on the new primary`,
    ],
  };
}
