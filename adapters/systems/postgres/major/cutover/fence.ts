import { setTimeout as delay } from 'node:timers/promises';
import type { ClientBase } from 'pg';
import {
  type Direction,
  type EffectContext,
  type Pair,
  type SideFence,
  type Cut,
} from '../../../../../core/index.js';
import { hasUserSlots } from '../../cdc/slots.js';
import { prepareHandover } from '../../cdc/handover.js';
import { messageOf, receiverOf, RollgateError, senderOf, sideFenceFrom } from '../../../../../core/index.js';
import { streamName } from '../../server/objects.js';
import { isUnreachable, type Server } from '../../server/primary.js';
import { scalar, transaction } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { factTable, legacyMarkerTable, writeFact } from '../bookkeeping.js';
import { hasFailedOver, isApplying } from '../stream/subscription.js';
import {
  endEarlierClients,
  graceMs,
  blockWriters,
  loginRoles,
  preloadTables,
  setLogIn,
  waitForOldWriters,
} from './clients.js';
import { fenceDatabase } from './database-fence.js';
import { openFenceSessions, type FenceSessions, requireHeld } from './fence-sessions.js';
import { shortestWritePauseMs } from './fence-time.js';
import { lostChangesRemedy, requireAllSent } from './mute-sender.js';
import { newMarker, waitForMarker, writeMarker } from './markers.js';
import { fenceFact, type FenceFact, type FenceIdentity, permitFact } from './side-state.js';
import { waitForStandbyFlush } from './standbys.js';
import { idIfLast, prepareAuditSlot } from './stray-writes.js';
import { unfence } from './unfence.js';
import { catchUpUnreplicated } from './fence-unreplicated.js';
import { type SequenceCopy, startSequenceCopy } from './sequence-changes.js';
import { concurrently } from '../databases/each.js';
import { migratedPairs, newDatabaseObstacles } from '../databases/record.js';
import { type PerDatabase, withParts } from '../databases/scope.js';
import { recordAdditionalFence } from './additional-databases.js';

/*
 * The first half of a cutover or failback. The sender's `FenceFact` and the receiver's permit determine what
 * a crash leaves behind:
 *
 *   completed step      `FenceFact`             permit  if the worker dies
 *   tables-locked       none                    no      the table locks end with its sessions
 *   logins-disabled     no `position`           no      a watchdog lifts the fence at the time `until`
 *   receiver-permitted  `position` (final LSN)  yes     the fence stays; the receiver may be active
 *
 * A retry finds the record as `priorFence` and disables logins again. It keeps the disabled roles and the
 * time at which writes were first blocked, but determines a new `position`.
 */

/** The completed steps, in order. Tests interrupt the fence at each one. */
export type FenceStep =
  'tables-locked' | 'logins-disabled' | 'sessions-ended' | 'caught-up' | 'receiver-permitted';

export interface FenceOptions {
  /**
   * The time limit from the first blocked write until the call returns. It restarts in a retry after a crash.
   */
  readonly maxWritePauseMs: number;
  /** The time limit for long transactions to finish and the lag to shrink, before any write is blocked. */
  readonly timeoutMs: number;
  readonly hold?: ((primary: string) => Promise<void>) | undefined;
  readonly accept?: readonly string[];
  readonly onStep?: (step: FenceStep) => Promise<void>;
}

/**
 * Fences the sender, and reverts the fence after any failure.
 *
 * 1. Wait until the replication lag is low, then lock all tables, so that no writer is cut off
 *    mid-transaction.
 * 2. Revoke `LOGIN` from all roles, including superusers, except rollgate's role and read-only standby roles.
 *    The same commit activates the database fence, which stops the roles that keep `LOGIN`.
 * 3. Terminate the client sessions. Roles are server-wide, so this affects every database.
 * 4. Write a marker row, wait until the receiver has applied it, and hold a snapshot of each cluster for
 *    validation. Copy the last changes to sequences and other data that is not replicated.
 * 5. Record the final LSN on the sender, then store a permit on the receiver that allows its activation.
 *
 * https://www.postgresql.org/docs/17/role-attributes.html
 * @throws GATE_HELD if the receiver has failed over, or is missing changes that were never sent
 * @throws FENCE_LATE, PRIMARY_MOVED, SYSTEM_REFUSED, SYSTEM_UNREACHABLE
 */
export async function fence(
  sessions: Sessions,
  pair: Pair,
  direction: Direction,
  requested: FenceOptions,
  ctx: EffectContext,
): Promise<SideFence> {
  const pairs = await migratedPairs(sessions, pair, senderOf(direction));
  await prepareHandover(sessions, pairs[0], direction, requested, ctx);
  const limits = await concurrently(pairs, (one) =>
    catchUpUnreplicated(sessions, one, direction, requested, ctx),
  );
  const options = { ...requested, maxWritePauseMs: Math.max(...limits) };
  const deadline = Date.now() + options.timeoutMs;
  const prepared = await openFenceSessions(sessions, pairs[0], direction, options, ctx);
  const opened = [prepared];
  // A resumed fence has already disabled logins.
  let hasInterruptedClients = prepared.priorFence !== undefined;
  let lastStep: FenceStep | undefined;
  const onStep = async (step: FenceStep): Promise<void> => {
    lastStep = step;
    hasInterruptedClients = true;
    await options.onStep?.(step);
  };
  try {
    const databases = await concurrently(pairs, async (one, index) => {
      if (index === 0) return prepareDatabase(prepared, direction);
      const additional = await openFenceSessions(sessions, one, direction, options, ctx);
      opened.push(additional);
      return prepareDatabase({ ...additional, priorFence: prepared.priorFence }, direction);
    });
    const checkLimits = await concurrently(databases, (database) =>
      waitUntilReady(database, direction, options.maxWritePauseMs, deadline, ctx),
    );
    await requireNoNewDatabase(prepared, direction);
    let lockDeadline = deadline;
    if (options.hold && !prepared.priorFence) {
      lockDeadline = await pauseClients(databases, options, deadline, ctx);
      hasInterruptedClients = true;
    }
    const checkMs = Math.max(...checkLimits);
    return await applyFence(databases, direction, { ...options, onStep, checkMs }, lockDeadline, ctx);
  } catch (error) {
    const needsOperator = (cause: unknown): boolean =>
      hasInterruptedClients && !mayInterruptAgain(cause, direction, ctx);
    // Revert after any error, so that clients do not have to wait for an operator.
    await concurrently(opened, (database) => database.abort())
      .then(() => unfence(sessions, pair, direction, ctx))
      .catch((undoError: unknown) => {
        throw revertFailedError(prepared.sender.node, error, undoError, needsOperator(undoError));
      });
    // The watchdog of a crashed attempt can lift its fence just before this attempt takes it over. The situation is
    // then the same as for a slightly later retry.
    const isVoid = error instanceof RollgateError && error.code === 'FENCE_VOID';
    if (isVoid && prepared.priorFence && lastStep === 'tables-locked')
      return await fence(sessions, pair, direction, requested, ctx);
    // A retryable error would interrupt the clients again without an operator's decision.
    const isRetryable = !(error instanceof RollgateError) || error.retryable;
    if (isRetryable && needsOperator(error)) throw lateError(messageOf(error));
    throw await classifyError(error, [prepared.sender, prepared.receiver]);
  } finally {
    await concurrently(opened, (database) => database.close());
  }
}

/**
 * Whether Temporal may repeat an attempt that has interrupted clients. It may if another worker takes over, and in a
 * failback between reachable clusters.
 */
const mayInterruptAgain = (error: unknown, direction: Direction, ctx: EffectContext): boolean =>
  !isUnreachable(error) &&
  (direction === 'back' ||
    ctx.signal.aborted ||
    (error instanceof RollgateError && error.code === 'EFFECT_OVERTAKEN'));

interface PreparedDatabase extends FenceSessions {
  readonly sequences: SequenceCopy | undefined;
}

async function prepareDatabase(prepared: FenceSessions, direction: Direction): Promise<PreparedDatabase> {
  await requireSameReceiver(prepared, direction);
  await requireAllSent(prepared.onSender, prepared.sender.node, direction);
  // A resumed fence already blocks writes, so it leaves the sequences to `cutOver`.
  const sequences = prepared.priorFence
    ? undefined
    : await startSequenceCopy(prepared, receiverOf(direction));
  await preloadTables(prepared.locker, prepared.tables);
  return { ...prepared, sequences };
}

/** A new database must not prevent a failback, so the checks that follow the failback report it instead. */
async function requireNoNewDatabase(
  { onSender, sender }: FenceSessions,
  direction: Direction,
): Promise<void> {
  const [obstacle] = direction === 'forward' ? await newDatabaseObstacles(onSender, sender.node) : [];
  if (obstacle) throw new RollgateError('GATE_HELD', obstacle.message, obstacle.remedy);
}

/**
 * Earlier checks for a failover may be stale. This one uses the session that later waits for the last write,
 * so a subsequent failover also fails the fence.
 */
async function requireSameReceiver(
  { onReceiver, receiver }: FenceSessions,
  direction: Direction,
): Promise<void> {
  const { cluster, node } = receiver;
  const name = streamName(direction);
  if (!(await hasFailedOver(onReceiver, node, name))) return;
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
async function waitUntilReady(
  prepared: FenceSessions,
  direction: Direction,
  pauseMs: number,
  deadline: number,
  ctx: EffectContext,
): Promise<number> {
  const { sender, markers, priorFence } = prepared;
  const trialMs = Math.max(2500, pauseMs);
  for (;;) {
    if (!priorFence) {
      await requireFastEnough(prepared, pauseMs);
      await waitForLowLag(prepared, direction, pauseMs, deadline, ctx);
      await requireStandbys(prepared, direction, Math.max(0, deadline - Date.now()), ctx);
    }
    // A legacy upgrade has no audit slot.
    if (markers === legacyMarkerTable) return pauseMs;
    const decodeMs = await sender.withClient(
      (client) => prepareAuditSlot(client, sender, direction, trialMs),
      {
        statementTimeoutMs: Math.max(10_000, trialMs),
      },
    );
    // The real check gets at least four times the duration of the trial. A resumed fence already blocks
    // writes, so it does not wait for a faster trial.
    if (decodeMs < trialMs || priorFence) return Math.ceil(Math.max(pauseMs, 4 * decodeMs));
    ctx.heartbeat();
    if (Date.now() + trialMs >= deadline) {
      throw lateError(
        `a trial run of the WAL check that detects writes bypassing the fence on ${sender.node} took more than ${trialMs} ms, because of a long-running transaction or a high write rate`,
      );
    }
  }
}

/** @throws FENCE_LATE before any client waits */
async function requireFastEnough({ onSender, onReceiver }: FenceSessions, pauseMs: number): Promise<void> {
  const neededMs = await shortestWritePauseMs(onSender, onReceiver);
  if (neededMs > pauseMs)
    throw lateError(
      `at the current server response times, writes would pause for ${neededMs} ms, but the limit is ${pauseMs} ms`,
    );
}

/**
 * Waits until a marker row replicates within a quarter of the allowed pause, because catching up is part of
 * the pause.
 */
async function waitForLowLag(
  { onSender, onReceiver, sender, receiver, markers }: FenceSessions,
  direction: Direction,
  pauseMs: number,
  deadline: number,
  ctx: EffectContext,
): Promise<void> {
  for (;;) {
    const name = newMarker(`near-${direction}`);
    const startedAt = Date.now();
    await writeMarker(onSender, markers, name);
    const arrived = await waitForMarker(onReceiver, markers, name, Math.max(0, deadline - Date.now()), ctx);
    if (arrived && Date.now() - startedAt <= pauseMs / 4) return;
    if (Date.now() < deadline) continue;
    if (!arrived && !(await isApplying(onReceiver, streamName(direction))))
      throw new RollgateError(
        'FENCE_LATE',
        `a test write on ${sender.node} did not reach ${receiver.node}, whose apply worker is not running`,
        `The active cluster is still accepting writes. Fix the error that the server log on ${receiver.node} reports for subscription ${streamName(direction)}, then retry.`,
      );
    throw lateError(
      `replication lag is too high (a test write on ${sender.node} ${arrived ? `took ${Date.now() - startedAt} ms to reach ${receiver.node}` : `did not reach ${receiver.node} in time`})`,
    );
  }
}

/**
 * @returns the deadline for the table locks, which keeps paused clients from waiting longer than other
 * writers
 */
async function pauseClients(
  databases: PerDatabase<FenceSessions>,
  { maxWritePauseMs, hold }: FenceOptions,
  deadline: number,
  ctx: EffectContext,
): Promise<number> {
  await concurrently(databases, ({ locker, tables }) => waitForOldWriters(locker, tables, deadline, ctx));
  await hold?.(databases[0].sender.node);
  if (Date.now() >= deadline) throw lateError('timeouts.switchover expired while pausing clients');
  return Math.min(deadline, Date.now() + maxWritePauseMs);
}

/** Runs the steps of {@link fence} during which writes are blocked. */
async function applyFence(
  databases: PerDatabase<PreparedDatabase>,
  direction: Direction,
  { maxWritePauseMs: pauseMs, onStep, checkMs }: FenceOptions & { checkMs: number },
  deadline: number,
  ctx: EffectContext,
): Promise<SideFence> {
  const [prepared] = databases;
  const { sender, receiver, markers, snapshotName } = prepared;
  const startedAt = prepared.priorFence
    ? Date.now()
    : await blockWriters(databases, { pauseMs, deadline }, ctx);
  // Returns the rest of the allowed pause in milliseconds, and throws once the pause is exceeded.
  const requireTimeLeft = (): number => {
    if (Date.now() > startedAt + pauseMs)
      throw lateError(`writes were paused for ${Date.now() - startedAt} ms, but the limit is ${pauseMs} ms`);
    return startedAt + pauseMs - Date.now();
  };
  // Limit each step to the remaining pause, in case a server stops responding.
  const step = async <T>({ node }: Server, action: () => Promise<T>): Promise<T> =>
    withinPause(`${node} did not respond`, requireTimeLeft(), action);
  await onStep?.('tables-locked');
  const fact = await step(sender, () =>
    disableLogins(databases, direction, new Date(startedAt).toISOString(), requireTimeLeft()),
  );
  await onStep?.('logins-disabled');
  const remaining = await step(sender, () =>
    endEarlierClients(prepared.onSender, 'server', requireTimeLeft(), ctx),
  );
  if (remaining.length > 0)
    throw lateError(`sessions on ${sender.node} did not terminate in time: ${remaining.join(', ')}`);
  if (fact.databases) await step(sender, () => requireNoNewDatabase(prepared, direction));
  await onStep?.('sessions-ended');

  const marker = newMarker(snapshotName);
  const caughtUp = await concurrently(databases, async (database) => {
    const { onSender, onReceiver, holders, sequences } = database;
    const [position, senderId] = await step(sender, () =>
      Promise.all([writeMarker(onSender, markers, marker), holders.sender.take()]),
    );
    const [hasCaughtUp, changes = []] = await Promise.all([
      step(receiver, () => waitForMarker(onReceiver, markers, marker, requireTimeLeft(), ctx)),
      sequences && step(sender, () => sequences.readChanges()),
    ]);
    if (!hasCaughtUp)
      throw lateError(`${receiver.node} did not catch up with ${sender.node} within ${pauseMs} ms`);
    const leftMs = requireTimeLeft();
    const [receiverId] = await Promise.all([
      step(receiver, () => holders.receiver.take()),
      withinPause(
        'the copy of the data that is not replicated did not finish',
        leftMs,
        database.synchronizeUnreplicated,
      ),
      database === prepared &&
        withinPause('the copy of the last role changes did not finish', leftMs, database.catchUpRoles),
    ]);
    const [sourceId, targetId] = direction === 'forward' ? [senderId, receiverId] : [receiverId, senderId];
    const snapshots = { source: { id: sourceId }, destination: { id: targetId } };
    // The absence of `marker` identifies a legacy upgrade, whose publication must not be muted.
    const completion = {
      position,
      checkMs,
      sequences: sequences?.count(),
      ...(markers !== legacyMarkerTable && { marker }),
    };
    return { ...database, position, snapshots, changes, completion };
  });
  await onStep?.('caught-up');

  // Until the LSN is recorded, the receiver cannot be activated. Afterward, `unfence` must consult the
  // receiver.
  const [main, ...additional] = caughtUp;
  await Promise.all([
    step(sender, async () => {
      const recorded = await recordPosition(main.onSender, direction, fact, main.completion);
      await concurrently(additional, ({ onSender, completion, method }) =>
        recordAdditionalFence(onSender, senderOf(direction), { ...recorded, ...completion }, method),
      );
    }),
    concurrently(
      caughtUp,
      async ({ sequences, changes }) => sequences && step(receiver, () => sequences.write(changes)),
    ),
  ]);
  await step(sender, () => requireStandbys(prepared, direction, requireTimeLeft(), ctx));
  await concurrently(caughtUp, async ({ onSender, onReceiver, holders, position }) => {
    const [senderHeld, receiverHeld] = await Promise.all([
      step(sender, () => holders.sender.confirm(onSender, requireTimeLeft(), ctx)),
      step(receiver, async () => {
        const identity: FenceIdentity = { position: position.text, from: fact.from };
        await writeFact(onReceiver, permitFact(receiverOf(direction)), identity);
        return holders.receiver.confirm(onReceiver, requireTimeLeft(), ctx);
      }),
    ]);
    requireHeld(senderHeld, sender.node);
    requireHeld(receiverHeld, receiver.node);
  });
  await onStep?.('receiver-permitted');
  // Even a complete fence is reverted if it has exceeded the allowed pause.
  requireTimeLeft();
  const at = new Date().toISOString();
  const writePauseMs = Date.now() - Date.parse(fact.from);
  const cutOf = ({ position, snapshots }: typeof main): Cut => ({
    name: snapshotName,
    position,
    snapshots,
    writePauseMs,
    at,
  });
  return sideFenceFrom({
    side: senderOf(direction),
    position: main.position,
    closedTo: fact.logins,
    ...(fact.databases && { databases: fact.databases }),
    sessionsGone: true,
    applied: true,
    from: fact.from,
    at,
    cut: withParts([cutOf(main), ...additional.map(cutOf)]),
  });
}

/**
 * Revokes `LOGIN`, fences all databases and records the fence in one transaction. A resumed fence also covers
 * roles that have regained `LOGIN`.
 * @throws FENCE_VOID if another attempt has changed the fence, and may rely on it
 */
async function disableLogins(
  [main, ...additional]: PerDatabase<FenceSessions>,
  direction: Direction,
  from: string,
  leftMs: number,
): Promise<FenceFact> {
  const { onSender, priorFence, attempt, receiverIdentity, method } = main;
  // A role that can write to any database loses `LOGIN`.
  const exemptRoles = main.exemptRoles.filter((role) =>
    additional.every((other) => other.exemptRoles.includes(role)),
  );
  return transaction(onSender, async () => {
    const logins = await loginRoles(onSender, exemptRoles);
    const deadlineQuery = 'SELECT extract(epoch FROM clock_timestamp())::float8 + $1 / 1000.0';
    const until = (await scalar<number>(onSender, deadlineQuery, [leftMs + graceMs])) ?? 0;
    const fact: FenceFact = {
      logins: [...new Set([...(priorFence?.logins ?? []), ...logins])].sort(),
      stay: exemptRoles,
      ...(additional.length > 0 && { databases: additional.map(({ database }) => database) }),
      from: priorFence?.from ?? from,
      receiver: receiverIdentity,
      attempt,
      until,
    };
    const name = fenceFact(senderOf(direction));
    // Take over the prior record only if no other attempt has, and no concurrent cutover has muted the
    // sender.
    const { rowCount } = priorFence
      ? await onSender.query(
          `UPDATE ${factTable} SET value = $2 WHERE name = $1 AND value ->> 'attempt' = $3 AND value -> 'muted' IS NULL`,
          [name, JSON.stringify(fact), priorFence.attempt],
        )
      : await onSender.query(
          `INSERT INTO ${factTable} (name, value) VALUES ($1, $2) ON CONFLICT (name) DO NOTHING`,
          [name, JSON.stringify(fact)],
        );
    if (rowCount !== 1) throw fenceChangedError();
    await setLogIn(onSender, logins, 'NOLOGIN');
    await fenceDatabase(onSender, method, additional);
    return fact;
  });
}

async function requireStandbys(
  { onSender, sender }: FenceSessions,
  direction: Direction,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<void> {
  const lagReason = await waitForStandbyFlush(onSender, sender, direction, timeoutMs, ctx);
  if (lagReason !== undefined) throw lateError(lagReason);
}

/**
 * Records the final LSN. This is the fence's last write in the main database, so a transaction ID after the one
 * stored in `last` reveals other writers. `last` is null if an older transaction is still open.
 */
async function recordPosition(
  onSender: ClientBase,
  direction: Direction,
  fact: FenceFact,
  reached: Pick<FenceFact, 'position' | 'marker' | 'checkMs' | 'sequences'>,
): Promise<FenceFact> {
  return transaction(onSender, async () => {
    // Match the attempt, so that a fence that was lifted or replaced is not updated.
    const recorded = await scalar<FenceFact>(
      onSender,
      `UPDATE ${factTable}
          SET value = value || $3::jsonb || jsonb_build_object('last', ${idIfLast}, 'hasSlots', ${hasUserSlots})
        WHERE name = $1 AND value ->> 'attempt' = $2 RETURNING value`,
      [fenceFact(senderOf(direction)), fact.attempt, JSON.stringify(reached)],
    );
    if (!recorded) throw fenceChangedError();
    return recorded;
  });
}

/**
 * Decides whether a connection error stays retryable. If a server is down, a retry is harmless, because it
 * fences nothing until both respond. If both were merely slow, retries would interrupt clients repeatedly, so
 * the error becomes FENCE_LATE.
 */
async function classifyError(error: unknown, servers: readonly Server[]): Promise<unknown> {
  if (!isUnreachable(error)) return error;
  try {
    for (const { withClient } of servers)
      await withClient((client) => client.query('SELECT'), { fresh: true });
  } catch {
    return error;
  }
  return lateError(error.message);
}

const fenceChangedError = (): RollgateError =>
  new RollgateError(
    'FENCE_VOID',
    'could not switch writes to the other cluster: another process created or lifted the fence at the same time',
    'Another worker may be running this upgrade. Check rollgate status, then retry.',
  );

/** @throws SYSTEM_UNREACHABLE if `action` does not finish in time */
async function withinPause<T>(failure: string, timeoutMs: number, action: () => Promise<T>): Promise<T> {
  // An action that throws at once must not leave a timer whose rejection has no handler.
  const result = action();
  const timer = new AbortController();
  // The margin lets a step with the same time limit report its own, more specific error first.
  const timeout = delay(timeoutMs + graceMs / 4, undefined, { signal: timer.signal }).then(() => {
    throw new RollgateError(
      'SYSTEM_UNREACHABLE',
      `${failure} within the remaining ${timeoutMs} ms of the write pause`,
      'Check both primaries and their network connection to the workers. rollgate retries automatically.',
    );
  });
  try {
    return await Promise.race([result, timeout]);
  } finally {
    timer.abort();
  }
}

/**
 * Reports a failed revert. The code is normally the retryable SYSTEM_UNREACHABLE, whatever the cause, because
 * the fence may still be in place and the next attempt resumes it.
 *
 * After clients were interrupted, the sender's timeouts and watchdog may readmit them, and
 * a retry would interrupt them again. FENCE_LATE is not retried, and leaves the revert to the workflow.
 */
const revertFailedError = (
  node: string,
  error: unknown,
  undoError: unknown,
  needsOperator: boolean,
): RollgateError =>
  new RollgateError(
    needsOperator ? 'FENCE_LATE' : 'SYSTEM_UNREACHABLE',
    `fencing failed (${messageOf(error)}), and ${node} could not be unfenced immediately: ${messageOf(undoError)}`,
    'Check both clusters and the network between them and the workers. Then check rollgate status, and retry.',
    { cause: error },
  );

const lateError = (reason: string): RollgateError =>
  new RollgateError(
    'FENCE_LATE',
    `could not switch writes to the other cluster: ${reason}`,
    'The active cluster is still accepting writes. Retry when write traffic is lower, or allow a longer pause than cutover.maxWritePause with: rollgate retry CLUSTER --max-write-pause DURATION',
  );
