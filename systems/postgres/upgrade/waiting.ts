import { plural } from '../../../core/format.js';
import type { ClusterSpec, WaitingWriter } from '../../../core/index.js';
import { senders } from '../server/objects.js';
import { queryInTime } from '../server/response-times.js';
import { isManaged, type Sessions } from '../server/sessions.js';
import { counted, parseStandbyNames } from '../server/standby-names.js';

/** The shortest timeout of the query, ms. */
const answerMs = 500;

interface Answer {
  readonly primary: boolean;
  readonly rule: string;
  /** Transactions whose commit waits for a standby. */
  readonly waiting: readonly string[];
  readonly streaming: readonly string[];
}

/**
 * Commits that wait for a standby, and everybody when no node takes writes.
 * https://www.postgresql.org/docs/17/monitoring-stats.html#WAIT-EVENT-IPC-TABLE (SyncRep)
 */
export async function waiting(sessions: Sessions, cluster: ClusterSpec): Promise<WaitingWriter[]> {
  const answers = await Promise.all(
    cluster.nodes.map(async ({ id }) => {
      const answer = await queryInTime(cluster, id, answerMs, () => ask(sessions, cluster, id));
      return typeof answer === 'string' ? [] : [{ id, ...answer }];
    }),
  );
  const primaries = answers.flat().filter((a) => a.primary);
  if (primaries.length === 0) return [{ key: 'no primary', what: 'no reachable node accepts writes' }];
  return primaries.flatMap(({ id, ...answer }) => commitsOn(id, answer, isManaged(cluster)));
}

/** One row of a node, at little cost. */
const statement = `
  SELECT NOT pg_is_in_recovery() AS primary, current_setting('synchronous_standby_names') AS rule,
         ARRAY(SELECT coalesce(backend_xid::text, pid || ' ' || query_start) FROM pg_stat_activity
                WHERE wait_event = 'SyncRep' ORDER BY query_start LIMIT 20) AS waiting,
         ARRAY(SELECT application_name FROM ${senders} WHERE state = 'streaming') AS streaming`;

const ask = (sessions: Sessions, cluster: ClusterSpec, node: string): Promise<Answer> =>
  sessions.on(cluster, node, async (client) => {
    const { rows } = await client.query<Answer>(statement);
    const [row] = rows;
    if (!row) throw new Error(`the status query on ${node} returned no rows`);
    return row;
  });

function commitsOn(
  node: string,
  { rule: text, waiting: transactions, streaming }: Answer,
  managed: boolean,
): WaitingWriter[] {
  const rule = parseStandbyNames(text);
  if (!rule) return [];
  const there = counted(rule, streaming);
  const price = `new commits may exist only on ${node} until synchronous_standby_names is restored`;
  const borrow = [
    { node, setting: 'synchronous_standby_names', value: '', opens: 'asynchronous-replication' },
  ];
  // Patroni sets synchronous_standby_names by itself, and would set it back.
  const of = { node, ...(!managed && { relief: { borrow, price } }) };
  const what = `commits on ${node} are waiting for synchronous standbys (${text})`;
  // Clients may give up and come again: it is one wait as long as none can pass.
  if (there.length < rule.count) {
    const seen =
      there.length === 0
        ? 'none of them is streaming'
        : `only ${there.join(', ')} ${plural(there.length, 'is', 'are')} streaming`;
    return transactions
      .slice(0, 1)
      .map(() => ({ ...of, key: `${node} ${text}`, what: `${what}, but ${seen}` }));
  }
  const slow = `${what}, but ${there.join(', ')} ${plural(there.length, 'is', 'are')} connected without acknowledging them`;
  return transactions.map((id) => ({ ...of, key: `${node} ${id}`, what: slow }));
}
