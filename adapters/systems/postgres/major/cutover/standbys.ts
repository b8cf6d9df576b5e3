import type { ClientBase } from 'pg';
import type { Direction, EffectContext } from '../../../../../core/index.js';
import type { Server } from '../../server/primary.js';
import { queryValues, pollUntilEmpty, scalar } from '../../server/query.js';
import { isManaged } from '../../server/sessions.js';

/**
 * Waits until the standbys of a Patroni cluster have flushed the primary's current WAL. Patroni can promote
 * any standby at any time, and one that lacks the fence would accept writes again. A disconnected standby
 * could also return and be promoted, so it blocks a cutover, but it does not block a failback.
 * @returns a message that names the standbys that timed out, or `undefined` if none did or Patroni is not
 * used
 */
export async function waitForStandbyFlush(
  client: ClientBase,
  { cluster, node }: Server,
  direction: Direction,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<string | undefined> {
  if (!isManaged(cluster)) return undefined;
  const lsn = await scalar<string>(client, 'SELECT pg_current_wal_lsn()::text');
  const query = `SELECT name FROM unnest($1::text[]) AS name LEFT JOIN pg_stat_replication r ON r.application_name = name
    WHERE CASE WHEN r.pid IS NULL THEN $3 ELSE r.flush_lsn IS NULL OR r.flush_lsn < $2::pg_lsn END`;
  const standbys = cluster.nodes.map((n) => n.id).filter((id) => id !== node);
  const lagging = (): Promise<string[]> =>
    queryValues(client, query, [standbys, lsn, direction === 'forward']);
  const names = await pollUntilEmpty(lagging, { timeoutMs, pollMs: 1 }, ctx);
  if (names.length === 0) return undefined;
  return `${names.join(', ')} did not receive the latest WAL from ${node} within ${Math.round(timeoutMs)} ms`;
}
