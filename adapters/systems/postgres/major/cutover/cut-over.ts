import { isDeepStrictEqual } from 'node:util';
import type { ClientBase } from 'pg';
import { counted } from '../../../../../core/format.js';
import { handOverSlots } from '../../cdc/handover.js';
import {
  type Direction,
  type EffectContext,
  known,
  listed,
  type Observed,
  type CutoverResult,
  opposite,
  type Pair,
  type PassedValidation,
  receiverOf,
  RollgateError,
  senderOf,
  type Side,
  type SideFence,
  unknown,
} from '../../../../../core/index.js';
import { primaryOrError, locatePrimary, type Server } from '../../server/primary.js';
import { yieldsRows, transaction } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { dropFacts, factTable, hasBookkeeping, markerTable, readFact, writeFact } from '../bookkeeping.js';
import { countUnlistedLargeObjects } from '../unreplicated/large-objects.js';
import { restoreForcedRls, suspendForcedRls } from '../row-security.js';
import { onBothSides, streamPrimaries } from '../servers.js';
import { preloadPublication, unmute } from '../stream/muting.js';
import type { ClientRoles } from './clients.js';
import {
  readClientRoles,
  rolesToEnable,
  loginRoles,
  sessionsWithoutLogin,
  setLogIn,
  standbyRoles,
} from './clients.js';
import {
  endReadOnlySessions,
  fenceRepairSql,
  isFenced,
  recordedFenceMethod,
  unfenceDatabase,
} from './database-fence.js';
import { hasMarker } from './markers.js';
import { muteSender } from './mute-sender.js';
import { readSequences, type SequenceValue, writeSequences } from './sequences.js';
import type { FenceFact, FenceIdentity, OpenedFact, SideState } from './side-state.js';
import { commitDurably, fenceFact, loginsFact, openedFact, permitFact, readSideState } from './side-state.js';
import { waitForStandbyFlush } from './standbys.js';
import { openWriters, countStrayWrites, afterOwnTransactions } from './stray-writes.js';
import { concurrently } from '../databases/each.js';
import { everyDatabase, isAdditional, databaseOf, pairsFor, partOf, serverIn } from '../databases/scope.js';
import { saveInactiveState } from './additional-databases.js';

/*
 * The second half of a cutover or failback, which activates the receiver.
 *
 * The workflow's `SideFence` may be stale, so it is compared with the facts on each cluster:
 *
 *   sender's `FenceFact`  receiver's fact        outcome
 *   this fence            permit for this fence  activate: exchange the permit for an `OpenedFact`
 *   this fence            no such permit         FENCE_VOID: the fence is being reverted or retried
 *   none or another       (not open)             FENCE_VOID
 *   (ignored)             opened by this fence   return the result of the earlier call
 *   (ignored)             opened by another      FENCE_VOID
 */

interface CutOverOptions {
  /**
   * Lets tests interrupt the cutover after each step: fence verified (`closed`), publication muted, second
   * check passed (`verified`), additional databases activated (`provisional`) and receiver activated (`opened`).
   */
  readonly onStep?: (step: 'closed' | 'muted' | 'verified' | 'provisional' | 'opened') => Promise<void>;
  /** The timeout of each check for writes that bypassed the fence. Writes are blocked during the check. */
  readonly decodeMs?: number;
  /** How long to wait for the sender's standbys, which Patroni could promote, to receive its WAL. */
  readonly standbysMs?: number;
}

/**
 * Enables writes on the receiver. A repeated call returns the recorded result.
 *
 * 1. Verify that the sender is still fenced and has no stray writes, and read its roles and any sequences
 *    that the fence has not copied.
 * 2. Mute the sender's publication, so that it does not send replicated rows back. Wait until Patroni's
 *    standbys have that change, and check for stray writes again. Then move any logical slots of users.
 * 3. Activate any additional databases provisionally, and then the receiver in one transaction; see {@link enableWrites}.
 * 4. Confirm the activation, and terminate the sessions that the receiver's own fence had made read-only.
 *
 * @throws FENCE_VOID if the fence was changed or bypassed
 * @throws SYSTEM_REFUSED
 * @throws SYSTEM_UNREACHABLE, in which case the receiver may or may not be accepting writes
 */
export async function cutOver(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  expected: SideFence,
  validation: PassedValidation,
  ctx: EffectContext,
  { onStep = () => Promise.resolve(), decodeMs, standbysMs }: CutOverOptions = {},
): Promise<CutoverResult> {
  const identity: FenceIdentity = { position: expected.position.text, from: expected.from };
  const [mainPair] = pairsFor(pair, expected.databases ?? []);
  const [sender, receiver] = await streamPrimaries(sessions, mainPair, direction, locatePrimary);
  const side = receiverOf(direction);
  const receiverCheck = receiver.withClient(async (client) => {
    // The sender's checks take longer, and the pool normally reuses this session for the activation.
    await preloadPublication(client, opposite(direction));
    return readSideState(client, side);
  });
  const senderCheck = concurrently(everyDatabase(sessions, sender), (database, index) =>
    database.withClient(async (client) => {
      const part = index === 0 ? expected : { ...expected, position: partOf(expected.cut, index).position };
      const verified = await requireFenced(client, database, direction, part, decodeMs);
      return {
        ...verified,
        expected: part,
        sender: database,
        receiver: index === 0 ? receiver : serverIn(sessions, receiver, databaseOf(database.cluster)),
        sequences: verified.fence.sequences === undefined ? await readSequences(client) : [],
        clients: index === 0 ? await readClientRoles(client, verified.fence) : undefined,
      };
    }),
  );
  await Promise.allSettled([receiverCheck, senderCheck]);
  const { node } = receiver;
  // Evaluate the receiver's result first. If an earlier call has activated it, its replicated rows look like
  // stray writes on the sender, so a failure of `senderCheck` must be ignored.
  const receiverState = await receiverCheck;
  if (receiverState.open) {
    await receiver.withClient(endReadOnlySessions);
    return recordedResult(receiverState, identity, node);
  }
  const databases = await senderCheck;
  const [main, ...additional] = databases;
  await onStep('closed');
  const [mutedFence] = await concurrently(databases, ({ sender: { withClient }, fence, checkedXid }) =>
    withClient((client) => prepareToReceive(client, sender.node, direction, fence, checkedXid)),
  );
  if (mutedFence) {
    await onStep('muted');
    const timeoutMs = standbysMs ?? Math.max(5000, mutedFence.checkMs ?? 0);
    const lagReason = await sender.withClient((client) =>
      waitForStandbyFlush(client, sender, direction, timeoutMs, ctx),
    );
    if (lagReason !== undefined) throw fenceVoidError(lagReason);
    await concurrently(databases, (database) => {
      // Muting took one transaction in each database.
      const fence = { ...database.fence, last: afterOwnTransactions(database.checkedXid, databases.length) };
      return database.sender.withClient((client) =>
        requireNoStrays(client, sender.node, direction, fence, database.expected, decodeMs),
      );
    });
  }
  const slots =
    main.fence.hasSlots &&
    (
      await concurrently(databases, (database) =>
        handOverSlots(
          database,
          database.expected.position.text,
          Math.max(1000, main.fence.checkMs ?? 0),
          ctx,
        ),
      )
    ).flat();
  await onStep('verified');
  const opened: Omit<OpenedFact, 'at'> = {
    direction,
    sequences: databases.reduce(
      (sum, { fence, sequences }) => sum + (fence.sequences ?? sequences.length),
      0,
    ),
    fence: identity,
    validation: validation.id,
    ...(slots && { slots }),
  };
  await concurrently(additional, (database) =>
    database.receiver.withClient(async (client) => {
      const fence = { ...identity, position: database.expected.position.text };
      const state = await readSideState(client, side);
      // An interrupted call may have activated the database, which must have been for the same fence.
      if (state.open) recordedResult(state, fence, node);
      else await enableWrites(client, node, direction, { ...opened, fence }, database);
    }),
  );
  if (additional.length > 0) await onStep('provisional');
  await receiver.withClient((client) =>
    enableWrites(client, node, direction, { ...opened, evidence: expected }, main),
  );
  const at = new Date();
  await onStep('opened');
  await Promise.all([requireOpen(receiver, direction), receiver.withClient(endReadOnlySessions)]);
  return toResult({ ...opened, at: at.toISOString() }, node);
}

export async function confirmCutover(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
): Promise<{ fence: SideFence; result: CutoverResult } | undefined> {
  const side = receiverOf(direction);
  const { node, withClient } = await locatePrimary(sessions, pair[side]);
  const { open, opened } = await withClient((client) => readSideState(client, side));
  if (!open || !opened?.evidence) return undefined;
  await withClient(endReadOnlySessions);
  return { fence: opened.evidence, result: toResult(opened, node) };
}

/** Verifies that the sender's record matches the workflow's fence, and that both layers are intact. */
async function requireFenced(
  client: ClientBase,
  { node, cluster }: Server,
  direction: Direction,
  expected: SideFence,
  decodeMs: number | undefined,
): Promise<{ fence: FenceFact; checkedXid: string | null }> {
  const { fence } = await readSideState(client, senderOf(direction));
  if (fence?.position?.text !== expected.position.text || fence.from !== expected.from) {
    throw fenceVoidError(
      `expected ${node} to be fenced at LSN ${expected.position.text} since ${expected.from}, but it ${fence ? `has a different fence (LSN ${fence.position?.text ?? 'not yet recorded'}, since ${fence.from})` : 'is not fenced'}`,
    );
  }
  if (!isDeepStrictEqual(fence.databases, expected.databases))
    throw fenceVoidError(`the fence on ${node} covers other databases than expected`);
  if (!isAdditional(cluster)) await requireNoClients(client, node, fence);
  // Decoding does not show large objects. The next attempt copies any that are found here.
  const largeObjects = await countUnlistedLargeObjects(client);
  if (largeObjects > 0)
    throw fenceVoidError(`${counted(largeObjects, 'new large object')} bypassed the fence on ${node}`);
  // After recording `last`, the fence committed one transaction in each additional database. Muting replaces `last`.
  const last = afterOwnTransactions(
    fence.last,
    fence.muted === undefined ? (fence.databases?.length ?? 0) : 0,
  );
  // Check before muting. Writes found at this point were still replicated, so none is lost.
  const checkedXid = await requireNoStrays(client, node, direction, { ...fence, last }, expected, decodeMs);
  if ((await fenceRepairSql(client)) !== undefined)
    throw fenceVoidError(`the database fence on ${node} was lifted`);
  return { fence, checkedXid };
}

async function requireNoClients(client: ClientBase, node: string, fence: FenceFact): Promise<void> {
  const logins = await loginRoles(client, fence.stay);
  if (logins.length > 0)
    throw fenceVoidError(`roles can still log in on the fenced node ${node} (${logins.join(', ')})`);
  const connected = await sessionsWithoutLogin(client);
  if (connected.length > 0)
    throw fenceVoidError(`clients are still connected to the fenced node ${node}: ${connected.join(', ')}`);
}

/**
 * Verifies that no write has bypassed the fence.
 * @returns the transaction ID up to which this holds, which can spare the next check from decoding the WAL,
 * or `null` if it is unknown
 */
async function requireNoStrays(
  client: ClientBase,
  node: string,
  direction: Direction,
  fence: FenceFact,
  { position }: SideFence,
  decodeMs = Math.max(1000, fence.checkMs ?? 0),
): Promise<string | null> {
  // Check open transactions before the WAL, so that one that commits in between is found by the second check.
  const writers = await openWriters(client);
  if (writers.length > 0)
    throw fenceVoidError(`the fenced node ${node} has open write transactions: ${writers.join(', ')}`);
  const strays = await countStrayWrites(client, direction, fence, { afterLsn: position.text, decodeMs });
  // Cancel the cutover instead of throwing a retryable error, which would keep writes blocked for minutes.
  if (strays.kind === 'no-slot') {
    throw fenceVoidError(
      `could not check ${node} for writes that bypassed the fence, because the replication slot for this check was dropped or lost in a failover`,
    );
  }
  if (strays.kind === 'too-slow') {
    throw fenceVoidError(
      `could not check ${node} within ${decodeMs} ms for writes that bypassed the fence, probably because a long-running transaction left too much WAL to decode`,
    );
  }
  if (strays.changes === 0) return strays.last;
  throw fenceVoidError(
    `${counted(strays.changes, 'change')} bypassed the fence on ${node} after LSN ${position.text} (changed tables: ${listed(strays.tables)})`,
  );
}

/**
 * Prepares the fenced sender to apply the other cluster's changes without sending them back.
 * @returns the updated fence, or `undefined` in a legacy upgrade, which does not mute publications
 */
const prepareToReceive = (
  client: ClientBase,
  node: string,
  direction: Direction,
  fence: FenceFact,
  checkedXid: string | null,
): Promise<FenceFact | undefined> =>
  transaction(client, async () => {
    let mutedFence: FenceFact | undefined;
    // Only a legacy upgrade has no `marker`.
    if (fence.marker !== undefined) {
      await commitDurably(client);
      mutedFence = await muteSender(client, direction, fence, checkedXid);
      if (!mutedFence) throw fenceVoidError(`the fence on ${node} was lifted or replaced during the cutover`);
    }
    // Rows are applied as the table owner, so forced row security would stop replication.
    await suspendForcedRls(client);
    return mutedFence;
  });

interface SenderState {
  readonly fence: FenceFact;
  readonly sequences: readonly SequenceValue[];
  /** Set only for the main database, whose activation admits the clients of all databases. */
  readonly clients: ClientRoles | undefined;
}

/**
 * Consumes the permit, advances the sequences, lifts the receiver's own fence and unmutes its publication,
 * all in one transaction. `unfence` deletes the same permit before it reopens the sender, so only one of the
 * two can succeed.
 */
async function enableWrites(
  client: ClientBase,
  node: string,
  direction: Direction,
  opened: Omit<OpenedFact, 'at'>,
  { sequences, clients, fence: { marker } }: SenderState,
): Promise<void> {
  const side = receiverOf(direction);
  await transaction(client, async () => {
    await commitDurably(client);
    const { rowCount } = await client.query(
      `DELETE FROM ${factTable} WHERE name = $1 AND value = $2::jsonb`,
      [permitFact(side), JSON.stringify(opened.fence)],
    );
    if (rowCount !== 1)
      throw fenceVoidError(
        `this attempt (fence at LSN ${opened.fence.position}) was canceled or superseded, and is no longer authorized to enable writes on ${node}`,
      );
    // Rows are applied with asynchronous commit. Any that a crash has lost would be replicated again, and an
    // active cluster would send them back.
    if (marker !== undefined && !(await hasMarker(client, markerTable(direction), marker)))
      throw fenceVoidError(
        `${node} is missing the last write replicated before the fence at LSN ${opened.fence.position}, possibly because the node crashed`,
      );
    if (sequences.length > 0) await writeSequences(client, sequences);
    await restoreForcedRls(client);
    await (clients ? admitClients(client, node, side, clients) : saveInactiveState(client, side));
    await writeFact(client, openedFact(side), { ...opened, at: new Date().toISOString() });
    await unmute(client, opposite(direction));
  });
}

async function admitClients(
  client: ClientBase,
  node: string,
  side: Side,
  clients: ClientRoles,
): Promise<void> {
  const { fence: receiverFence } = await readSideState(client, side);
  // A target that has never been active has no fence record. Its list was saved when the roles were copied.
  const logins = receiverFence?.logins ?? (await readFact<readonly string[]>(client, loginsFact));
  if (logins === undefined) {
    throw new RollgateError(
      'SYSTEM_REFUSED',
      `cannot enable writes on ${node}: the saved list of roles that may log in is missing from ${factTable}`,
      'Clients were not switched to the other cluster. Roll back and start the upgrade again, so that the roles and schema are copied.',
    );
  }
  await setLogIn(client, await rolesToEnable(client, logins, clients), 'LOGIN');
  await unfenceDatabase(client);
  await dropFacts(client, [fenceFact(side)]);
}

function recordedResult({ opened }: SideState, identity: FenceIdentity, node: string): CutoverResult {
  if (opened?.fence.position === identity.position && opened.fence.from === identity.from)
    return toResult(opened, node);
  throw fenceVoidError(
    `${node} is already accepting writes, ${opened ? `after a different cutover at LSN ${opened.fence.position}` : 'although no cutover is recorded'}`,
  );
}

const toResult = ({ direction, sequences, at, fence, slots }: OpenedFact, node: string): CutoverResult => ({
  direction,
  node,
  sequences,
  at,
  writeGapMs: Math.max(0, Date.parse(at) - Date.parse(fence.from)),
  ...(slots && { slots }),
});

async function requireOpen({ node, withClient }: Server, direction: Direction): Promise<void> {
  const { open: isOpen } = await withClient((client) => readSideState(client, receiverOf(direction)));
  if (isOpen) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${node} was fenced again immediately after writes were enabled on it`,
    'Another worker or operator may be changing these clusters. Check the upgrade with rollgate status.',
  );
}

const fenceVoidError = (reason: string): RollgateError =>
  new RollgateError(
    'FENCE_VOID',
    `could not switch writes to the other cluster: ${reason}`,
    'This attempt did not switch clients to the other cluster, and rollgate will lift the fence that blocks their writes. Fix the cause and stop any client that bypassed the fence, then retry.',
  );

/**
 * Reports whether each cluster accepts clients, based on the recorded state and the actual roles. A cluster
 * without the bookkeeping schema accepts clients if its database is not fenced and a client role can log in.
 */
export function observeOpenSides(sessions: Sessions, pair: Pair): Promise<Record<Side, Observed<boolean>>> {
  return onBothSides((side) => observeOpen(sessions, pair, side));
}

async function observeOpen(sessions: Sessions, pair: Pair, side: Side): Promise<Observed<boolean>> {
  const primary = await primaryOrError(sessions, pair[side]);
  if (primary instanceof RollgateError) return unknown(primary.message);
  return primary.withClient(async (client) => {
    const logins = await loginRoles(client, await standbyRoles(client, primary.cluster));
    if (!(await hasBookkeeping(client)))
      return known(logins.length > 0 && !(await yieldsRows(client, `SELECT WHERE ${isFenced}`)));
    const { fence, open } = await readSideState(client, side);
    if (open) return known(true);
    // The database fence also stops a role to which configuration management has granted LOGIN again.
    if ((await recordedFenceMethod(client)) !== undefined && (await fenceRepairSql(client)) === undefined)
      return known(false);
    // Without an intact database fence, only NOLOGIN keeps clients out. A former sender must have disabled
    // all but the standby roles, and a new target only the copied application roles.
    const saved = fence?.logins ?? (await readFact<readonly string[]>(client, loginsFact)) ?? [];
    const leaking = fence
      ? logins.filter((role) => !fence.stay.includes(role))
      : logins.filter((role) => saved.includes(role));
    return leaking.length === 0
      ? known(false)
      : unknown(`${primary.node} is fenced, but these roles can still log in: ${leaking.join(', ')}`);
  });
}
