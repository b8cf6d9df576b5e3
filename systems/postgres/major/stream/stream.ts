import type { ClientBase } from 'pg';
import type { Direction, EffectContext, MigrationFacet, Observed, Pair } from '../../../../core/index.js';
import { known, receiverOf, RollgateError, senderOf, unknown, valueOf } from '../../../../core/index.js';
import { counted } from '../../../../core/format.js';
import { poll, waitUntil } from '../../../../util/poll.js';
import {
  fenceBypass,
  lookPublication,
  lookSlot,
  markerPublication,
  passGuard,
  publicationsOf,
  streamName,
} from '../../server/objects.js';
import { isUnreachable, primaryIfThere, primaryOf, type Server } from '../../server/primary.js';
import { currentSettings, majorVersion, scalar } from '../../server/query.js';
import { type Sessions, settingsOf } from '../../server/sessions.js';
import { isOfFormerKind, readFact } from '../bookkeeping.js';
import { isAudited } from '../cutover/foreign-writes.js';
import { readSideState } from '../cutover/side-state.js';
import { streamPrimaries } from '../servers.js';
import { flushAsBefore, flushAtOnce } from './flushes.js';
import { boundKeptWal, droppedFor, type RoomForWal } from './kept-wal.js';
import { isOpenAndMute, openAndMute } from './muting.js';
import { createSlot, dropSlot, makePublication, readSlot, type StreamSlot } from './publication.js';
import {
  alterSubscription,
  createSubscription,
  dropSubscription,
  forgetSubscription,
  isReplaced,
  readSubscription,
  type StreamSubscription,
  subscribedFact,
  subscriptionConninfo,
} from './subscription.js';

export type StreamFacet = Pick<MigrationFacet, 'startStream' | 'stream' | 'stopStream'>;

/**
 * Logical replication of one direction: publication and slot on the sender, a subscription on the receiver, all of
 * the same name; markers have a publication of their own. https://www.postgresql.org/docs/17/logical-replication.html
 */
export function createStream(sessions: Sessions, room?: RoomForWal): StreamFacet {
  return {
    async startStream(pair, direction, options, ctx) {
      if (direction === 'forward') await startDestinationAudit(sessions, pair, room, ctx);
      const sender = await startStream(sessions, pair, direction, options, ctx);
      const most = await room?.(sender, ctx);
      if (most !== undefined) await boundKeptWal(sender, direction, most);
    },
    stream: (pair, direction, ctx) => streamView(sessions, pair, direction, ctx),
    stopStream: (pair, direction, ctx) => stopStream(sessions, pair, direction, ctx),
  };
}

/** A slot waits for the transactions that write when it is made. */
const patient = { statementTimeoutMs: 60_000 };

/** Creates the slot of foreign-writes.ts on a destination that has never accepted writes. Later, each fence creates that slot. */
async function startDestinationAudit(
  sessions: Sessions,
  pair: Pair,
  room: RoomForWal | undefined,
  ctx: EffectContext,
): Promise<void> {
  const destination = await primaryOf(sessions, pair.destination);
  const { opened } = await destination.on((client) => readSideState(client, 'destination'));
  if (opened || (await destination.on(isOfFormerKind))) return;
  await makePublication(sessions, pair.destination, 'back', ctx, lookPublication('back'));
  await destination.on(async (client) => {
    if (!(await readSlot(client, lookSlot))) await createSlot(client, lookSlot);
  }, patient);
  const most = await room?.(destination, ctx);
  if (most !== undefined) await boundKeptWal(destination, 'back', most);
}

/**
 * It goes on from the slot that is there (the export has left one). On a sender that is closed to clients it makes one,
 * because such a sender writes nothing that the receiver does not have.
 *
 * @returns the sender
 * @throws MIGRATION_RESTART when a sender with clients has no slot that it could go on from; SYSTEM_REFUSED
 */
async function startStream(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  { synchronous }: { synchronous: boolean },
  ctx: EffectContext,
): Promise<Server> {
  const name = streamName(direction);
  const [sender, receiver] = await streamPrimaries(sessions, pair, direction, primaryOf);
  const sends = await sender.on(async (client) => ({
    version: await majorVersion(client),
    publications: (await isOfFormerKind(client)) ? [name] : [name, markerPublication(direction)],
  }));
  const conninfo = `${await subscriptionConninfo(sessions, sender.cluster, sender.node)} options='${fenceBypass}'`;
  const goesOn = await canGoOn(sender, receiver, direction);

  if (!goesOn) await receiver.on((client) => dropSubscription(client, name), patient);
  if (!goesOn) await sender.on((client) => dropSlot(client, name, ctx), patient);
  // Before the slot: what was written before there was a publication cannot be decoded.
  await makePublication(sessions, sender.cluster, direction, ctx);
  if (!goesOn) await sender.on((client) => createSlot(client, name), patient);
  const together = synchronous && settingsOf(receiver.cluster).flushEachCommit !== true;
  const waits = synchronous && !(together && (await flushAtOnce(sessions, receiver, ctx)));
  if (!together) await flushAsBefore(sessions, receiver, ctx);
  await receiver.on(async (client) => {
    const now = await readSubscription(client, name);
    const wanted = { name, conninfo, waits };
    if (now) await alterSubscription(client, now, wanted);
    else await createSubscription(client, receiver.node, wanted, sends);
  }, patient);

  const isFlowing = async (): Promise<boolean> => {
    const { flowing, lag } = await streamView(sessions, pair, direction, ctx);
    // A side that cannot be asked is another matter than a stream that does not flow: the call is repeated.
    if (lag.kind === 'unknown') await streamPrimaries(sessions, pair, direction, primaryOf);
    return flowing.kind === 'known' && flowing.value;
  };
  if (await waitUntil(isFlowing, { timeoutMs: 30_000, pollMs: 20 }, ctx)) return sender;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `subscription ${name} on ${receiver.node} is not streaming from ${sender.node}`,
    `Check the server logs for apply worker errors on ${receiver.node} and WAL sender errors on ${sender.node}. Fix the cause, then retry.`,
  );
}

/**
 * Whether the slot stands exactly where the receiver stands: one that a subscription reads, or one that no
 * subscription has read yet. After a subscription was dropped, or a replica has taken its server's place, nobody knows what it
 * had applied.
 */
async function canGoOn(sender: Server, receiver: Server, direction: Direction): Promise<boolean> {
  const name = streamName(direction);
  const [{ slot, closed }, { subscription, before, replaced }] = await Promise.all([
    sender.on(async (client) => ({
      slot: await readSlot(client, name),
      closed: !(await readSideState(client, senderOf(direction))).open,
    })),
    receiver.on(async (client) => ({
      subscription: await readSubscription(client, name),
      before: (await readFact(client, subscribedFact(name))) !== undefined,
      replaced: await isReplaced(client, receiver.node, name),
    })),
  ]);
  const read = subscription ? subscription.slot === name && !replaced : !before;
  if (slot && !slot.lost && read) return true;
  if (closed) return false;
  throw new RollgateError(
    'MIGRATION_RESTART',
    `${receiver.node} cannot resume replication: slot ${name} on ${sender.node} is missing or unusable`,
    'Retry the run to copy all data again from a new snapshot.',
  );
}

/**
 * The receiver first, so that nobody reads the slot any more; neither side is asked about the other one. A side that
 * does not answer is left as it is: `residue` reports what remains there, and removed when this is called again.
 *
 * @throws SYSTEM_UNREACHABLE when neither side answers; SYSTEM_REFUSED while commits wait for it
 */
export async function stopStream(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  ctx: EffectContext,
): Promise<void> {
  const name = streamName(direction);
  const [sender, receiver] = await streamPrimaries(sessions, pair, direction, primaryIfThere);
  if (sender instanceof RollgateError && receiver instanceof RollgateError) throw receiver;
  if (!(sender instanceof RollgateError)) await requireNotWaitedFor(sender, name);
  if (!(receiver instanceof RollgateError)) await stopReceiving(sessions, receiver, direction, ctx);
  if (sender instanceof RollgateError) return;
  await stopSending(sender, direction, ctx);
  // Only now: with a slot left over the next start must know that it has been read.
  if (!(receiver instanceof RollgateError)) {
    await receiver.on((client) => forgetSubscription(client, name));
  }
}

/**
 * What the source has of both streams. Nothing is changed on the destination, which may be in another migration by now.
 * Idempotent.
 */
export async function leaveStreams(sessions: Sessions, source: Server, ctx: EffectContext): Promise<void> {
  await stopReceiving(sessions, source, 'back', ctx);
  await stopSending(source, 'forward', ctx);
}

async function stopReceiving(
  sessions: Sessions,
  receiver: Server,
  direction: Direction,
  ctx: EffectContext,
): Promise<void> {
  await receiver.on((client) => dropSubscription(client, streamName(direction)), patient);
  await flushAsBefore(sessions, receiver, ctx);
  // The audit ends with the subscription. If a fence created the slot, reverting that fence still needs it.
  await receiver.on(async (client) => {
    if (!(await readSideState(client, receiverOf(direction))).fence) await dropSlot(client, lookSlot, ctx);
  });
}

const stopSending = ({ on }: Server, direction: Direction, ctx: EffectContext): Promise<void> =>
  on(async (client) => {
    await dropSlot(client, streamName(direction), ctx);
    const keepsAudit = await isAudited(client, senderOf(direction));
    if (!keepsAudit) await dropSlot(client, lookSlot, ctx);
    const publications = publicationsOf(direction).filter(
      (name) => !keepsAudit || name !== lookPublication(direction),
    );
    await client.query(`BEGIN; ${passGuard}; DROP PUBLICATION IF EXISTS ${publications.join(', ')}; COMMIT`);
  });

/** Every commit on the sender would hang, ours first. */
async function requireNotWaitedFor({ node, on }: Server, name: string): Promise<void> {
  const [names = ''] = await on((client) => currentSettings(client, 'synchronous_standby_names'));
  if (!names.includes(name)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot stop replication, because ${name} is a synchronous standby of ${node} (synchronous_standby_names = '${names}')`,
    'Restore synchronous_standby_names to its value from before the cutover, then retry.',
  );
}

/** How long a worker that has failed before is watched for failing again, ms. */
const watchMs = 200;

/** https://www.postgresql.org/docs/18/monitoring-stats.html#WAIT-EVENT-IPC-TABLE */
const longestWait = `SELECT extract(epoch FROM max(clock_timestamp() - query_start))::float8 * 1000
  FROM pg_stat_activity WHERE wait_event = 'SyncRep'`;

/**
 * The sender reports how far the receiver is behind, the receiver whether it fails. Counters:
 * https://www.postgresql.org/docs/18/monitoring-stats.html#MONITORING-PG-STAT-SUBSCRIPTION-STATS
 */
async function streamView(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  ctx: EffectContext,
): ReturnType<MigrationFacet['stream']> {
  const name = streamName(direction);
  const [sender, receiver] = await streamPrimaries(sessions, pair, direction, primaryIfThere);
  const [slot, subscription] = await Promise.all([
    observe(sender, (client) => readSlot(client, name)),
    observe(receiver, (client) => readSubscription(client, name)),
  ]);
  const dropped =
    slot.kind === 'known' && slot.value === undefined
      ? await observe(sender, (client) => droppedFor(client, direction))
      : undefined;
  const replaced =
    receiver instanceof RollgateError
      ? known(false)
      : await observe(receiver, (client) => isReplaced(client, receiver.node, name));
  const waited = await observe(sender, async (client) => (await scalar<number>(client, longestWait)) ?? 0);
  const hushed = valueOf(await observe(sender, (client) => isOpenAndMute(client, direction))) === true;
  const error = hushed
    ? openAndMute(pair[senderOf(direction)].name, direction)
    : await errorOf(name, { sender, receiver, slot, subscription }, ctx);
  return {
    ...(waited.kind === 'known' && { commitWaitMs: waited.value }),
    flowing: hushed ? known(false) : flowing(slot, subscription),
    lag:
      replaced.kind === 'unknown'
        ? replaced
        : replaced.value
          ? unknown(
              `${pair[receiverOf(direction)].name} failed over after subscription ${name} was created, so its new primary may be missing changes that the previous primary acknowledged`,
            )
          : lag(name, { sender, slot, subscription }, dropped && valueOf(dropped)),
    ...(error !== undefined && { error }),
  };
}

async function observe<T>(
  at: Server | RollgateError,
  look: (client: ClientBase) => Promise<T>,
): Promise<Observed<T>> {
  if (at instanceof RollgateError) return unknown(at.message);
  try {
    return known(await at.on(look));
  } catch (error) {
    if (isUnreachable(error)) return unknown(error.message);
    throw error;
  }
}

function flowing(
  slot: Observed<StreamSlot | undefined>,
  subscription: Observed<StreamSubscription | undefined>,
): Observed<boolean> {
  if (slot.kind === 'known' && slot.value?.active !== true) return known(false);
  if (subscription.kind === 'known' && subscription.value?.running !== true) return known(false);
  if (slot.kind === 'unknown') return slot;
  if (subscription.kind === 'unknown') return subscription;
  return known(true);
}

function lag(
  name: string,
  { sender, slot, subscription }: Omit<Seen, 'receiver'>,
  dropped: string | undefined,
): Observed<number> {
  if (slot.kind === 'unknown') return slot;
  const bytes = slot.value?.lag;
  if (bytes !== undefined && bytes !== null) return known(bytes);
  // Slots do not follow a failover: https://www.postgresql.org/docs/17/logical-replication-failover.html
  const fed = slot.value === undefined && subscription.kind === 'known' && subscription.value !== undefined;
  if (!fed || sender instanceof RollgateError) return unknown(`replication slot ${name} does not exist yet`);
  return unknown(
    `replication slot ${name} is missing on ${sender.node} (${dropped ?? 'it was dropped or lost in a failover'}), so replication cannot resume${name === streamName('forward') ? ' and you must roll back and start the upgrade again' : ''}`,
  );
}

interface Seen {
  readonly sender: Server | RollgateError;
  readonly receiver: Server | RollgateError;
  readonly slot: Observed<StreamSlot | undefined>;
  readonly subscription: Observed<StreamSubscription | undefined>;
}

/** What is in the way now; a failure of the past that has been overcome is none. */
async function errorOf(name: string, seen: Seen, ctx: EffectContext): Promise<string | undefined> {
  const { sender, receiver, slot, subscription } = seen;
  if (!(sender instanceof RollgateError) && slot.kind === 'known' && slot.value?.lost === true)
    return `${sender.node} removed WAL that replication slot ${name} still needs (see max_slot_wal_keep_size)`;
  if (receiver instanceof RollgateError || subscription.kind === 'unknown' || !subscription.value)
    return undefined;
  const before = subscription.value;
  const read = (): Promise<StreamSubscription | undefined> =>
    receiver.on((client) => readSubscription(client, name));
  const briefly = { timeoutMs: watchMs, pollMs: 50 };
  if (before.errors === undefined) {
    // A worker that fails is begun again only after seconds. Where the sender has its slot, that is why there is none.
    if (!before.enabled || valueOf(slot) === undefined) return undefined;
    const runs = async (): Promise<boolean> => (await read())?.running !== false;
    if (before.running || (await waitUntil(runs, briefly, ctx))) return undefined;
    return `the apply worker for subscription ${name} on ${receiver.node} exited (see the server log for the cause)`;
  }
  if (before.errors === 0) return undefined;
  const now = await poll(read, (s) => s?.running !== true || s.errors !== before.errors, briefly, ctx);
  if (!now || (now.running && now.errors === before.errors)) return undefined;
  const conflicts = Object.entries(now.conflicts).map(([kind, count]) => `${kind} ${count}`);
  const detail = conflicts.length > 0 ? ` (conflicts: ${conflicts.join(', ')})` : '';
  return `subscription ${name} on ${receiver.node} had ${counted(now.errors ?? before.errors, 'apply error')}${detail}; see the server log for the cause`;
}
