import { setTimeout as delay } from 'node:timers/promises';
import type { ClientBase } from 'pg';
import type { Direction, EffectContext, Pair, SideFence } from '../../../../core/index.js';
import { messageOf, receiverOf, RollgateError, senderOf, sideFenceFrom } from '../../../../core/index.js';
import { streamName } from '../../server/objects.js';
import { isUnreachable, type Server } from '../../server/primary.js';
import { scalar, transaction } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { factTable, formerMarkerTable, writeFact } from '../bookkeeping.js';
import { isReplaced } from '../stream/subscription.js';
import { endEarlierClients, graceMs, lockOut, mayLogIn, setLogIn, waitForOldWriters } from './clients.js';
import { fenceDatabase } from './database-fence.js';
import { openFenceSessions, type Ready, requireHeld } from './fence-sessions.js';
import { shortestWritePauseMs } from './fence-time.js';
import { lostChangesRemedy, requireAllSent } from './mute-sender.js';
import type { FenceFact, FenceIdentity } from './side-state.js';
import { fenceFact, newMarker, permitFact, seesMarker, writeMarker } from './side-state.js';
import { standbysBehind } from './standbys.js';
import { idIfLast, keepForLook } from './stray-writes.js';
import { unfence } from './unfence.js';

/** What has been done by then; for tests, which break off there. */
export type FenceStep = 'locked' | 'closed' | 'gone' | 'applied' | 'permitted';

export interface FenceOptions {
  /** From the first writer that waits to the end of the call, ms; a call that goes on after a crash has it anew. */
  readonly maxWritePauseMs: number;
  /** Before anybody waits: until nobody writes for long and the receiver is close behind, ms. */
  readonly timeoutMs: number;
  /** See {@link MigrationFacet.fence}. */
  readonly hold?: ((primary: string) => Promise<void>) | undefined;
  readonly onStep?: (step: FenceStep) => Promise<void>;
}

/**
 * Close the sending side. Writers wait behind locks, so that none is cut off within a transaction; then every role
 * but ours loses its right to log in, superusers among them, and every session ends. Only a role that physical
 * standbys stream with and that cannot write stays. Roles are of the whole server, and so are the clients that are
 * cut off. https://www.postgresql.org/docs/17/role-attributes.html
 *
 * The same commit activates the database fence, which stops the roles that keep `LOGIN`. After any failure the fence is reverted.
 *
 * @throws GATE_HELD when the receiver has failed over, or lacks what was never sent; FENCE_LATE, PRIMARY_MOVED, SYSTEM_REFUSED, SYSTEM_UNREACHABLE
 */
export async function fence(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  options: FenceOptions,
  ctx: EffectContext,
): Promise<SideFence> {
  const end = Date.now() + options.timeoutMs;
  const ready = await openFenceSessions(sessions, pair, direction, options, ctx);
  let reached: FenceStep | undefined = ready.closed && 'closed';
  const onStep = async (step: FenceStep): Promise<void> => {
    reached = step;
    await options.onStep?.(step);
  };
  try {
    await requireSameReceiver(ready, direction);
    await requireAllSent(ready.control, ready.sender.node, direction);
    const checkMs = await prepare(ready, direction, options.maxWritePauseMs, end, ctx);
    const lockedBy = ready.closed || !options.hold ? end : await holdClients(ready, options, end, ctx);
    return await close(ready, direction, { ...options, onStep, checkMs }, lockedBy, ctx);
  } catch (error) {
    // Whatever it was: clients must not wait for somebody to look.
    await ready
      .giveUp()
      .then(() => unfence(sessions, pair, direction, ctx))
      .catch((undone: unknown) => {
        throw notReverted(ready.sender.node, error, undone, reached);
      });
    // A retryable error would interrupt the clients again without an operator's decision.
    if (reached !== undefined && isUnreachable(error)) throw late(error.message);
    throw await judged(error, [ready.sender, ready.receiver]);
  } finally {
    await ready.leave();
  }
}

/**
 * Whoever asked before may have waited since. Asked in the session that sees the last write arrive: a failover after this
 * ends it.
 * @throws GATE_HELD
 */
async function requireSameReceiver({ across, receiver }: Ready, direction: Direction): Promise<void> {
  const { cluster, node } = receiver;
  const name = streamName(direction);
  if (!(await isReplaced(across, node, name))) return;
  throw new RollgateError(
    'GATE_HELD',
    `${cluster.name} failed over to ${node} after subscription ${name} was created, so ${node} may be missing changes that the previous primary acknowledged`,
    lostChangesRemedy(direction),
  );
}

/**
 * Waits until the cutover can be fast, unless an earlier attempt has fenced the sender already.
 * @returns the time limit for the checks behind the fence, ms
 * @throws FENCE_LATE
 */
async function prepare(
  ready: Ready,
  direction: Direction,
  pauseMs: number,
  end: number,
  ctx: EffectContext,
): Promise<number> {
  const { sender, markers, closed } = ready;
  const trialMs = Math.max(2500, pauseMs);
  for (;;) {
    if (!closed) {
      await requireFastEnough(ready, pauseMs);
      await waitUntilNear(ready, direction, pauseMs, end, ctx);
      await requireStandbys(ready, direction, Math.max(0, end - Date.now()), ctx);
    }
    if (markers === formerMarkerTable) return pauseMs;
    const decodeMs = await sender.on((client) => keepForLook(client, sender.node, direction, trialMs), {
      statementTimeoutMs: Math.max(10_000, trialMs),
    });
    if (decodeMs < trialMs || closed) return Math.ceil(Math.max(pauseMs, 4 * decodeMs));
    ctx.heartbeat();
    if (Date.now() + trialMs >= end) {
      throw late(
        `a trial run of the WAL check that detects writes bypassing the fence on ${sender.node} took more than ${trialMs} ms, because of a long-running transaction or a high write rate`,
      );
    }
  }
}

/** @throws FENCE_LATE before any client waits */
async function requireFastEnough({ control, across }: Ready, pauseMs: number): Promise<void> {
  const neededMs = await shortestWritePauseMs(control, across);
  if (neededMs > pauseMs)
    throw late(
      `at the current server response times, writes would pause for ${neededMs} ms, but the limit is ${pauseMs} ms`,
    );
}

/** The receiver's way through what is under way is part of the pause: it begins when that is short. */
async function waitUntilNear(
  { control, across, sender, receiver, markers }: Ready,
  direction: Direction,
  pauseMs: number,
  end: number,
  ctx: EffectContext,
): Promise<void> {
  for (;;) {
    const name = newMarker(`near-${direction}`);
    const began = Date.now();
    await writeMarker(control, markers, name);
    const seen = await seesMarker(across, markers, name, Math.max(0, end - Date.now()), ctx);
    if (seen && Date.now() - began <= pauseMs / 4) return;
    if (Date.now() < end) continue;
    throw late(
      `replication lag is too high (a test write on ${sender.node} ${seen ? `took ${Date.now() - began} ms to reach ${receiver.node}` : `did not reach ${receiver.node} in time`})`,
    );
  }
}

/** @returns until when the locks must be had: who is held waits no longer than other writers */
async function holdClients(
  { locker, tables, sender }: Ready,
  { maxWritePauseMs, hold }: FenceOptions,
  end: number,
  ctx: EffectContext,
): Promise<number> {
  await waitForOldWriters(locker, tables, end, ctx);
  await hold?.(sender.node);
  if (Date.now() >= end) throw late('timeouts.switchover expired while pausing clients');
  return Math.min(end, Date.now() + maxWritePauseMs);
}

async function close(
  ready: Ready,
  direction: Direction,
  { maxWritePauseMs: pauseMs, onStep, checkMs }: FenceOptions & Pick<FenceFact, 'checkMs'>,
  end: number,
  ctx: EffectContext,
): Promise<SideFence> {
  const { control, across, holders, sender, receiver, markers, cutName } = ready;
  const began = ready.closed ? Date.now() : await lockOut(ready.locker, ready.tables, { pauseMs, end }, ctx);
  const left = (): number => {
    if (Date.now() > began + pauseMs)
      throw late(`writes were paused for ${Date.now() - began} ms, but the limit is ${pauseMs} ms`);
    return began + pauseMs - Date.now();
  };
  // A side that falls silent is not waited for any longer than writers wait.
  const of = <T>({ node }: Server, ask: () => Promise<T>): Promise<T> => inTime(node, left(), ask);
  await onStep?.('locked');
  const fact = await of(sender, () => closeRoles(ready, direction, new Date(began).toISOString(), left()));
  await onStep?.('closed');
  const remaining = await of(sender, () => endEarlierClients(control, 'server', left(), ctx));
  if (remaining.length > 0)
    throw late(`sessions on ${sender.node} did not terminate in time: ${remaining.join(', ')}`);
  await onStep?.('gone');

  const marker = newMarker(cutName);
  const [position, senderId] = await of(sender, () =>
    Promise.all([writeMarker(control, markers, marker), holders.sender.take()]),
  );
  if (!(await of(receiver, () => seesMarker(across, markers, marker, left(), ctx))))
    throw late(`${receiver.node} did not catch up with ${sender.node} within ${pauseMs} ms`);
  const receiverId = await of(receiver, () => holders.receiver.take());
  await onStep?.('applied');

  // Up to here nobody can open the receiver; from the record on, only a question to it shows whether somebody has.
  const reached = { position, checkMs, ...(markers !== formerMarkerTable && { marker }) };
  await of(sender, () => recordPosition(control, direction, fact, reached));
  await of(sender, () => requireStandbys(ready, direction, left(), ctx));
  const [held, heldAcross] = await Promise.all([
    of(sender, () => holders.sender.confirm(control, left(), ctx)),
    of(receiver, async () => {
      const identity: FenceIdentity = { position: position.text, from: fact.from };
      await writeFact(across, permitFact(receiverOf(direction)), identity);
      return holders.receiver.confirm(across, left(), ctx);
    }),
  ]);
  requireHeld(held, sender.node);
  requireHeld(heldAcross, receiver.node);
  await onStep?.('permitted');
  left();
  const at = new Date().toISOString();
  const snapshots = { sender: { id: senderId }, receiver: { id: receiverId } };
  return sideFenceFrom({
    side: senderOf(direction),
    position,
    closedTo: fact.logins,
    sessionsGone: true,
    applied: true,
    from: fact.from,
    at,
    cut: {
      name: cutName,
      position,
      snapshots:
        direction === 'forward'
          ? { source: snapshots.sender, destination: snapshots.receiver }
          : { source: snapshots.receiver, destination: snapshots.sender },
      writePauseMs: Date.now() - Date.parse(fact.from),
      at,
    },
  });
}

/**
 * In one transaction with the fact of it; who was let in again meanwhile is closed and remembered too. Only where the
 * side is still as this call has found it: a fence that somebody else has made since, and rests on, must stay.
 */
async function closeRoles(
  { control, closed, stay, attempt, party, method }: Ready,
  direction: Direction,
  from: string,
  leftMs: number,
): Promise<FenceFact> {
  return transaction(control, async () => {
    const logins = await mayLogIn(control, stay);
    const untilThen = 'SELECT extract(epoch FROM clock_timestamp())::float8 + $1 / 1000.0';
    const until = (await scalar<number>(control, untilThen, [leftMs + graceMs])) ?? 0;
    const fact: FenceFact = {
      logins: [...new Set([...(closed?.logins ?? []), ...logins])].sort(),
      stay,
      from: closed?.from ?? from,
      receiver: party,
      attempt,
      until,
    };
    const name = fenceFact(senderOf(direction));
    const { rowCount } = closed
      ? await control.query(
          `UPDATE ${factTable} SET value = $2 WHERE name = $1 AND value ->> 'attempt' = $3 AND value -> 'muted' IS NULL`,
          [name, JSON.stringify(fact), closed.attempt],
        )
      : await control.query(
          `INSERT INTO ${factTable} (name, value) VALUES ($1, $2) ON CONFLICT (name) DO NOTHING`,
          [name, JSON.stringify(fact)],
        );
    if (rowCount !== 1) throw undone();
    await setLogIn(control, logins, 'NOLOGIN');
    await fenceDatabase(control, method);
    return fact;
  });
}

/** @throws FENCE_LATE */
async function requireStandbys(
  { control, sender }: Ready,
  direction: Direction,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<void> {
  const behind = await standbysBehind(control, sender, direction, timeoutMs, ctx);
  if (behind !== undefined) throw late(behind);
}

/** The last write of ours on the closed side: by its transaction any later one of somebody else is noticed. */
async function recordPosition(
  control: ClientBase,
  direction: Direction,
  fact: FenceFact,
  reached: Pick<FenceFact, 'position' | 'marker' | 'checkMs'>,
): Promise<void> {
  await transaction(control, async () => {
    // Only while it is this fence's: one that was undone meanwhile must not come back.
    const { rowCount } = await control.query(
      `UPDATE ${factTable}
          SET value = value || $3::jsonb || jsonb_build_object('last', ${idIfLast})
        WHERE name = $1 AND value ->> 'attempt' = $2`,
      [fenceFact(senderOf(direction)), fact.attempt, JSON.stringify(reached)],
    );
    if (rowCount !== 1) throw undone();
  });
}

/**
 * A side that cannot be reached is waited for by a repetition, which closes nothing before both answer. One that
 * answers, and only was too slow, would have clients cut off again and again.
 */
async function judged(error: unknown, sides: readonly Server[]): Promise<unknown> {
  if (!isUnreachable(error)) return error;
  try {
    for (const { on } of sides) await on((client) => client.query('SELECT'), { fresh: true });
  } catch {
    return error;
  }
  return late(error.message);
}

const undone = (): RollgateError =>
  new RollgateError(
    'FENCE_VOID',
    'could not switch writes to the other cluster: another process created or lifted the fence at the same time',
    'Another worker may be running this upgrade. Check rollgate status, then retry.',
  );

/** @throws SYSTEM_UNREACHABLE, which has the call repeated: that begins by seeing whether both sides answer */
async function inTime<T>(node: string, timeoutMs: number, ask: () => Promise<T>): Promise<T> {
  const over = new AbortController();
  const silent = delay(timeoutMs + graceMs / 4, undefined, { signal: over.signal }).then(() => {
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `${node} did not respond within the remaining ${timeoutMs} ms of the write pause`,
      `Check ${node} and its network connection to the workers. rollgate retries automatically.`,
    );
  });
  try {
    return await Promise.race([ask(), silent]);
  } finally {
    over.abort();
  }
}

/** After lost contact, a retry would interrupt the clients again. The workflow's compensation lifts the fence instead. */
const notReverted = (
  node: string,
  error: unknown,
  undone: unknown,
  reached: FenceStep | undefined,
): RollgateError =>
  new RollgateError(
    reached !== undefined && isUnreachable(undone) ? 'FENCE_LATE' : 'SYSTEM_UNREACHABLE',
    `fencing failed (${messageOf(error)}), and ${node} could not be unfenced immediately: ${messageOf(undone)}`,
    'Check both clusters and the network between them and the workers. Then check rollgate status, and retry.',
    { cause: error },
  );

const late = (seen: string): RollgateError =>
  new RollgateError(
    'FENCE_LATE',
    `could not switch writes to the other cluster: ${seen}`,
    'The active cluster is still accepting writes. Retry when write traffic is lower, or allow a longer pause with cutover.maxWritePause.',
  );
