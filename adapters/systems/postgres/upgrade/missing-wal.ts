import type { ClusterSpec, Obstacle } from '../../../../core/index.js';
import { formatLsn, isUnreachable, parseLsn } from '../server/primary.js';
import { scalar, sqlState } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import type { NodeReport } from './facts.js';
import { firstUpstream } from './upstream.js';
import { usesVirtualIp } from './virtual-ip.js';

/**
 * Tests whether LSN `$1` precedes the oldest WAL segment. The first eight characters of a segment name, the
 * timeline, are skipped.
 */
const isRemoved = `
  SELECT min(substr(name, 9) COLLATE "C") > substr(pg_walfile_name($1), 9) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'`;

/**
 * Reports replicas that need WAL which the primary has removed, and that have no `restore_command` to fetch
 * it.
 */
export async function missingWalObstacles(
  sessions: Sessions,
  cluster: ClusterSpec,
  reports: readonly NodeReport[],
): Promise<Obstacle[]> {
  const primary = reports.find((r) => r.facts?.inRecovery === false && r.facts.superuser)?.spec.id;
  if (primary === undefined) return [];
  const obstacles = reports.map(async ({ spec, facts }): Promise<Obstacle[]> => {
    if (!facts?.inRecovery || facts.received === null) return [];
    if (facts.receiverStatus === 'streaming' || facts.restores) return [];
    // The primary's WAL matters only to replicas that connect to the primary.
    const conninfo = facts.start?.conninfo ?? '';
    if (firstUpstream(cluster, spec, conninfo) !== primary && !usesVirtualIp(cluster, conninfo)) return [];
    // Add one byte, because before PostgreSQL 17 `pg_walfile_name` returns the previous segment at a
    // boundary.
    const next = formatLsn(BigInt(parseLsn(facts.received).offset) + 1n).text;
    try {
      const removed = await sessions.withClient(cluster, primary, (client) =>
        scalar<boolean>(client, isRemoved, [next]),
      );
      if (removed !== true) return [];
    } catch (error) {
      // The primary has stopped or is now in recovery (SQLSTATE 55000). Another check reports that the
      // replica is not streaming.
      if (isUnreachable(error) || sqlState(error) === '55000') return [];
      throw error;
    }
    return [
      {
        code: 'PG_LOG_GONE',
        node: spec.id,
        message: `replica ${spec.id} cannot catch up: it needs WAL from LSN ${facts.received}, which primary ${primary} has already removed`,
        remedy: `Rebuild the replica: rollgate grow FILE --rebuild ${spec.id}`,
      },
    ];
  });
  return (await Promise.all(obstacles)).flat();
}
