import type { ClientBase } from 'pg';
import { counted } from '../../../../core/format.js';
import {
  type Direction,
  type EffectContext,
  known,
  listed,
  type Observed,
  type Opening,
  opposite,
  type Pair,
  type PassedValidation,
  receiverOf,
  RollgateError,
  senderOf,
  type Side,
  type SideFence,
  unknown,
} from '../../../../core/index.js';
import { primaryIfThere, primaryOf, type Server } from '../../server/primary.js';
import { finds, scalar, transaction } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { dropFacts, factTable, hasBookkeeping, markerTable, readFact, writeFact } from '../bookkeeping.js';
import { largeObjectsRemedy } from '../obstacles/objects.js';
import { forceAgain, unforce } from '../row-security.js';
import { streamPrimaries } from '../servers.js';
import { unmute } from '../stream/muting.js';
import type { Clients } from './clients.js';
import { clientsOf, letIn, mayLogIn, sessionsWithoutLogin, setLogIn, standbyRoles } from './clients.js';
import {
  endReadOnlySessions,
  fenceRepair,
  isFenced,
  recordedFenceMethod,
  unfenceDatabase,
} from './database-fence.js';
import { muteSender } from './mute-sender.js';
import { readSequences, type SequenceValue, writeSequences } from './sequences.js';
import type { FenceFact, FenceIdentity, OpenedFact, SideState } from './side-state.js';
import {
  commitDurably,
  fenceFact,
  hasMarker,
  loginsFact,
  openedFact,
  permitFact,
  readSideState,
} from './side-state.js';
import { standbysBehind } from './standbys.js';
import { openWriters, strayWrites } from './stray-writes.js';

interface CutOverOptions {
  /** What has been done by then; for tests, which break off there. */
  readonly onStep?: (step: 'closed' | 'muted' | 'verified' | 'opened') => Promise<void>;
  /** How long it is looked for writes past the fence, ms: nobody can write meanwhile. */
  readonly lookMs?: number;
  /** How long standbys that may come to lead are waited for, ms. */
  readonly standbysMs?: number;
}

/**
 * Mute the closed side, then open the receiving one: sequences go on where the closed side has left them, and in the same
 * commit roles may log in and its publication gets its operations.
 * It takes away the permit that the fence has left there, so that it happens once, and not after an `unfence`.
 * Called again it finds the side open.
 *
 * @throws FENCE_VOID when the sender is not closed as the fence says, or somebody wrote past it; SYSTEM_REFUSED;
 *   SYSTEM_UNREACHABLE, after which it is not known whether the side is open
 */
export async function cutOver(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  held: SideFence,
  validation: PassedValidation,
  ctx: EffectContext,
  { onStep = () => Promise.resolve(), lookMs, standbysMs }: CutOverOptions = {},
): Promise<Opening> {
  const identity: FenceIdentity = { position: held.position.text, from: held.from };
  const [sender, receiver] = await streamPrimaries(sessions, pair, direction, primaryOf);
  const side = receiverOf(direction);
  const state = receiver.on((client) => readSideState(client, side));
  const closed = sender.on(async (client) => {
    const seen = await requireClosed(client, sender.node, direction, held, lookMs);
    return { ...seen, sequences: await readSequences(client), clients: await clientsOf(client, seen.fence) };
  });
  await Promise.allSettled([state, closed]);
  const { node } = receiver;
  // First: once the receiver is open, the closed side is written to by the stream back.
  const before = await state;
  if (before.open) {
    await receiver.on(endReadOnlySessions);
    return openedBy(before, identity, node);
  }
  const { fence, last, sequences, clients } = await closed;
  await onStep('closed');
  await sender.on(async (client) => {
    const muted = await readyToReceive(client, sender.node, direction, fence, last);
    if (!muted) return;
    await onStep('muted');
    const timeoutMs = standbysMs ?? Math.max(5000, fence.checkMs ?? 0);
    const behind = await standbysBehind(client, sender, direction, timeoutMs, ctx);
    if (behind !== undefined) throw voidFence(behind);
    await requireNoStrays(client, sender.node, direction, muted, held, lookMs);
  });
  await onStep('verified');
  const opened: Omit<OpenedFact, 'at'> = {
    direction,
    sequences: sequences.length,
    fence: identity,
    validation: validation.id,
  };
  await receiver.on((client) => open(client, node, direction, opened, { sequences, clients }, fence));
  const at = new Date();
  await onStep('opened');
  await Promise.all([requireOpen(receiver, direction), receiver.on(endReadOnlySessions)]);
  return openingOf({ ...opened, at: at.toISOString() }, node);
}

async function requireClosed(
  client: ClientBase,
  node: string,
  direction: Direction,
  held: SideFence,
  lookMs: number | undefined,
): Promise<{ fence: FenceFact; last: string | null }> {
  const { fence } = await readSideState(client, senderOf(direction));
  if (fence?.position?.text !== held.position.text || fence.from !== held.from) {
    throw voidFence(
      `expected ${node} to be fenced at LSN ${held.position.text} since ${held.from}, but it ${fence ? `has a different fence (LSN ${fence.position?.text ?? 'not yet recorded'}, since ${fence.from})` : 'is not fenced'}`,
    );
  }
  const open = await mayLogIn(client, fence.stay);
  if (open.length > 0)
    throw voidFence(`roles can still log in on the fenced node ${node} (${open.join(', ')})`);
  const there = await sessionsWithoutLogin(client);
  if (there.length > 0)
    throw voidFence(`clients are still connected to the fenced node ${node}: ${there.join(', ')}`);
  const objects = (await scalar<number>(client, 'SELECT count(*)::int FROM pg_largeobject_metadata')) ?? 0;
  // A failback must remain possible. The run reports the destination's large objects afterwards, and keeps them.
  if (direction === 'forward' && objects > 0) {
    throw new RollgateError(
      'FENCE_VOID',
      `cutover canceled: found ${counted(objects, 'new large object')} on ${node}, and large objects are not replicated`,
      `Clients were not switched to the target. ${largeObjectsRemedy}`,
    );
  }
  // Before it is mute: what is found now has been sent, and does no harm.
  const last = await requireNoStrays(client, node, direction, fence, held, lookMs);
  if ((await fenceRepair(client)) !== undefined) throw voidFence(`the database fence on ${node} was lifted`);
  return { fence, last };
}

/** @returns see {@link FenceFact.last} */
async function requireNoStrays(
  client: ClientBase,
  node: string,
  direction: Direction,
  fence: FenceFact,
  { position }: SideFence,
  lookMs = Math.max(1000, fence.checkMs ?? 0),
): Promise<string | null> {
  // In this order: one that commits in between is seen by the second look.
  const writers = await openWriters(client);
  if (writers.length > 0)
    throw voidFence(`the fenced node ${node} has open write transactions: ${writers.join(', ')}`);
  const strays = await strayWrites(client, direction, fence, { behind: position.text, lookMs });
  // An error would be tried again for minutes, and clients wait.
  if (strays.kind === 'no-slot') {
    throw voidFence(
      `could not check ${node} for writes that bypassed the fence, because the replication slot for this check was dropped or lost in a failover`,
    );
  }
  if (strays.kind === 'too-slow') {
    throw voidFence(
      `could not check ${node} within ${lookMs} ms for writes that bypassed the fence, probably because a long-running transaction left too much WAL to decode`,
    );
  }
  if (strays.changes === 0) return strays.last;
  throw voidFence(
    `${counted(strays.changes, 'change')} bypassed the fence on ${node} after LSN ${position.text} (changed tables: ${listed(strays.tables)})`,
  );
}

/**
 * Closed, it applies what the other side sends from the first write on, and must not send that back.
 * @returns its fence; `undefined` in a migration of the former kind, which is not muted
 */
const readyToReceive = (
  client: ClientBase,
  node: string,
  direction: Direction,
  fence: FenceFact,
  last: string | null,
): Promise<FenceFact | undefined> =>
  transaction(client, async () => {
    let muted: FenceFact | undefined;
    if (fence.marker !== undefined) {
      await commitDurably(client);
      muted = await muteSender(client, direction, fence, last);
      if (!muted) throw voidFence(`the fence on ${node} was lifted or replaced during the cutover`);
    }
    await unforce(client);
    return muted;
  });

async function open(
  client: ClientBase,
  node: string,
  direction: Direction,
  opened: Omit<OpenedFact, 'at'>,
  { sequences, clients }: { sequences: readonly SequenceValue[]; clients: Clients },
  { marker }: FenceFact,
): Promise<void> {
  const side = receiverOf(direction);
  await transaction(client, async () => {
    await commitDurably(client);
    const { rowCount } = await client.query(
      `DELETE FROM ${factTable} WHERE name = $1 AND value = $2::jsonb`,
      [permitFact(side), JSON.stringify(opened.fence)],
    );
    if (rowCount !== 1)
      throw voidFence(
        `this attempt (fence at LSN ${opened.fence.position}) was canceled or superseded, and is no longer authorized to enable writes on ${node}`,
      );
    // Rows are applied without a flush. What a crash has undone of them would come again, and be sent back by an open side.
    if (marker !== undefined && !(await hasMarker(client, markerTable(direction), marker)))
      throw voidFence(
        `${node} is missing the last write replicated before the fence at LSN ${opened.fence.position}, possibly because the node crashed`,
      );
    await writeSequences(client, sequences);
    const { fence } = await readSideState(client, side);
    const logins = fence?.logins ?? (await readFact<readonly string[]>(client, loginsFact));
    if (logins === undefined) {
      throw new RollgateError(
        'SYSTEM_REFUSED',
        `cannot enable writes on ${node}: the saved list of roles that may log in is missing from ${factTable}`,
        'Clients were not switched to the other cluster. Roll back and start the upgrade again, so that the roles and schema are copied.',
      );
    }
    await forceAgain(client);
    await setLogIn(client, await letIn(client, logins, clients), 'LOGIN');
    await unfenceDatabase(client);
    await dropFacts(client, [fenceFact(side)]);
    await writeFact(client, openedFact(side), { ...opened, at: new Date().toISOString() });
    await unmute(client, opposite(direction));
  });
}

function openedBy({ opened }: SideState, identity: FenceIdentity, node: string): Opening {
  if (opened?.fence.position === identity.position && opened.fence.from === identity.from)
    return openingOf(opened, node);
  throw voidFence(
    `${node} is already accepting writes, ${opened ? `after a different cutover at LSN ${opened.fence.position}` : 'although no cutover is recorded'}`,
  );
}

const openingOf = ({ direction, sequences, at, fence }: OpenedFact, node: string): Opening => ({
  direction,
  node,
  sequences,
  at,
  writeGapMs: Math.max(0, Date.parse(at) - Date.parse(fence.from)),
});

async function requireOpen({ node, on }: Server, direction: Direction): Promise<void> {
  const { open: isOpen } = await on((client) => readSideState(client, receiverOf(direction)));
  if (isOpen) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `${node} was fenced again immediately after writes were enabled on it`,
    'Another worker or operator may be changing these clusters. Check the upgrade with rollgate status.',
  );
}

const voidFence = (seen: string): RollgateError =>
  new RollgateError(
    'FENCE_VOID',
    `could not switch writes to the other cluster: ${seen}`,
    'This attempt did not switch clients to the other cluster, and rollgate will lift the fence that blocks their writes. Fix the cause and stop any client that bypassed the fence, then retry.',
  );

/**
 * Whether each side lets clients in: what is written down, as far as the roles are so. A side without our
 * bookkeeping, before and after a migration, is open when a role other than ours may log in.
 */
export async function openSides(sessions: Sessions, pair: Pair): Promise<Record<Side, Observed<boolean>>> {
  const [source, destination] = await Promise.all([
    openSide(sessions, pair, 'source'),
    openSide(sessions, pair, 'destination'),
  ]);
  return { source, destination };
}

async function openSide(sessions: Sessions, pair: Pair, side: Side): Promise<Observed<boolean>> {
  const at = await primaryIfThere(sessions, pair[side]);
  if (at instanceof RollgateError) return unknown(at.message);
  return at.on(async (client) => {
    const others = await mayLogIn(client, await standbyRoles(client, at.cluster));
    if (!(await hasBookkeeping(client)))
      return known(others.length > 0 && !(await finds(client, `SELECT WHERE ${isFenced}`)));
    const { fence, open } = await readSideState(client, side);
    if (open) return known(true);
    // The database fence also stops a role to which configuration management has granted LOGIN again.
    if ((await recordedFenceMethod(client)) !== undefined && (await fenceRepair(client)) === undefined)
      return known(false);
    const remembered = fence?.logins ?? (await readFact<readonly string[]>(client, loginsFact)) ?? [];
    const leaking = fence
      ? others.filter((role) => !fence.stay.includes(role))
      : others.filter((role) => remembered.includes(role));
    return leaking.length === 0
      ? known(false)
      : unknown(`${at.node} is fenced, but these roles can still log in: ${leaking.join(', ')}`);
  });
}
