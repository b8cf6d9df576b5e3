import type { ClientBase } from 'pg';
import { type EffectContext, listed, messageOf, RollgateError, type Side } from '../../../../core/index.js';
import type { Sessions } from '../server/sessions.js';
import { serverIn } from '../major/databases/scope.js';
import type { FollowUp } from '../../../../core/ports/consumers.js';
import { hasBookkeeping, readFact } from '../major/bookkeeping.js';
import { readSideState } from '../major/cutover/side-state.js';
import { otherSide } from '../major/servers.js';
import { dropSlot } from '../major/stream/publication.js';
import { bypassDdlGuard } from '../server/objects.js';
import type { Server } from '../server/primary.js';
import { majorVersion, transaction, yieldsRows } from '../server/query.js';
import { awaitDrained, bytesBetween, confirmTimeoutMs, isDrained, skipTo } from './drain.js';
import { archiveKeptSlot, readKeptSlots } from './kept-slots.js';
import { unmuteUserPublications } from './publications.js';
import {
  createSlotSql,
  databasesOf,
  flushedLsn,
  readUserSlots,
  type SlotDefinition,
  usesPublications,
} from './slots.js';

/* Maintains the slots of one database on the inactive cluster of a blue/green upgrade, until the upgrade ends. */

/** The fact that lists the slots that a cluster had before it was last fenced. */
export const slotsFact = 'cdc/slots';

/** Decoding takes time, and creating a slot waits for open transactions. */
export const slowStatements = { statementTimeoutMs: 120_000 };

/** A connected consumer that confirms nothing is disconnected when its drained slot retains this much WAL. */
const maxIdleBytes = 256 * 2 ** 20;

/**
 * Keeps the slots of the inactive cluster `side` from retaining WAL after their consumers have finished.
 * @returns the drained `pgoutput` slots, or none if the cluster has never accepted writes
 */
export const releaseDrainedSlots = (
  inactive: Server,
  active: Server,
  side: Side,
  ctx: EffectContext,
): Promise<string[]> =>
  inactive.withClient(async (client) => {
    // Read the LSN first. If the cluster is inactive afterward, it published nothing between its fence and this LSN.
    const lsn = await flushedLsn(client);
    const [slots, kept] = [await readUserSlots(client), await readKeptSlots(client)];
    if (slots.length + kept.length === 0 || !(await hasBookkeeping(client))) return [];
    const { open, fence } = await readSideState(client, side);
    const peer = await active.withClient((other) => readSideState(other, otherSide(side)));
    const end = fence ? fence.muted : '0/0';
    if (open || !peer.open || end === undefined) return [];

    const drained: string[] = [];
    for (const slot of slots.filter(usesPublications)) {
      if (!(await isDrained(client, slot, end))) continue;
      drained.push(slot.name);
      // A consumer from before the cutover is disconnected, so that it can find the active cluster.
      const isDue =
        slot.consumer === null ||
        bytesBetween(slot.confirmed, end) > 0 ||
        bytesBetween(slot.confirmed, lsn) > maxIdleBytes ||
        (await wasConnectedBefore(client, slot.name, fence?.until ?? 0));
      if (isDue) await skipTo(client, slot.name, lsn, ctx);
    }
    for (const { name, confirmed } of await active.withClient(readUserSlots)) {
      const moved = peer.opened?.slots?.find((slot) => slot.name === name);
      // The consumer has confirmed changes that follow those in the kept slot.
      if (kept.includes(name) && moved && bytesBetween(moved.newLsn, confirmed) > 0)
        await archiveKeptSlot(client, name, moved.oldLsn, ctx);
    }
    return fence ? drained : [];
  }, slowStatements);

const wasConnectedBefore = (client: ClientBase, slot: string, epochSeconds: number): Promise<boolean> =>
  yieldsRows(
    client,
    `SELECT FROM pg_replication_slots s JOIN pg_stat_activity a ON a.pid = s.active_pid
      WHERE s.slot_name = $1 AND a.backend_start < to_timestamp($2)`,
    [slot, epochSeconds],
  );

export async function archiveKeptSlots(client: ClientBase, side: Side, ctx: EffectContext): Promise<void> {
  const { fence } = await readSideState(client, side);
  if (fence?.position === undefined) return;
  for (const name of await readKeptSlots(client))
    await archiveKeptSlot(client, name, fence.position.text, ctx);
}

/** Recreates the source's renamed slots after the target was lost. Replication must have stopped. */
export const restoreSourceSlots = (source: Server, ctx: EffectContext): Promise<void> =>
  source.withClient(async (client) => {
    if ((await readSideState(client, 'source')).open) return;
    await archiveKeptSlots(client, 'source', ctx).catch((error: unknown) =>
      // No cluster accepts writes, so this must not delay the recovery.
      ctx.warn?.(`could not release the rollgate_kept slots on ${source.node}: ${messageOf(error)}`),
    );
    for (const slot of (await readFact<SlotDefinition[]>(client, slotsFact)) ?? [])
      if (!usesPublications(slot)) await client.query(createSlotSql(slot, await majorVersion(client)));
  }, slowStatements);

export const releaseConsumerObjects = (server: Server, ctx: EffectContext): Promise<void> =>
  server.withClient(async (client) => {
    if (!(await hasBookkeeping(client))) return;
    await archiveKeptSlots(client, 'source', ctx);
    await transaction(client, () => client.query(`${bypassDdlGuard}; ${unmuteUserPublications}`));
  }, slowStatements);

/**
 * Drops the slots of a target that is about to be emptied. The plan has verified that it had none.
 * @throws SYSTEM_REFUSED if a consumer has not confirmed the writes that the target accepted
 */
export const dropTargetSlots = ({ node, withClient }: Server, ctx: EffectContext): Promise<void> =>
  withClient(async (client) => {
    if (!(await hasBookkeeping(client))) return;
    const { fence, open } = await readSideState(client, 'destination');
    if (open) return;
    const slots = await readUserSlots(client);
    const end = fence?.muted ?? '0/0';
    const timeoutMs = slots.some(({ consumer }) => consumer !== null) ? confirmTimeoutMs : 0;
    const pending = await awaitDrained(client, end, { timeoutMs }, ctx);
    if (pending.length > 0)
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `these replication slots on ${node} have unconfirmed changes from before the failback at LSN ${end}: ${listed(pending)}`,
        `The data on the target was not deleted. Let each consumer read its slot on ${node} to the end, then retry.`,
      );
    await archiveKeptSlots(client, 'destination', ctx);
    for (const { name } of slots) await dropSlot(client, name, ctx);
  }, slowStatements);

/**
 * Lets the connected consumers of the retired source finish, and disconnects them. Returns a task for each slot that
 * must still be read or is still in use.
 */
export async function finishSourceSlots(
  sessions: Sessions,
  source: Server,
  ctx: EffectContext,
): Promise<FollowUp[]> {
  const slots = await source.withClient((client) => readUserSlots(client, 'server'));
  return (
    await Promise.all(databasesOf(slots).map((name) => finishDatabase(serverIn(sessions, source, name), ctx)))
  ).flat();
}

const finishDatabase = ({ node, withClient }: Server, ctx: EffectContext): Promise<FollowUp[]> =>
  withClient(async (client) => {
    const lsn = await flushedLsn(client);
    await awaitDrained(
      client,
      lsn,
      { timeoutMs: confirmTimeoutMs, isExempt: (slot) => slot.consumer === null },
      ctx,
    );
    const pending = await awaitDrained(client, lsn, { timeoutMs: 0 }, ctx);
    const tasks = pending.map((name) => ({
      what: `Replication slot ${name} on ${node} has unconfirmed changes from before the cutover`,
      command: `let its consumer finish reading from ${node} before you move it to the target or shut down the source`,
    }));
    for (const { name } of await readUserSlots(client)) {
      if (pending.includes(name)) continue;
      await skipTo(client, name, lsn, ctx).catch((error: unknown) => {
        // The source is already retired, and the consumer has every change.
        if (!(error instanceof RollgateError && error.code === 'SYSTEM_REFUSED')) throw error;
        tasks.push({
          what: `Replication slot ${name} on ${node} is drained, but its WAL sender did not terminate`,
          command: 'stop its consumer, and move the consumer to the target',
        });
      });
    }
    return tasks;
  }, slowStatements);
