import type { ClientBase } from 'pg';
import type { Direction, EffectContext } from '../../../../core/index.js';
import type { Server } from '../../server/primary.js';
import { columnOf, pollUntilEmpty, scalar } from '../../server/query.js';
import { isManaged } from '../../server/sessions.js';

/**
 * Patroni may let any standby lead at any moment: that one must be closed and mute too, with the record of it. One that does not
 * stream would open the side once more when it comes back and the others are gone. On the way back it is not waited for.
 *
 * @returns in words, who has not received within the time what the sender has flushed by now; `undefined`: all have
 */
export async function standbysBehind(
  client: ClientBase,
  { cluster, node }: Server,
  direction: Direction,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<string | undefined> {
  if (!isManaged(cluster)) return undefined;
  const end = await scalar<string>(client, 'SELECT pg_current_wal_lsn()::text');
  const behind = `SELECT name FROM unnest($1::text[]) AS name LEFT JOIN pg_stat_replication r ON r.application_name = name
    WHERE CASE WHEN r.pid IS NULL THEN $3 ELSE r.flush_lsn IS NULL OR r.flush_lsn < $2::pg_lsn END`;
  const others = cluster.nodes.map((n) => n.id).filter((id) => id !== node);
  const lagging = (): Promise<string[]> => columnOf(client, behind, [others, end, direction === 'forward']);
  const names = await pollUntilEmpty(lagging, { timeoutMs, pollMs: 1 }, ctx);
  if (names.length === 0) return undefined;
  return `${names.join(', ')} did not receive the latest WAL from ${node} within ${Math.round(timeoutMs)} ms`;
}
