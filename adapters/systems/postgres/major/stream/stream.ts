import type { ClientBase } from 'pg';
import type { Direction, EffectContext, MigrationFacet, Observed, Pair } from '../../../../../core/index.js';
import { known, receiverOf, RollgateError, senderOf, unknown, valueOf } from '../../../../../core/index.js';
import { counted } from '../../../../../core/format.js';
import { poll, waitUntil } from '../../../../util/poll.js';
import {
  fenceBypass,
  auditPublication,
  auditSlot,
  markerPublication,
  publicationsOf,
  streamName,
} from '../../server/objects.js';
import {
  isUnreachable,
  onPrimary,
  primaryOrError,
  locatePrimary,
  type Server,
} from '../../server/primary.js';
import { currentSettings, majorVersion, scalar } from '../../server/query.js';
import { type Sessions, settingsOf } from '../../server/sessions.js';
import { isLegacyUpgrade, readFact } from '../bookkeeping.js';
import { isAudited } from '../cutover/foreign-writes.js';
import { readSideState } from '../cutover/side-state.js';
import { streamPrimaries } from '../servers.js';
import { forgetPublisher, recordedPublisher, recordPublisher, whyDiverged } from './publisher-failover.js';
import { endSlotSync, startSlotSync, whyNoSlotSync } from './slot-sync.js';
import { restoreWalWriter, tuneWalWriter } from './wal-writer.js';
import { limitRetainedWal, whySlotDropped, type WalLimit } from './wal-retention.js';
import { isMutedWhileOpen, mutedWhileOpenMessage } from './muting.js';
import { createSlot, dropSlot, ensurePublications, readSlot, type StreamSlot } from './publication.js';
import {
  alterSubscription,
  createSubscription,
  dropSubscription,
  forgetSubscription,
  hasFailedOver,
  readSubscription,
  type StreamSubscription,
  subscribedFact,
  subscriptionConninfo,
} from './subscription.js';
import { everyDatabase, slotName } from '../databases/scope.js';
import { remainingDatabases } from '../databases/record.js';
import { sequentially } from '../databases/each.js';
import { createJournal } from '../ddl/install.js';
import { hasJournal, whileDdlPaused } from '../ddl/journal.js';
import { needsApplyRole } from '../ddl/apply-role.js';
import { versionNumber } from '../cutover/database-fence.js';

/*
 * The handling of a cluster's slots depends on its `SideState`:
 *
 *   cluster               state                    its outgoing slot           `auditSlot` is created by
 *   active                `open`                   cannot be recreated safely  (not audited)
 *   target, never active  no `opened`, no `fence`  can be recreated            starting the forward stream
 *   previously active     `fence`                  can be recreated            the cutover or failback
 */

export type StreamFacet = Pick<MigrationFacet, 'startStream' | 'stream' | 'stopStream'>;

/**
 * A stream consists of a publication and a slot on the sender and a subscription on the receiver, all with
 * the same name. Marker rows have a separate publication.
 * https://www.postgresql.org/docs/17/logical-replication.html
 */
export function createStream(sessions: Sessions, walLimit?: WalLimit): StreamFacet {
  return {
    async startStream(pair, direction, options, ctx) {
      if (await onPrimary(sessions, pair.source, hasJournal))
        await createJournal(await locatePrimary(sessions, pair.destination));
      if (direction === 'forward') await startDestinationAudit(sessions, pair, walLimit, ctx);
      const sender = await startStream(sessions, pair, direction, options, ctx);
      const maxBytes = await walLimit?.(sender, ctx);
      if (maxBytes !== undefined) await limitRetainedWal(sender, direction, maxBytes);
    },
    stream: (pair, direction, ctx) => observeStream(sessions, pair, direction, ctx),
    stopStream: (pair, direction, ctx) => stopStream(sessions, pair, direction, ctx),
  };
}

/** Creating a slot waits for all open write transactions, so it needs a longer timeout. */
const longTimeout = { statementTimeoutMs: 60_000 };

/**
 * Creates the audit slot on a target that has never accepted writes. Later, each cutover creates that slot on
 * the cluster that it fences. A legacy upgrade has none.
 */
async function startDestinationAudit(
  sessions: Sessions,
  pair: Pair,
  walLimit: WalLimit | undefined,
  ctx: EffectContext,
): Promise<void> {
  const destination = await locatePrimary(sessions, pair.destination);
  const { opened } = await destination.withClient((client) => readSideState(client, 'destination'));
  if (opened || (await destination.withClient(isLegacyUpgrade))) return;
  await ensurePublications(sessions, pair.destination, 'back', ctx, auditPublication('back'));
  await destination.withClient(async (client) => {
    if (!(await readSlot(client, auditSlot))) await createSlot(client, slotName(pair.destination, auditSlot));
  }, longTimeout);
  const maxBytes = await walLimit?.(destination, ctx);
  // The watchdog is identified by the cluster's outgoing direction, and also covers the audit slot.
  if (maxBytes !== undefined) await limitRetainedWal(destination, 'back', maxBytes);
}

/**
 * Starts replication from the existing slot, such as the one created for the initial copy, and waits until it
 * streams. A new slot is created only on a fenced sender, which has no changes that the receiver lacks.
 * @returns the sender
 * @throws MIGRATION_RESTART if the sender accepts writes and has no usable slot
 * @throws SYSTEM_REFUSED
 */
async function startStream(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  { synchronous }: { synchronous: boolean },
  ctx: EffectContext,
): Promise<Server> {
  const name = streamName(direction);
  const [sender, receiver] = await streamPrimaries(sessions, pair, direction, locatePrimary);
  const publisher = await sender.withClient(async (client) => ({
    version: await majorVersion(client),
    versionNumber: await versionNumber(client),
    publications: (await isLegacyUpgrade(client)) ? [name] : [name, markerPublication(direction)],
  }));
  const slot = slotName(sender.cluster, name);
  // `synchronous_standby_names` needs a distinct name for each database's connection.
  const standbyName = slot === name ? '' : ` application_name=${slot}`;
  const resumes = await canResume(sender, receiver, direction);
  // After a failover, the commits of a new primary would not wait for the source.
  const isFailover =
    direction === 'back' &&
    !synchronous &&
    (resumes
      ? (await recordedPublisher(receiver)) !== undefined
      : (await whyNoSlotSync(sessions, sender)) === undefined);
  // A previous primary that returns as a replica still has the slot. The option requires libpq 14.
  const primaryOnly =
    isFailover && (await receiver.withClient(majorVersion)) >= 14 ? ' target_session_attrs=primary' : '';
  // The subscription must also be able to connect while the sender is fenced.
  const conninfo = `${await subscriptionConninfo(sessions, sender.cluster, sender.node)} options='${fenceBypass}'${standbyName}${primaryOnly}`;

  if (!resumes) await receiver.withClient((client) => dropSubscription(client, name), longTimeout);
  if (!resumes) await sender.withClient((client) => dropSlot(client, name, ctx), longTimeout);
  // Create the publication before the slot, because changes that predate it cannot be decoded.
  await ensurePublications(sessions, sender.cluster, direction, ctx);
  if (!resumes) {
    if (direction === 'back')
      await (isFailover ? recordPublisher(receiver, sender) : forgetPublisher(receiver));
    await sender.withClient((client) => createSlot(client, slot, isFailover), longTimeout);
  }
  if (isFailover) await startSlotSync(sessions, everyDatabase(sessions, sender)[0], ctx);
  // A synchronous subscriber must flush promptly, because clients wait for it. By default, a tuned WAL writer
  // flushes commits in groups. If that is disabled or tuning fails, the apply worker flushes each commit.
  const groupsFlushes = synchronous && settingsOf(receiver.cluster).flushEachCommit !== true;
  const [main] = everyDatabase(sessions, receiver);
  const flushesEach = synchronous && !(groupsFlushes && (await tuneWalWriter(sessions, main, ctx)));
  if (!groupsFlushes) await restoreWalWriter(sessions, receiver, ctx);
  await receiver.withClient(async (client) => {
    const current = await readSubscription(client, name);
    const usesApplyRole = await needsApplyRole(client, receiver.cluster, publisher.versionNumber);
    const wanted = { name, slot, usesApplyRole, conninfo, flushesEach };
    if (current) await alterSubscription(client, current, wanted);
    else await createSubscription(client, receiver.node, wanted, publisher);
  }, longTimeout);

  const isFlowing = async (): Promise<boolean> => {
    const { flowing, lag } = await observeStream(sessions, pair, direction, ctx);
    // If a cluster is unreachable, throw the retryable error instead of reporting that replication is
    // stalled.
    if (lag.kind === 'unknown') await streamPrimaries(sessions, pair, direction, locatePrimary);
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
 * Returns whether the slot's position is known to match the receiver's data, which is so if the subscription
 * still uses the slot or none ever has. After a dropped subscription or a failover of the receiver, it is
 * unknown which changes were applied.
 * @throws MIGRATION_RESTART instead of returning false if the sender accepts writes
 */
async function canResume(sender: Server, receiver: Server, direction: Direction): Promise<boolean> {
  const name = streamName(direction);
  const [{ slot, isFenced }, { subscription, wasSubscribed, failedOver }] = await Promise.all([
    sender.withClient(async (client) => ({
      slot: await readSlot(client, name),
      isFenced: !(await readSideState(client, senderOf(direction))).open,
    })),
    receiver.withClient(async (client) => ({
      subscription: await readSubscription(client, name),
      wasSubscribed: (await readFact(client, subscribedFact(name))) !== undefined,
      failedOver: await hasFailedOver(client, receiver.node, name),
    })),
  ]);
  const isInSync = subscription
    ? subscription.slot === slotName(sender.cluster, name) && !failedOver
    : !wasSubscribed;
  if (slot && !slot.lost && isInSync) return true;
  if (isFenced) return false;
  throw new RollgateError(
    'MIGRATION_RESTART',
    `${receiver.node} cannot resume replication: slot ${name} on ${sender.node} is missing or unusable`,
    'Retry the run to copy all data again from a new snapshot.',
  );
}

/**
 * Drops the subscription, which frees the slot, and then the slot and the publications, in all databases. Neither cluster
 * contacts the other. An unreachable cluster is skipped, and a later call removes what remains there.
 * @throws SYSTEM_UNREACHABLE if both clusters are unreachable
 * @throws SYSTEM_REFUSED if the subscription is still a synchronous standby
 */
export async function stopStream(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  ctx: EffectContext,
): Promise<void> {
  const name = streamName(direction);
  const [sender, receiver] = await streamPrimaries(sessions, pair, direction, primaryOrError);
  if (sender instanceof RollgateError && receiver instanceof RollgateError) throw receiver;
  if (!(sender instanceof RollgateError)) await requireAsynchronous(sender, name);
  const receivers = receiver instanceof RollgateError ? [] : await remainingDatabases(sessions, receiver);
  await sequentially(receivers, (database) => stopReceiving(sessions, database, direction, ctx));
  if (sender instanceof RollgateError) return;
  await sequentially(await remainingDatabases(sessions, sender), (database) =>
    stopSending(database, direction, ctx),
  );
  if (direction === 'back') await endSlotSync(sessions, sender, ctx);
  // Do this last. While the slot exists, `canResume` must know that a subscription has used it.
  await sequentially(receivers, ({ withClient }) => withClient((client) => forgetSubscription(client, name)));
}

/**
 * Removes the source's part of both streams. The target is not touched, because it may be in another upgrade
 * by now. Idempotent.
 */
export async function detachSource(sessions: Sessions, source: Server, ctx: EffectContext): Promise<void> {
  await sequentially(await remainingDatabases(sessions, source), async (database) => {
    await stopReceiving(sessions, database, 'back', ctx);
    await stopSending(database, 'forward', ctx);
  });
}

async function stopReceiving(
  sessions: Sessions,
  receiver: Server,
  direction: Direction,
  ctx: EffectContext,
): Promise<void> {
  await receiver.withClient((client) => dropSubscription(client, streamName(direction)), longTimeout);
  await restoreWalWriter(sessions, receiver, ctx);
  if (direction === 'back') await forgetPublisher(receiver);
  // The audit ends with the subscription. If a fence created the slot, reverting that fence still needs it.
  await receiver.withClient(async (client) => {
    if (!(await readSideState(client, receiverOf(direction))).fence) await dropSlot(client, auditSlot, ctx);
  });
}

const stopSending = ({ withClient }: Server, direction: Direction, ctx: EffectContext): Promise<void> =>
  withClient(async (client) => {
    await dropSlot(client, streamName(direction), ctx);
    // A fenced sender that still receives the opposite stream needs its audit slot and publication.
    const keepsAudit = await isAudited(client, senderOf(direction));
    if (!keepsAudit) await dropSlot(client, auditSlot, ctx);
    const publications = publicationsOf(direction).filter(
      (name) => !keepsAudit || name !== auditPublication(direction),
    );
    await whileDdlPaused(client, 'drop the publications', () =>
      client.query(`DROP PUBLICATION IF EXISTS ${publications.join(', ')}`),
    );
  });

/**
 * Stopping a synchronous subscription would hang every commit on the sender, including those of this cleanup.
 */
async function requireAsynchronous({ node, withClient }: Server, name: string): Promise<void> {
  const [names = ''] = await withClient((client) => currentSettings(client, 'synchronous_standby_names'));
  if (!names.includes(name)) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot stop replication, because ${name} is a synchronous standby of ${node} (synchronous_standby_names = '${names}')`,
    'Restore synchronous_standby_names to its value from before the cutover, then retry.',
  );
}

/** How long an apply worker with earlier errors is watched for another failure. */
const watchMs = 200;

/**
 * Selects the longest current wait for a synchronous standby, in milliseconds.
 * https://www.postgresql.org/docs/18/monitoring-stats.html#WAIT-EVENT-IPC-TABLE
 */
const longestWait = `SELECT extract(epoch FROM max(clock_timestamp() - query_start))::float8 * 1000
  FROM pg_stat_activity WHERE wait_event = 'SyncRep'`;

/**
 * Returns the status of a stream. The lag comes from the sender, and apply errors come from the receiver.
 * https://www.postgresql.org/docs/18/monitoring-stats.html#MONITORING-PG-STAT-SUBSCRIPTION-STATS
 */
async function observeStream(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  ctx: EffectContext,
): ReturnType<MigrationFacet['stream']> {
  const name = streamName(direction);
  const [sender, receiver] = await streamPrimaries(sessions, pair, direction, primaryOrError);
  const [slot, subscription] = await Promise.all([
    observe(sender, (client) => readSlot(client, name)),
    observe(receiver, (client) => readSubscription(client, name)),
  ]);
  const dropReason =
    slot.kind === 'known' && slot.value === undefined
      ? await observe(sender, (client) => whySlotDropped(client, direction))
      : undefined;
  const gap = await whyIncomplete(sender, receiver, direction);
  const commitWait = await observe(sender, (client) => scalar<number | null>(client, longestWait));
  const isMuted = valueOf(await observe(sender, (client) => isMutedWhileOpen(client, direction))) === true;
  const error = isMuted
    ? mutedWhileOpenMessage(pair[senderOf(direction)].name, direction)
    : await currentError(name, { sender, receiver, slot, subscription }, ctx);
  return {
    ...(commitWait.kind === 'known' && { commitWaitMs: commitWait.value ?? 0 }),
    flowing: isMuted ? known(false) : flowing(slot, subscription),
    lag:
      gap === undefined
        ? lag(name, { sender, slot, subscription }, dropReason && valueOf(dropReason))
        : unknown(gap),
    ...(error !== undefined && { error }),
  };
}

/** Returns the reason if a failover of either cluster may have left a gap in the stream. */
async function whyIncomplete(
  sender: Server | RollgateError,
  receiver: Server | RollgateError,
  direction: Direction,
): Promise<string | undefined> {
  if (receiver instanceof RollgateError) return undefined;
  const name = streamName(direction);
  try {
    if (await receiver.withClient((client) => hasFailedOver(client, receiver.node, name)))
      return `${receiver.cluster.name} failed over after subscription ${name} was created, so its new primary may be missing changes that the previous primary acknowledged`;
    if (direction === 'forward' || sender instanceof RollgateError) return undefined;
    return await whyDiverged(receiver, sender);
  } catch (error) {
    if (isUnreachable(error)) return error.message;
    throw error;
  }
}

async function observe<T>(
  server: Server | RollgateError,
  read: (client: ClientBase) => Promise<T>,
): Promise<Observed<T>> {
  if (server instanceof RollgateError) return unknown(server.message);
  try {
    return known(await server.withClient(read));
  } catch (error) {
    if (isUnreachable(error)) return unknown(error.message);
    throw error;
  }
}

function flowing(slot: StreamState['slot'], subscription: StreamState['subscription']): Observed<boolean> {
  if (slot.kind === 'known' && slot.value?.active !== true) return known(false);
  if (subscription.kind === 'known' && subscription.value?.running !== true) return known(false);
  if (slot.kind === 'unknown') return slot;
  if (subscription.kind === 'unknown') return subscription;
  return known(true);
}

function lag(
  name: string,
  { sender, slot, subscription }: Omit<StreamState, 'receiver'>,
  dropReason: string | undefined,
): Observed<number> {
  if (slot.kind === 'unknown') return slot;
  const bytes = slot.value?.lag;
  if (bytes !== undefined && bytes !== null) return known(bytes);
  // Slots are lost in a failover. https://www.postgresql.org/docs/17/logical-replication-failover.html
  const isSlotMissing = slot.value === undefined && valueOf(subscription) !== undefined;
  if (!isSlotMissing || sender instanceof RollgateError)
    return unknown(`replication slot ${name} does not exist yet`);
  return unknown(
    `replication slot ${name} is missing on ${sender.node} (${dropReason ?? 'it was dropped or lost in a failover'}), so replication cannot resume${name === streamName('forward') ? ' and you must roll back and start the upgrade again' : ''}`,
  );
}

interface StreamState {
  readonly sender: Server | RollgateError;
  readonly receiver: Server | RollgateError;
  readonly slot: Observed<StreamSlot | undefined>;
  readonly subscription: Observed<StreamSubscription | undefined>;
}

/**
 * Describes the error that currently stops replication, if any. Errors from which it has recovered are
 * ignored.
 */
async function currentError(
  name: string,
  { sender, receiver, slot, subscription }: StreamState,
  ctx: EffectContext,
): Promise<string | undefined> {
  if (!(sender instanceof RollgateError) && slot.kind === 'known' && slot.value?.lost === true)
    return `${sender.node} removed WAL that replication slot ${name} still needs (see max_slot_wal_keep_size)`;
  const before = valueOf(subscription);
  if (receiver instanceof RollgateError || !before) return undefined;
  const read = (): Promise<StreamSubscription | undefined> =>
    receiver.withClient((client) => readSubscription(client, name));
  const briefly = { timeoutMs: watchMs, pollMs: 50 };
  if (before.errors === undefined) {
    // Before PostgreSQL 15, errors are not counted. A failed worker restarts only after several seconds, so a
    // missing worker with an intact slot indicates a failure.
    if (!before.enabled || valueOf(slot) === undefined) return undefined;
    const isRunning = async (): Promise<boolean> => (await read())?.running !== false;
    if (before.running || (await waitUntil(isRunning, briefly, ctx))) return undefined;
    return `the apply worker for subscription ${name} on ${receiver.node} exited (see the server log for the cause)`;
  }
  if (before.errors === 0) return undefined;
  // The error count is cumulative, so it matters only if the worker is down or the count is still rising.
  const current = await poll(read, (s) => s?.running !== true || s.errors !== before.errors, briefly, ctx);
  if (!current || (current.running && current.errors === before.errors)) return undefined;
  const conflicts = Object.entries(current.conflicts).map(([kind, count]) => `${kind} ${count}`);
  const detail = conflicts.length > 0 ? ` (conflicts: ${conflicts.join(', ')})` : '';
  return `subscription ${name} on ${receiver.node} had ${counted(current.errors ?? before.errors, 'apply error')}${detail}; see the server log for the cause`;
}
