import type { ClusterSpec } from '../../../../core/index.js';
import { scalar } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import type { Pair } from './log-ins.js';
import { toldBy } from './told.js';

/** Up to so many heirs every pair is tried. */
const few = 6;
/** So many of the first heirs, which are the likely ones, are tried by everybody. */
const likely = 2;

/** What decides on a server who gets in: https://www.postgresql.org/docs/17/view-pg-hba-file-rules.html */
const rules = `
  SELECT md5(current_setting('ssl') || coalesce(string_agg(
           (type, database, user_name, address, netmask, auth_method, options, error)::text, '' ORDER BY line_number), ''))
    FROM pg_hba_file_rules`;

/** The pairs that are tried: those of 30 nodes would be 870 log-ins. */
export async function pairsToTry(
  sessions: Sessions,
  cluster: ClusterSpec,
  pairs: readonly Pair[],
  heirs: readonly string[],
): Promise<readonly Pair[]> {
  if (heirs.length <= few) return pairs;
  const { told } = await toldBy(sessions, cluster, heirs, (client) => scalar<string>(client, rules));
  return sampleOf(pairs, heirs.slice(0, likely), new Map(told));
}

/**
 * Heirs with the same rules let the same followers in. So each follower meets each set of rules, and each heir some follower.
 * @param rulesOf an heir that is not in it is like no other
 */
export function sampleOf<P extends Record<keyof Pair, { readonly id: string }>>(
  pairs: readonly P[],
  first: readonly string[],
  rulesOf: ReadonlyMap<string, string | undefined>,
): P[] {
  const [met, tried, busy] = [new Set<string>(), new Set<string>(), new Set<string>()];
  const chosen = new Set<P>();
  const meeting = ({ follower, heir }: P): string => `${follower.id} ${rulesOf.get(heir.id) ?? heir.id}`;
  const choose = (isWanted: (pair: P) => boolean): void => {
    for (const pair of pairs) {
      if (!isWanted(pair)) continue;
      chosen.add(pair);
      met.add(meeting(pair));
      tried.add(pair.heir.id);
      busy.add(pair.follower.id);
    }
  };
  choose(({ heir }) => first.includes(heir.id));
  choose((pair) => !met.has(meeting(pair)));
  // The heirs that are left are spread over the followers, so that no machine has all of these log-ins.
  busy.clear();
  choose(({ follower, heir }) => !tried.has(heir.id) && !busy.has(follower.id));
  choose(({ heir }) => !tried.has(heir.id));
  return pairs.filter((pair) => chosen.has(pair));
}
