import type { ClientBase } from 'pg';
import { type EffectContext, listed, nodeSpec, type Pair } from '../../../../../core/index.js';
import { formatConninfo, parseConninfo } from '../../server/conninfo.js';
import { terminateBackends } from '../../server/end-sessions.js';
import { streamName } from '../../server/objects.js';
import { ifReachable, locatePrimary, parseLsn, queryTimeline, type Server } from '../../server/primary.js';
import { currentDatabaseOid, scalar } from '../../server/query.js';
import { applicationName, type Sessions } from '../../server/sessions.js';
import { dropFacts, readFact, writeFact } from '../bookkeeping.js';
import { readSideState } from '../cutover/side-state.js';
import { sequentially } from '../databases/each.js';
import { migratedPairs } from '../databases/record.js';
import { everyDatabase } from '../databases/scope.js';
import { readSlot } from './publication.js';
import { maintainSlotSync, whyNoSlotSync } from './slot-sync.js';
import { disableSubscription, readSubscription, redirectSubscription } from './subscription.js';

/*
 * Moves the reverse subscription to the target's new primary after a failover or switchover. The subscription
 * must not follow on its own: if the source has applied a transaction that the new primary lacks, PostgreSQL
 * silently skips the new primary's changes up to that LSN. rollgate first compares the applied LSN with the end
 * of the previous timeline.
 */

const name = streamName('back');

/** Exists on the source if the subscription uses a failover slot, and holds the primary that was last verified. */
const publisherFact = 'publisher';

interface Publisher {
  readonly node: string;
  readonly timeline: number;
}

const identify = async ({ node, withClient }: Server): Promise<Publisher> => ({
  node,
  timeline: (await withClient(queryTimeline)) ?? 0,
});

export const recordedPublisher = (source: Server): Promise<Publisher | undefined> =>
  source.withClient((client) => readFact<Publisher>(client, publisherFact));

export async function recordPublisher(source: Server, target: Server): Promise<void> {
  const publisher = await identify(target);
  await source.withClient((client) => writeFact(client, publisherFact, publisher));
}

export async function forgetPublisher(source: Server): Promise<void> {
  if (await recordedPublisher(source))
    await source.withClient((client) => dropFacts(client, [publisherFact]));
}

const ofSubscription = `FROM pg_subscription WHERE subname = '${name}' AND subdbid = ${currentDatabaseOid}`;

/** Patroni restarts a primary by promoting it once, which loses no WAL. */
const isRestart = (before: Publisher, now: Publisher): boolean =>
  before.node === now.node && now.timeline - before.timeline <= 1;

/** Returns the reason if the source has applied WAL that the target's current primary may lack. */
export async function whyDiverged(source: Server, target: Server): Promise<string | undefined> {
  const before = await recordedPublisher(source);
  if (!before) return undefined;
  const now = await identify(target);
  if (isRestart(before, now)) return undefined;
  const applied = await source.withClient((client) =>
    scalar<string | null>(
      client,
      `SELECT pg_replication_origin_progress('pg_' || oid, false)::text ${ofSubscription}`,
    ),
  );
  const end = await target.withClient((client) => readTimelineEnd(client, before.timeline, now.timeline));
  if (end !== undefined && parseLsn(applied ?? '0/0').offset <= parseLsn(end).offset) return undefined;
  return `${source.cluster.name} has applied the WAL of ${before.node} up to LSN ${applied ?? '0/0'}, but the new primary ${now.node} ${end === undefined ? 'does not descend from it' : `has it only up to ${end}`}, so replication cannot resume`;
}

/** Each line of a history file has an earlier timeline and the LSN at which it ended. */
async function readTimelineEnd(
  client: ClientBase,
  timeline: number,
  current: number,
): Promise<string | undefined> {
  const file = `pg_wal/${current.toString(16).toUpperCase().padStart(8, '0')}.history`;
  const history = await scalar<string | null>(client, 'SELECT pg_read_file($1, 0, 1 << 24, true)', [file]);
  return new RegExp(`^${timeline}\\s+(\\S+)`, 'm').exec(history ?? '')?.[1];
}

/** Leaves the subscription disabled if it cannot resume. Idempotent. */
async function followPrimary(sessions: Sessions, source: Server, target: Server): Promise<void> {
  const [before, now] = [await recordedPublisher(source), await identify(target)];
  if (!before || (before.node === now.node && before.timeline === now.timeline)) return;
  if (isRestart(before, now)) return recordPublisher(source, target);
  // The apply worker may still be working through transactions of the previous primary.
  const subscription = await source.withClient(async (client) => {
    await disableSubscription(client, name);
    const isWorker = `pid IN (SELECT pid FROM pg_stat_subscription WHERE subid IN (SELECT oid ${ofSubscription}))`;
    await terminateBackends(client, isWorker, [], 5000);
    return readSubscription(client, name);
  });
  const slot = await target.withClient((client) => readSlot(client, name));
  if (slot?.lost !== false || subscription?.running !== false || (await whyDiverged(source, target))) return;
  const { host = '', port } = await sessions.config(
    target.cluster,
    nodeSpec(target.cluster, now.node),
    applicationName,
  );
  const conninfo = formatConninfo(
    new Map([...parseConninfo(subscription.conninfo), ['host', host], ['port', String(port)]]),
  );
  await source.withClient((client) =>
    redirectSubscription(client, name, conninfo, () => writeFact(client, publisherFact, now)),
  );
}

/** See `MigrationFacet.maintainReverse`. */
export async function maintainReverse(sessions: Sessions, pair: Pair, ctx: EffectContext): Promise<string> {
  const [main] = await migratedPairs(sessions, pair, 'destination');
  const target = await locatePrimary(sessions, main.destination);
  const unprotected = (reason: string): string =>
    `a failover from ${target.node} would prevent a rollback, because ${reason}`;
  const { slot, isOpen } = await target.withClient(async (client) => ({
    slot: await readSlot(client, name),
    isOpen: (await readSideState(client, 'destination')).open,
  }));
  if (!isOpen || slot?.failover !== true)
    return unprotected(
      (await whyNoSlotSync(sessions, target)) ?? 'slot synchronization was off at the cutover',
    );
  // The new primary must wait for its replicas before the source connects to it.
  const { ready, problems } = await maintainSlotSync(sessions, target, ctx);
  const source = await ifReachable(locatePrimary(sessions, main.source));
  if (source) {
    const targets = everyDatabase(sessions, target);
    await sequentially(everyDatabase(sessions, source), (database, index) =>
      followPrimary(sessions, database, targets[index] ?? target),
    );
  }
  if (ready.length === 0) return unprotected(listed(problems) || 'no replica is reachable');
  const remarks = problems.length === 0 ? '' : ` (${listed(problems)})`;
  return `it would continue after a failover from ${target.node} to ${ready.join(' or ')}${remarks}`;
}
