import { plural } from '../../../../core/format.js';
import type { ClusterSpec, WaitingWriter } from '../../../../core/index.js';
import { senders } from '../server/objects.js';
import { queryInTime } from '../server/response-times.js';
import { isManaged, type Sessions } from '../server/sessions.js';
import { matchingStandbys, parseStandbyNames } from '../server/standby-names.js';

const minTimeoutMs = 500;

/** The primaries that each monitor last found. Replicas have no waiting commits, so they are polled only to find a new one. */
const lastPrimaries = new WeakMap<ClusterSpec, readonly string[]>();

interface CommitStatus {
  readonly primary: boolean;
  readonly rule: string;
  /** The transactions whose commits are waiting for a standby. */
  readonly waiting: readonly string[];
  readonly streaming: readonly string[];
}

/**
 * Returns the commits that are waiting for a synchronous standby, or a single entry if no node accepts
 * writes or the primary has just changed.
 * The `watchWriters` activity polls this and times each entry by its `key`. See `SyncRep` in
 * https://www.postgresql.org/docs/17/monitoring-stats.html#WAIT-EVENT-IPC-TABLE
 */
export async function findBlockedWriters(sessions: Sessions, cluster: ClusterSpec): Promise<WaitingWriter[]> {
  const findPrimaries = async (ids: readonly string[]) => {
    const statuses = ids.map(async (id) => {
      const status = await queryInTime(cluster, id, minTimeoutMs, () => queryStatus(sessions, cluster, id));
      return typeof status !== 'string' && status.primary ? [{ id, ...status }] : [];
    });
    return (await Promise.all(statuses)).flat();
  };
  const previous = lastPrimaries.get(cluster) ?? [];
  const others = cluster.nodes.map(({ id }) => id).filter((id) => !previous.includes(id));
  const remaining = await findPrimaries(previous);
  const primaries = remaining.length > 0 ? remaining : await findPrimaries(others);
  lastPrimaries.set(
    cluster,
    primaries.map(({ id }) => id),
  );
  if (primaries.length === 0) return [{ key: 'no primary', what: 'no reachable node accepts writes' }];
  // A switchover can fit between two polls, and clients may still be paused afterward.
  if (previous.length > 0 && remaining.length === 0)
    return [{ key: 'switchover', what: 'the primary has changed' }];
  return primaries.flatMap(({ id, ...status }) => blockedCommits(id, status, isManaged(cluster)));
}

/** This query must be cheap, because it runs several times a second. */
const statement = `
  SELECT NOT pg_is_in_recovery() AS primary, current_setting('synchronous_standby_names') AS rule,
         ARRAY(SELECT coalesce(backend_xid::text, pid || ' ' || query_start) FROM pg_stat_activity
                WHERE wait_event = 'SyncRep' ORDER BY query_start LIMIT 20) AS waiting,
         ARRAY(SELECT application_name FROM ${senders} WHERE state = 'streaming') AS streaming`;

const queryStatus = (sessions: Sessions, cluster: ClusterSpec, node: string): Promise<CommitStatus> =>
  sessions.withClient(cluster, node, async (client) => {
    const { rows } = await client.query<CommitStatus>(statement);
    const [row] = rows;
    if (!row) throw new Error(`the status query on ${node} returned no rows`);
    return row;
  });

function blockedCommits(
  node: string,
  { rule: text, waiting: transactions, streaming }: CommitStatus,
  managed: boolean,
): WaitingWriter[] {
  const rule = parseStandbyNames(text);
  if (!rule) return [];
  const standbys = matchingStandbys(rule, streaming);
  const risk = `new commits may exist only on ${node} until synchronous_standby_names is restored`;
  const overrides = [
    { node, setting: 'synchronous_standby_names', value: '', opens: 'asynchronous-replication' } as const,
  ];
  // Patroni would revert the override that unblocks commits.
  const base = { node, ...(!managed && { relief: { borrow: overrides, price: risk } }) };
  const summary = `commits on ${node} are waiting for synchronous standbys (${text})`;
  // Add a common key while the quorum is missing, so that clients that time out and retry count as a single stall.
  if (standbys.length < rule.count) {
    const detail =
      standbys.length === 0
        ? 'none of them is streaming'
        : `only ${standbys.join(', ')} ${plural(standbys.length, 'is', 'are')} streaming`;
    const keys = transactions.length === 0 ? [] : [text, ...transactions];
    return keys.map((key) => ({ ...base, key: `${node} ${key}`, what: `${summary}, but ${detail}` }));
  }
  const slow = `${summary}, but ${standbys.join(', ')} ${plural(standbys.length, 'is', 'are')} connected without acknowledging them`;
  return transactions.map((id) => ({ ...base, key: `${node} ${id}`, what: slow }));
}
