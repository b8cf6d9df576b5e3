import type { ClusterSpec } from '../../../../../core/index.js';
import { scalar } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import type { ReplicationPair } from './logins.js';
import { queryNodes } from './query-nodes.js';

/*
 * Limits the number of replication logins that the preflight checks test. A cluster of 30 nodes has 870 pairs
 * of follower and promotion candidate.
 */

/** With at most this many candidates, every pair is tested. */
const exhaustiveLimit = 6;
/** This many of the most preferred candidates are tested from every follower. */
const preferredCount = 2;

/**
 * Computes a fingerprint of a server's authentication rules.
 * https://www.postgresql.org/docs/17/view-pg-hba-file-rules.html
 */
const fingerprintQuery = `
  SELECT md5(current_setting('ssl') || coalesce(string_agg(
           (type, database, user_name, address, netmask, auth_method, options, error)::text, '' ORDER BY line_number), ''))
    FROM pg_hba_file_rules`;

export async function pairsToTry(
  sessions: Sessions,
  cluster: ClusterSpec,
  pairs: readonly ReplicationPair[],
  candidates: readonly string[],
): Promise<readonly ReplicationPair[]> {
  if (candidates.length <= exhaustiveLimit) return pairs;
  const { results } = await queryNodes(sessions, cluster, candidates, (client) =>
    scalar<string>(client, fingerprintQuery),
  );
  return samplePairs(pairs, candidates.slice(0, preferredCount), new Map(results));
}

/**
 * Selects pairs so that each follower is tested against each distinct set of rules, and each candidate at
 * least once. Candidates with the same rules accept the same followers.
 * @param fingerprints The rules of each candidate. A candidate without an entry counts as unique.
 */
export function samplePairs<P extends Record<keyof ReplicationPair, { readonly id: string }>>(
  pairs: readonly P[],
  preferred: readonly string[],
  fingerprints: ReadonlyMap<string, string | undefined>,
): P[] {
  const [covered, tested, busy] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const chosen = new Set<P>();
  const coverageKey = ({ follower, candidate }: P): string =>
    `${follower.id} ${fingerprints.get(candidate.id) ?? candidate.id}`;
  const choose = (isWanted: (pair: P) => boolean): void => {
    for (const pair of pairs) {
      if (!isWanted(pair)) continue;
      chosen.add(pair);
      covered.add(coverageKey(pair));
      tested.add(pair.candidate.id);
      busy.add(pair.follower.id);
    }
  };
  choose(({ candidate }) => preferred.includes(candidate.id));
  choose((pair) => !covered.has(coverageKey(pair)));
  // Spread the remaining candidates across the followers, so that no single host performs all these logins.
  busy.clear();
  choose(({ follower, candidate }) => !tested.has(candidate.id) && !busy.has(follower.id));
  choose(({ candidate }) => !tested.has(candidate.id));
  return pairs.filter((pair) => chosen.has(pair));
}
