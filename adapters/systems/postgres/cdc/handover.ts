import { type ClientBase, DatabaseError } from 'pg';
import {
  type Direction,
  type EffectContext,
  listed,
  type Pair,
  receiverOf,
  RollgateError,
  senderOf,
} from '../../../../core/index.js';
import type { Sessions } from '../server/sessions.js';
import { streamPrimaries } from '../major/servers.js';
import { databaseOf, serverIn } from '../major/databases/scope.js';
import { remainingDatabases } from '../major/databases/record.js';
import { concurrently } from '../major/databases/each.js';
import { substituteAllTables } from './all-tables.js';
import type { MovedSlot } from '../../../../core/slots.js';
import { dropFacts, readFact, writeFact } from '../major/bookkeeping.js';
import { canWrite, sessionKey, sparedFact } from '../major/cutover/clients.js';
import { lockInactive, permitFact, readSideState } from '../major/cutover/side-state.js';
import { dropSlot } from '../major/stream/publication.js';
import { locatePrimary, type Server } from '../server/primary.js';
import { majorVersion, queryValues, transaction } from '../server/query.js';
import {
  awaitLastChange,
  idleFact,
  type Limits,
  type Primaries,
  requireReadyConsumers,
} from './await-consumers.js';
import { archiveKeptSlots, slotsFact, slowStatements } from './inactive.js';
import { keptName, readKeptSlots, renameSlot, restoreKeptSlot } from './kept-slots.js';
import { copyPublications } from './publications.js';
import {
  createSlotSql,
  flushedLsn,
  isUserSlot,
  namesOf,
  readUserSlots,
  type SlotDefinition,
  type UserSlot,
  usesPublications,
} from './slots.js';
import { debeziumAfterCutover } from '../server/debezium-steps.js';
import { isDebezium } from './debezium.js';

/* Moves the slots of users in a blue/green cutover or failback. See README.md. */

const onBoth = <T>(
  { sender, receiver }: Primaries,
  body: (onSender: ClientBase, onReceiver: ClientBase) => Promise<T>,
): Promise<T> =>
  sender.withClient(
    (first) => receiver.withClient((second) => body(first, second), slowStatements),
    slowStatements,
  );

async function inEachDatabase(
  sessions: Sessions,
  main: Primaries,
  body: (database: Primaries) => Promise<void>,
): Promise<void> {
  await concurrently(await remainingDatabases(sessions, main.sender), (sender, index) =>
    body(
      index === 0
        ? main
        : { sender, receiver: serverIn(sessions, main.receiver, databaseOf(sender.cluster)) },
    ),
  );
}

/**
 * Runs once DDL is blocked. `substituteAllTables` must also run before rollgate writes its first row, but the
 * tables are final only now.
 */
export async function prepareConsumers(source: Server, ctx: EffectContext): Promise<void> {
  await substituteAllTables(source, ctx);
  await source.withClient(async (client) => {
    const idle = (await readUserSlots(client)).filter(
      (slot) => slot.consumer === null && usesPublications(slot),
    );
    if (idle.length > 0) await writeFact(client, idleFact, namesOf(idle));
  });
}

/**
 * Returns the roles that keep `LOGIN` behind the fence, so that `pgoutput` consumers can reconnect and finish. The
 * role of a disconnected consumer is unknown.
 */
export const consumerRoles = (client: ClientBase): Promise<string[]> =>
  queryValues(
    client,
    `SELECT DISTINCT r.rolname::text FROM pg_replication_slots s LEFT JOIN pg_stat_activity a ON a.pid = s.active_pid
       JOIN pg_roles r ON coalesce(r.oid = a.usesysid, r.rolreplication AND NOT r.rolsuper)
      WHERE ${isUserSlot} AND s.plugin = 'pgoutput' AND r.rolname <> current_user`,
  );

export const handOverPublications = (primaries: Primaries, direction: Direction): Promise<void> =>
  onBoth(primaries, async (onSender, onReceiver) => {
    if ((await readSideState(onSender, senderOf(direction))).open)
      await copyPublications(onSender, onReceiver, () => lockInactive(onReceiver, receiverOf(direction)));
  });

/**
 * Waits for the consumers, and does all work that needs no write pause. A resumed fence skips this step.
 * @throws GATE_HELD if a consumer is down or lagging
 */
export async function prepareHandover(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  limits: Limits,
  ctx: EffectContext,
): Promise<void> {
  const [sender, receiver] = await streamPrimaries(sessions, pair, direction, locatePrimary);
  const isNeeded = await sender.withClient(
    async (client) =>
      (await readUserSlots(client, 'server')).length > 0 &&
      (await readSideState(client, senderOf(direction))).open,
  );
  if (!isNeeded) return;
  const spared: string[] = [];
  await inEachDatabase(sessions, { sender, receiver }, async (database) => {
    await prepareDatabase(database, direction, limits, ctx);
    spared.push(...(await database.sender.withClient(readOnlyConsumerSessions)));
  });
  await sender.withClient((client) => writeFact(client, sparedFact, spared));
}

/** Debezium reads the catalogs in a second session. If that session is terminated, it restarts and repeats events. */
const readOnlyConsumerSessions = (client: ClientBase): Promise<string[]> =>
  queryValues(
    client,
    `SELECT ${sessionKey} FROM pg_replication_slots s JOIN pg_stat_replication w ON w.pid = s.active_pid
       JOIN pg_roles r ON r.oid = w.usesysid JOIN pg_stat_activity a ON a.usesysid = r.oid AND a.datid = s.datoid
      WHERE ${isUserSlot} AND s.plugin = 'pgoutput' AND s.database = current_database() AND a.backend_type = 'client backend'
        AND NOT r.rolsuper AND NOT ${canWrite}`,
  );

async function prepareDatabase(
  primaries: Primaries,
  direction: Direction,
  limits: Limits,
  ctx: EffectContext,
): Promise<void> {
  const { sender, receiver } = primaries;
  const slots = await sender.withClient(readUserSlots);
  if (slots.length === 0) return;
  // The permit of an abandoned attempt would make `lockInactive` fail.
  await receiver.withClient((client) => dropFacts(client, [permitFact(receiverOf(direction))]));
  await handOverPublications(primaries, direction);
  await onBoth(primaries, async (onSender, onReceiver) => {
    await writeFact(onSender, slotsFact, slots);
    await requireReadyConsumers(primaries, onSender, direction, limits, ctx);
    await archiveKeptSlots(onReceiver, receiverOf(direction), ctx);
    // Creating every slot tests its plugin and the slot limit. Only those with muted publications may remain.
    await createSlots(onReceiver, slots);
    await dropUnmutedSlots(onReceiver, slots, direction, ctx);
  });
}

async function createSlots(client: ClientBase, slots: readonly UserSlot[]): Promise<void> {
  const major = await majorVersion(client);
  for (const slot of slots) await client.query(createSlotSql(slot, major));
  const created = await readUserSlots(client);
  const taken = slots.filter(
    ({ name, plugin }) => !created.some((s) => s.name === name && s.plugin === plugin),
  );
  if (taken.length > 0)
    throw new RollgateError(
      'GATE_HELD',
      `the inactive cluster has replication slots with the same names that are invalidated or have another plugin or database: ${listed(namesOf(taken))}`,
      'Free these slot names on the inactive cluster, then retry. pg_copy_logical_replication_slot() preserves a slot under another name.',
    );
}

/** These slots contain no write of a client. */
const dropUnmutedSlots = (
  onReceiver: ClientBase,
  slots: readonly UserSlot[],
  direction: Direction,
  ctx: EffectContext,
): Promise<void> =>
  transaction(onReceiver, async () => {
    await lockInactive(onReceiver, receiverOf(direction));
    for (const slot of await readUserSlots(onReceiver))
      if (!usesPublications(slot) && namesOf(slots).includes(slot.name))
        await dropSlot(onReceiver, slot.name, ctx);
  });

/**
 * Creates one database's slots on the receiver, and renames the sender's slots that ignore publications. Both clusters must be fenced,
 * with the last change applied. Idempotent.
 * @param oldLsn the sender's final LSN
 * @throws FENCE_VOID if a consumer does not confirm the last change in time
 */
export const handOverSlots = (
  { sender, receiver }: Primaries,
  oldLsn: string,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<MovedSlot[]> =>
  sender
    .withClient(async (onSender) => {
      const slots = await readUserSlots(onSender);
      const names = new Set([...namesOf(slots), ...(await readKeptSlots(onSender))]);
      if (names.size === 0) return [];
      const newLsn = await receiver.withClient(async (client) => {
        await client.query(`SET statement_timeout = ${timeoutMs}`);
        await createSlots(client, slots);
        await client.query('RESET statement_timeout');
        return flushedLsn(client);
      });
      const late = await awaitLastChange(onSender, oldLsn, timeoutMs, ctx);
      if (late.length > 0)
        throw handoverError(
          `the consumers of ${listed(late)} on ${sender.node} did not confirm LSN ${oldLsn} within ${timeoutMs} ms`,
        );
      for (const slot of slots)
        if (!usesPublications(slot)) await renameSlot(onSender, slot.name, keptName(slot.name), ctx);
      // The fence may have disconnected the consumer.
      const beforeFence = (await readFact<UserSlot[]>(onSender, slotsFact)) ?? [];
      const debeziumSlots = namesOf(beforeFence.filter(isDebezium));
      return [...names].map((name) => ({
        name,
        oldLsn,
        newLsn,
        ...(debeziumSlots.includes(name) && { instructions: debeziumAfterCutover(receiver) }),
      }));
    })
    .catch((error: unknown) => {
      // A retryable error would keep writes paused.
      throw error instanceof DatabaseError
        ? handoverError(
            `could not move a replication slot from ${sender.node} to ${receiver.node}: ${error.message}`,
          )
        : error;
    });

const handoverError = (reason: string): RollgateError =>
  new RollgateError(
    'FENCE_VOID',
    `could not switch writes to the other cluster: ${reason}`,
    'Check the consumers and pg_replication_slots on both clusters, then retry.',
  );

/** Undoes {@link handOverSlots}. The sender must still be fenced, and the receiver's permit must be revoked. */
export const revertHandover = (
  sessions: Sessions,
  main: Primaries,
  direction: Direction,
  ctx: EffectContext,
): Promise<void> => inEachDatabase(sessions, main, (database) => revertDatabase(database, direction, ctx));

const revertDatabase = (primaries: Primaries, direction: Direction, ctx: EffectContext): Promise<void> =>
  onBoth(primaries, async (onSender, onReceiver) => {
    const definitions = (await readFact<SlotDefinition[]>(onSender, slotsFact)) ?? [];
    for (const name of await readKeptSlots(onSender)) await restoreKeptSlot(onSender, name, definitions, ctx);
    const slots = await readUserSlots(onSender);
    if (slots.length > 0) await dropUnmutedSlots(onReceiver, slots, direction, ctx);
  });
