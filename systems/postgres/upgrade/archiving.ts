import type { ClusterSpec, Dependents } from '../../../core/index.js';
import { finds } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { toldBy } from './preflight/told.js';

/** https://www.postgresql.org/docs/17/monitoring-stats.html#MONITORING-PG-STAT-ARCHIVER-VIEW */
const neverArchived = `
  SELECT FROM pg_stat_archiver
   WHERE pg_is_in_recovery() AND current_setting('archive_mode') = 'on' AND archived_count + failed_count = 0`;

/** A replica archives nothing, so whether its command works there shows only when it is the primary. It cannot be tried: it would archive. */
export async function archivesOf(sessions: Sessions, cluster: ClusterSpec): Promise<Dependents> {
  const heirs = cluster.nodes.filter((n) => n.promote !== 'never').map((n) => n.id);
  const { told, silent } = await toldBy(sessions, cluster, heirs, (client) => finds(client, neverArchived));
  const untried = told.flatMap(([id, never]) => (never ? [id] : []));
  if (untried.length === 0) return { obstacles: silent, notes: [] };
  return {
    obstacles: silent,
    notes: [
      `archive_command has never run on ${untried.join(' and ')}. After the switchover, check pg_stat_archiver on the new primary`,
    ],
  };
}
