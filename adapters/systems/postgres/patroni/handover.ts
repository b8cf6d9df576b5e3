import type { ClusterSpec, EffectContext, Handover, NodeId } from '../../../../core/index.js';
import { RollgateError } from '../../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { parseLsn, isPrimaryServer, queryTimeline } from '../server/primary.js';
import { scalar } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import type { PatroniClient } from './client.js';
import { requestPromotion } from './promotion.js';
import { ClusterStatus } from './status.js';

/**
 * Lets Patroni perform the switchover (`settings.patroni.switchover: patroni`). Patroni promotes the
 * candidate even if it lacks the last writes, so this first waits until it has received all WAL written
 * before the clients were paused. The request names the leader, so Patroni rejects a delayed or repeated
 * request once the leader has changed.
 * https://patroni.readthedocs.io/en/latest/rest_api.html#switchover-and-failover-endpoints
 */
export async function handOver(
  deps: { readonly client: PatroniClient; readonly sessions: Sessions },
  cluster: ClusterSpec,
  from: NodeId,
  { heir: candidate, epoch, timeoutMs, pollMs }: Parameters<Handover>[1],
  ctx: EffectContext,
): Promise<void> {
  const { client, sessions } = deps;
  const primaryLsn = await sessions.withClient(cluster, from, async (session) => {
    const timeline = (await isPrimaryServer(session)) ? await queryTimeline(session) : undefined;
    if (timeline === epoch) return scalar<string>(session, 'SELECT pg_current_wal_lsn()::text');
    throw new RollgateError(
      'PRIMARY_MOVED',
      `${from} was the primary on timeline ${epoch}, but is now ${timeline === undefined ? 'a replica' : `on timeline ${timeline}`}`,
      'rollgate did not request a Patroni switchover. It rechecks the cluster and continues automatically.',
    );
  });
  let received = 'nothing';
  const hasCaughtUp = async (): Promise<boolean> => {
    const query = 'SELECT pg_last_wal_receive_lsn()::text';
    received =
      (await sessions.withClient(cluster, candidate, (session) => scalar<string>(session, query))) ??
      received;
    return received !== 'nothing' && parseLsn(received).offset >= parseLsn(primaryLsn ?? '').offset;
  };
  if (!(await waitUntil(hasCaughtUp, { timeoutMs, pollMs }, ctx))) {
    throw new RollgateError(
      'CANDIDATE_BEHIND',
      `${candidate} is behind: it received ${received === 'nothing' ? 'no WAL' : `WAL up to LSN ${received}`}, but ${from} is at LSN ${primaryLsn ?? ''}`,
      `rollgate did not request a Patroni switchover, and ${from} is still the primary. Find out why ${candidate} is lagging, then retry.`,
    );
  }
  // Check that Patroni responds. A hung Patroni would switch over later, when the clients are no longer
  // paused.
  await client.get(cluster, from, '/cluster', ClusterStatus);
  const request = (): Promise<void> =>
    client.send(cluster, from, 'POST', '/switchover', { leader: from, candidate }, timeoutMs);
  const isPrimary = (): Promise<boolean> => sessions.withClient(cluster, candidate, isPrimaryServer);
  const failure = await requestPromotion(request, isPrimary, { timeoutMs }, ctx);
  if (failure === undefined) return;
  throw new RollgateError(
    'PROMOTION_UNVERIFIED',
    `Patroni did not complete the switchover from ${from} to ${candidate}: ${failure}`,
    'Check the Patroni logs, then retry.',
  );
}
