import type { ClientBase } from 'pg';
import {
  type Direction,
  type EffectContext,
  type Pair,
  receiverOf,
  RollgateError,
  senderOf,
  type Side,
} from '../../../../../core/index.js';
import { revertHandover } from '../../cdc/handover.js';
import { auditSlot } from '../../server/objects.js';
import { primaryOrError, locatePrimary, type Server } from '../../server/primary.js';
import { scalar, transaction } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { dropFacts, factTable } from '../bookkeeping.js';
import { releaseSnapshot } from '../held-snapshot.js';
import { restoreForcedRls } from '../row-security.js';
import { dropSlot } from '../stream/publication.js';
import { setLogIn } from './clients.js';
import { endReadOnlySessions, unfenceDatabase } from './database-fence.js';
import { unmuteSender } from './mute-sender.js';
import { fenceFact, type FenceFact, compareWithReceiver, permitFact, readSideState } from './side-state.js';
import { revertAdditional } from './additional-databases.js';
import { remainingDatabases } from '../databases/record.js';
import { concurrently } from '../databases/each.js';

/*
 * The action depends on the sender's `FenceFact` and on the state of the receiver:
 *
 *   record         receiver                              action
 *   none           not consulted                         clean up
 *   no `position`  not consulted                         lift the fence, and clean up
 *   `position`     `closed` after its permit is revoked  lift the fence, and clean up
 *   `position`     `open`, `ended` or `another server`   fail with PRIMARY_MOVED
 *
 * Cleanup releases the validation snapshot on each cluster, and the sender's audit slot.
 */

/**
 * Reverts the fence of an unfinished cutover.
 *
 * If the fence has no recorded LSN, the receiver has no permit to accept writes and is not consulted, since
 * it may be the cluster that failed. Otherwise, the permit is revoked first. A concurrent cutover then fails,
 * so the two clusters never accept writes at the same time.
 * @returns the ID of the sender's primary
 * @throws PRIMARY_MOVED if the receiver is accepting writes
 * @throws SYSTEM_UNREACHABLE if the sender is unreachable, or the receiver is and may have a permit
 */
export async function unfence(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  ctx: EffectContext,
): Promise<string> {
  const sender = await locatePrimary(sessions, pair[senderOf(direction)]);
  const { fence } = await sender.withClient((client) => readSideState(client, senderOf(direction)));
  const snapshotName = `fence-${direction}`;
  const release = async (): Promise<void> => {
    await sender.withClient(endReadOnlySessions);
    await concurrently(await remainingDatabases(sessions, sender), async (database) => {
      await releaseSnapshot(database, snapshotName);
      await database.withClient((client) => dropSlot(client, auditSlot, ctx));
    });
  };
  const releaseReceiver = async (server: Server) =>
    concurrently(await remainingDatabases(sessions, server), (database) =>
      releaseSnapshot(database, snapshotName),
    );
  const isIncomplete = fence !== undefined && fence.position === undefined;
  // A watchdog on the server lifts an incomplete fence at its deadline, so the record may be gone already.
  // The snapshots and the audit slot must still be released.
  if (
    !fence ||
    (isIncomplete && (await sender.withClient((client) => liftIncompleteFence(client, direction))))
  ) {
    await release();
    const peer = await primaryOrError(sessions, pair[receiverOf(direction)]);
    // If the receiver is unreachable, the next fence or the final cleanup releases its snapshot.
    if (!(peer instanceof RollgateError)) await releaseReceiver(peer);
    return sender.node;
  }
  const receiver = await locatePrimary(sessions, pair[receiverOf(direction)]);
  const state = await receiver.withClient(async (client) => {
    const fenceState = await compareWithReceiver(client, fence);
    if (fenceState !== 'the same') return fenceState;
    await dropFacts(client, [permitFact(receiverOf(direction))]);
    return (await readSideState(client, receiverOf(direction))).open ? 'open' : 'closed';
  });
  if (state === 'another server') {
    throw new RollgateError(
      'PRIMARY_MOVED',
      `cannot unfence ${sender.node}: it was fenced for a cutover to a different cluster, not the one that contains ${receiver.node}`,
      'Nothing was changed. Run the command again with the cluster file of the actual cutover target.',
    );
  }
  if (state !== 'closed') {
    throw new RollgateError(
      'PRIMARY_MOVED',
      `cannot unfence ${sender.node}: ${receiver.node} is already accepting writes`,
      'Nothing was changed. Switching writes back to the fenced cluster requires a cutover in the opposite direction.',
    );
  }
  if (fence.databases) await revertAdditional(sessions, { sender, receiver }, direction);
  if (fence.hasSlots) await revertHandover(sessions, { sender, receiver }, direction, ctx);
  await sender.withClient((client) =>
    // The cutover may have muted the publication. Unmute it in the commit that readmits clients.
    unmuteSender(client, direction, (current) => liftFence(client, senderOf(direction), current)),
  );
  await release();
  await releaseReceiver(receiver);
  return sender.node;
}

/** Returns false if no fence without a recorded LSN exists, so the receiver must be consulted. */
function liftIncompleteFence(client: ClientBase, direction: Direction): Promise<boolean> {
  return transaction(client, async () => {
    // A concurrent `fence` must update this row before it issues the permit, and fails if the row is gone.
    const fence = await scalar<FenceFact>(
      client,
      `DELETE FROM ${factTable} WHERE name = $1 AND value -> 'position' IS NULL RETURNING value`,
      [fenceFact(senderOf(direction))],
    );
    if (!fence) return false;
    await setLogIn(client, fence.logins, 'LOGIN');
    await unfenceDatabase(client);
    return true;
  });
}

/** Runs in the caller's transaction. */
export async function liftFence(client: ClientBase, side: Side, { logins }: FenceFact): Promise<void> {
  // The cutover suspends FORCE ROW LEVEL SECURITY, which would stop incoming replication.
  await restoreForcedRls(client);
  await setLogIn(client, logins, 'LOGIN');
  await unfenceDatabase(client);
  await dropFacts(client, [fenceFact(side)]);
}
