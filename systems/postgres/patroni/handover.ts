import type { ClusterSpec, EffectContext, Handover, NodeId } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { parseLsn, takesWrites, timelineOf } from '../server/primary.js';
import { scalar } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import type { PatroniClient } from './client.js';
import { askForPromotion } from './promotion.js';
import { ClusterStatus } from './status.js';

/**
 * Patroni moves the primary: it stops the old one and promotes the candidate as it is, also one that lacks the last writes. So
 * it is asked only when the candidate has what the primary had when its clients began to wait. The request names the leader: one
 * that comes late, or twice, is refused by Patroni once another one leads.
 * https://patroni.readthedocs.io/en/latest/rest_api.html#switchover-and-failover-endpoints
 */
export async function handOver(
  deps: { readonly client: PatroniClient; readonly sessions: Sessions },
  cluster: ClusterSpec,
  from: NodeId,
  { heir, epoch, timeoutMs, pollMs }: Parameters<Handover>[1],
  ctx: EffectContext,
): Promise<void> {
  const { client, sessions } = deps;
  const end = await sessions.on(cluster, from, async (session) => {
    const timeline = (await takesWrites(session)) ? await timelineOf(session) : undefined;
    if (timeline === epoch) return scalar<string>(session, 'SELECT pg_current_wal_lsn()::text');
    throw new RollgateError(
      'PRIMARY_MOVED',
      `${from} was the primary on timeline ${epoch}, but is now ${timeline === undefined ? 'a replica' : `on timeline ${timeline}`}`,
      'rollgate did not request a Patroni switchover. It rechecks the cluster and continues automatically.',
    );
  });
  let seen = 'nothing';
  const hasAll = async (): Promise<boolean> => {
    const received = 'SELECT pg_last_wal_receive_lsn()::text';
    seen = (await sessions.on(cluster, heir, (session) => scalar<string>(session, received))) ?? seen;
    return seen !== 'nothing' && parseLsn(seen).offset >= parseLsn(end ?? '').offset;
  };
  if (!(await waitUntil(hasAll, { timeoutMs, pollMs }, ctx))) {
    throw new RollgateError(
      'CANDIDATE_BEHIND',
      `${heir} is behind: it received ${seen === 'nothing' ? 'no WAL' : `WAL up to LSN ${seen}`}, but ${from} is at LSN ${end ?? ''}`,
      `rollgate did not request a Patroni switchover, and ${from} is still the primary. Find out why ${heir} is lagging, then retry.`,
    );
  }
  // A Patroni that hangs would move the primary later, when clients are held no more.
  await client.get(cluster, from, '/cluster', ClusterStatus);
  const ask = (): Promise<void> =>
    client.send(cluster, from, 'POST', '/switchover', { leader: from, candidate: heir }, timeoutMs);
  const leads = (): Promise<boolean> => sessions.on(cluster, heir, takesWrites);
  const why = await askForPromotion(ask, leads, { timeoutMs }, ctx);
  if (why === undefined) return;
  throw new RollgateError(
    'PROMOTION_UNVERIFIED',
    `Patroni did not complete the switchover from ${from} to ${heir}: ${why}`,
    'Check the Patroni logs, then retry.',
  );
}
