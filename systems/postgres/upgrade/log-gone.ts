import type { ClusterSpec, Obstacle } from '../../../core/index.js';
import { formatLsn, isUnreachable, parseLsn } from '../server/primary.js';
import { scalar, sqlState } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import type { Answer } from './facts.js';
import { firstUpstream } from './upstream.js';
import { usesVirtualIp } from './virtual-ip.js';

/** The name of a file of the log is its timeline, and then its place. */
const isRemoved = `
  SELECT min(substr(name, 9) COLLATE "C") > substr(pg_walfile_name($1), 9) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'`;

/** Replicas that ask the primary for log which it has removed, and have no archive to take it from. */
export async function logsGone(
  sessions: Sessions,
  cluster: ClusterSpec,
  answers: readonly Answer[],
): Promise<Obstacle[]> {
  const primary = answers.find((a) => a.facts?.inRecovery === false && a.facts.superuser)?.spec.id;
  if (primary === undefined) return [];
  const found = answers.map(async ({ spec, facts }): Promise<Obstacle[]> => {
    if (
      !facts?.inRecovery ||
      facts.receiverStatus === 'streaming' ||
      facts.restores ||
      facts.received === null
    )
      return [];
    const conninfo = facts.start?.conninfo ?? '';
    if (firstUpstream(cluster, spec, conninfo) !== primary && !usesVirtualIp(cluster, conninfo)) return [];
    // At the edge of two files, servers before 17 name the former one.
    const next = formatLsn(BigInt(parseLsn(facts.received).offset) + 1n).text;
    try {
      if (
        (await sessions.on(cluster, primary, (client) => scalar<boolean>(client, isRemoved, [next]))) !== true
      )
        return [];
    } catch (error) {
      // The primary is going away. That the replica does not stream is said all the same.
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
  return (await Promise.all(found)).flat();
}
