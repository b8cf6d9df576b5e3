import type { ClientBase } from 'pg';
import {
  type Direction,
  type EffectContext,
  type Pair,
  receiverOf,
  RollgateError,
  senderOf,
  type Side,
} from '../../../../core/index.js';
import { lookSlot } from '../../server/objects.js';
import { primaryIfThere, primaryOf } from '../../server/primary.js';
import { scalar, transaction } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { dropFacts, factTable } from '../bookkeeping.js';
import { releaseHeld } from '../held-snapshot.js';
import { forceAgain } from '../row-security.js';
import { dropSlot } from '../stream/publication.js';
import { setLogIn } from './clients.js';
import { endReadOnlySessions, unfenceDatabase } from './database-fence.js';
import { unmuteSender } from './mute-sender.js';
import { fenceFact, type FenceFact, fenceStateOf, permitFact, readSideState } from './side-state.js';

/**
 * Open the sending side again exactly as it was. As long as its fence has no position, the other side has nothing that
 * it could be opened by, and is not asked: it may be what has failed. Later it loses that first, so that an attempt to
 * open it which is still under way finds nothing: never are both open.
 *
 * @returns the primary of the sending side
 * @throws PRIMARY_MOVED when the other side takes the writes; SYSTEM_UNREACHABLE, also when the other side cannot
 *   be asked and has been given its permit
 */
export async function unfence(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  ctx: EffectContext,
): Promise<string> {
  const sender = await primaryOf(sessions, pair[senderOf(direction)]);
  const { fence } = await sender.on((client) => readSideState(client, senderOf(direction)));
  const name = `fence-${direction}`;
  const release = async (): Promise<void> => {
    await sender.on(endReadOnlySessions);
    await releaseHeld(sender, name);
    await sender.on((client) => dropSlot(client, lookSlot, ctx));
  };
  const unpermitted = fence !== undefined && fence.position === undefined;
  // Without a fence the server may have opened by itself: what was held for it is let go all the same.
  if (!fence || (unpermitted && (await sender.on((client) => openUnpermitted(client, direction))))) {
    await release();
    const across = await primaryIfThere(sessions, pair[receiverOf(direction)]);
    // What a silent one holds is let go by the next fence, or the end of the migration.
    if (!(across instanceof RollgateError)) await releaseHeld(across, name);
    return sender.node;
  }
  const receiver = await primaryOf(sessions, pair[receiverOf(direction)]);
  const across = await receiver.on(async (client) => {
    const fenceState = await fenceStateOf(client, fence);
    if (fenceState !== 'the same') return fenceState;
    await dropFacts(client, [permitFact(receiverOf(direction))]);
    return (await readSideState(client, receiverOf(direction))).open ? 'open' : 'closed';
  });
  if (across === 'another server') {
    throw new RollgateError(
      'PRIMARY_MOVED',
      `cannot unfence ${sender.node}: it was fenced for a cutover to a different cluster, not the one that contains ${receiver.node}`,
      'Nothing was changed. Run the command again with the cluster file of the actual cutover target.',
    );
  }
  if (across !== 'closed') {
    throw new RollgateError(
      'PRIMARY_MOVED',
      `cannot unfence ${sender.node}: ${receiver.node} is already accepting writes`,
      'Nothing was changed. Switching writes back to the fenced cluster requires a cutover in the opposite direction.',
    );
  }
  await sender.on((client) =>
    unmuteSender(client, direction, (now) => liftFence(client, senderOf(direction), now)),
  );
  await release();
  await releaseHeld(receiver, name);
  return sender.node;
}

/** @returns false when a position is there by now: the other side must be asked */
function openUnpermitted(client: ClientBase, direction: Direction): Promise<boolean> {
  return transaction(client, async () => {
    // Who gives the permit writes the position into this row first, and finds it gone.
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

/** Restores the client access that a fence has removed. Runs in the caller's transaction. */
export async function liftFence(client: ClientBase, side: Side, { logins }: FenceFact): Promise<void> {
  await forceAgain(client);
  await setLogIn(client, logins, 'LOGIN');
  await unfenceDatabase(client);
  await dropFacts(client, [fenceFact(side)]);
}
