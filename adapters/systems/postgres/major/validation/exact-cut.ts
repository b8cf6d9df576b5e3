import { randomInt } from 'node:crypto';
import type { ClientBase } from 'pg';
import { formatMs } from '../../../../../core/format.js';
import type { Direction, EffectContext, Side } from '../../../../../core/index.js';
import { receiverOf, RollgateError, senderOf } from '../../../../../core/index.js';
import { poll, sleep, waitUntil } from '../../../../util/poll.js';
import { clearStatsSnapshot } from '../../server/end-sessions.js';
import { streamName } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { currentDatabaseOid, yieldsRows, scalar } from '../../server/query.js';
import type { DedicatedSession } from '../../server/sessions.js';
import { findMarkerTable } from '../bookkeeping.js';
import { blocksShareLock } from '../cutover/clients.js';
import { beginSnapshot } from '../held-snapshot.js';
import type { Servers } from '../servers.js';
import { readSlot } from '../stream/publication.js';
import {
  cutLock,
  ensureCutTrigger,
  type ExportedSnapshot,
  exportSnapshot,
  flushWal,
  lockAndMark,
  type SnapshotAtLsn,
  type LockOptions,
  openCutSession,
  openLockSession,
} from './cut-locks.js';
import { publishedTables } from './row-hash.js';
import { isAdditional } from '../databases/scope.js';
import { withJournal } from '../ddl/journal.js';
import { isApplying } from '../stream/subscription.js';

interface CutOptions {
  readonly name: string;
  readonly direction: Direction;
  readonly maxWritePauseMs: number;
  readonly timeoutMs: number;
}

/** Snapshots of both clusters at the same LSN. They are valid only while the exporting sessions are open. */
export interface ExactCut {
  readonly position: string;
  readonly exported: Readonly<Record<Side, ExportedSnapshot>>;
  /** The longest time for which writes were blocked, including in failed attempts. */
  readonly writePauseMs: number;
  readonly at: string;
}

/** The duration of a typical transaction. Initially, locks are not requested while an older one is open. */
const typicalTxMs = 20;
/**
 * The time limit for acquiring all locks. It is below the default `deadlock_timeout` of 1 s, so that a
 * deadlock aborts this attempt instead of a client's transaction.
 */
const maxLockMs = 800;
/**
 * The idle time after which the server terminates the session of a stalled worker, which releases its lock.
 */
const idleTimeoutMs = 10_000;

/**
 * Takes a cut, a pair of snapshots with identical data, while replication is running.
 *
 * Writes on the sender are blocked briefly while its tables are locked, its snapshot is exported and a marker
 * row is inserted. The receiver's apply worker then pauses at that marker while its snapshot is exported.
 * Transactions are applied in commit order, so both snapshots contain exactly those before the marker.
 * https://www.postgresql.org/docs/17/logical-replication.html
 * @param keep called with the cut while the snapshots can still be imported
 * @throws CUT_REFUSED if no attempt succeeds in time
 * @throws SYSTEM_UNREACHABLE
 */
export async function takeExactCut<T>(
  servers: Servers,
  options: CutOptions,
  ctx: EffectContext,
  keep: (cut: ExactCut) => Promise<T>,
): Promise<T> {
  const { direction, maxWritePauseMs, timeoutMs } = options;
  const stream = streamName(direction);
  const [sender, receiver] = [servers[senderOf(direction)], servers[receiverOf(direction)]];
  const deadline = performance.now() + timeoutMs;

  const slot = await sender.withClient((client) => readSlot(client, stream));
  // Without the slot, no marker can arrive, even though the apply worker keeps trying to connect.
  if (!slot)
    throw cutError(
      options,
      `replication slot ${stream} is missing on ${sender.node} (it was dropped or lost in a failover), so replication cannot resume${direction === 'forward' ? ' and you must roll back and start the upgrade again' : ''}`,
    );
  const markers = await sender.withClient((client) => findMarkerTable(client, direction));
  await receiver.withClient((client) => ensureCutTrigger(client, markers));
  const isRunning = (): Promise<boolean> => receiver.withClient((client) => isApplying(client, stream));
  const isStreaming = await waitUntil(isRunning, { timeoutMs, pollMs: 20 }, ctx);
  if (!isStreaming)
    throw cutError(options, `subscription ${stream} is not applying changes on ${receiver.node}`);
  const published = await sender.withClient(async (client) => {
    // Delete the markers of earlier cuts and failed attempts.
    await client.query(`DELETE FROM ${markers} WHERE starts_with(name, $1)`, [markerPrefix]);
    return publishedTables(client, stream);
  });
  if (published.length === 0 && !isAdditional(sender.cluster))
    throw cutError(options, `publication ${stream} on ${sender.node} has no tables`);
  const tables = await sender.withClient((client) => withJournal(client, published));

  let longestMs = 0;
  for (let tries = 0; ; tries++) {
    const maxAgeMs = maxWritePauseMs / 4;
    const minAgeMs = Math.min(maxAgeMs, typicalTxMs * 2 ** tries);
    const writer = await waitForQuiet(sender, tables, { minAgeMs, maxAgeMs, deadline }, ctx);
    if (writer) throw cutError(options, describeWriter(writer, sender.node));
    const attempt = await attemptCut(
      { sender, receiver },
      { tables, markers, maxWritePauseMs, lockTimeoutMs: Math.max(typicalTxMs, minAgeMs), deadline },
      ctx,
      (locked, applied, pauseMs) =>
        keep({
          position: locked.position,
          exported:
            direction === 'forward'
              ? { source: locked, destination: applied }
              : { source: applied, destination: locked },
          writePauseMs: Math.max(longestMs, pauseMs),
          at: new Date().toISOString(),
        }),
    );
    if (attempt.kind === 'made') return attempt.value;
    longestMs = Math.max(longestMs, attempt.pauseMs);
    if (performance.now() >= deadline) throw cutError(options, attempt.reason);
    // Back off, so that the blocking transaction and the queued writers can finish.
    await sleep(typicalTxMs + 5 * attempt.pauseMs * Math.random(), ctx.signal);
  }
}

/** Distinguishes validation markers from those of the cutover. */
const markerPrefix = 'cut/';

type Attempt<T> =
  | { readonly kind: 'made'; readonly value: T }
  | { readonly kind: 'given-up'; readonly reason: string; readonly pauseMs: number };

/**
 * Makes one attempt with four sessions. On the sender, `locker` blocks writes while `exporter` takes the
 * snapshot. On the receiver, `gate` holds the lock that pauses the apply worker while `reader` takes the
 * snapshot.
 */
async function attemptCut<T>(
  { sender, receiver }: { sender: Server; receiver: Server },
  options: LockOptions & { maxWritePauseMs: number; deadline: number },
  ctx: EffectContext,
  keep: (locked: SnapshotAtLsn, applied: ExportedSnapshot, pauseMs: number) => Promise<T>,
): Promise<Attempt<T>> {
  const { maxWritePauseMs, deadline } = options;
  const opened: DedicatedSession[] = [];
  const open = async (server: Server, timeouts: Record<string, number>): Promise<DedicatedSession> => {
    const session = await openCutSession(server, timeouts);
    opened.push(session);
    return session;
  };
  try {
    // These server-side timeouts release the table locks if the worker stalls.
    const lockTimeouts = {
      statement_timeout: Math.min(maxLockMs, maxWritePauseMs / 2),
      idle_in_transaction_session_timeout: maxWritePauseMs / 2,
      transaction_timeout: maxWritePauseMs,
    };
    const noTimeouts = { idle_in_transaction_session_timeout: 0, transaction_timeout: 0 };
    const gate = await openLockSession(receiver, idleTimeoutMs);
    opened.push(gate);
    const reader = await open(receiver, noTimeouts);
    const exporter = await open(sender, noTimeouts);
    const locker = await open(sender, lockTimeouts);
    // Each attempt uses a new name, so that the apply worker does not stop at the marker of a failed one.
    const marker = `${markerPrefix}${randomInt(2 ** 47).toString(36)}`;
    // The apply worker waits at this marker until the lock is released.
    await gate.client.query('SELECT pg_advisory_lock($1, hashtext($2))', [cutLock, marker]);
    await exporter.client.query(beginSnapshot);

    const startedAt = performance.now();
    const locked = await lockAndMark({ locker, exporter }, marker, options);
    const pauseMs = performance.now() - startedAt;
    if (!locked) {
      const reason = `the tables on ${sender.node} could not be locked within ${maxWritePauseMs} ms`;
      return { kind: 'given-up', reason, pauseMs };
    }
    await flushWal(locker);
    const applied = await snapshotAtMarker({ gate, reader }, { marker, deadline }, ctx);
    if (!applied) {
      const reason = `${receiver.node} did not catch up with ${sender.node} in time, because replication is lagging or has stopped`;
      return { kind: 'given-up', reason, pauseMs };
    }
    return { kind: 'made', value: await keep(locked, applied, pauseMs) };
  } finally {
    await Promise.all(opened.map((session) => session.end()));
  }
}

function cutError({ name, timeoutMs }: CutOptions, reason: string): RollgateError {
  return new RollgateError(
    'CUT_REFUSED',
    `could not take matching snapshots of both clusters (consistency point ${name}) within ${timeoutMs} ms: ${reason}`,
    'rollgate has released its table locks. Fix the reported cause or wait for lower write traffic, then retry. To raise cutover.maxWritePause in a blocked run, use: rollgate retry CLUSTER --max-write-pause DURATION',
  );
}

function describeWriter({ pid, application, ageMs }: Writer, node: string): string {
  const subject = pid === null ? application : `pid ${pid} (${application})`;
  return `${subject} on ${node} holds a table lock in a transaction that has been open for ${formatMs(ageMs)}, and waiting for that lock would block other writes`;
}

/** A transaction that holds a lock that conflicts with a SHARE lock. */
interface Writer {
  /** The backend's PID, or `null` for a prepared transaction. */
  readonly pid: number | null;
  readonly application: string;
  readonly ageMs: number;
  /** Whether it is an autovacuum worker that may be interrupted. */
  readonly yields: boolean;
}

/** How long autovacuum may run before it is terminated. This matches the default `deadlock_timeout`. */
const vacuumMs = 1000;

/** Returns the oldest transaction that would block a SHARE lock on any of the tables. */
async function oldestWriter(client: ClientBase, tables: readonly string[]): Promise<Writer | undefined> {
  const { rows } = await client.query<Writer>(
    `SELECT l.pid, coalesce(nullif(a.application_name, ''), a.backend_type, 'prepared transaction') AS application,
            (extract(epoch FROM clock_timestamp() - coalesce(a.xact_start, p.prepared)) * 1000)::float8 AS "ageMs",
            coalesce(a.backend_type = 'autovacuum worker' AND a.query NOT LIKE '%to prevent wraparound%', false)
              AS yields
       FROM pg_locks l
       LEFT JOIN pg_stat_activity a ON a.pid = l.pid
       LEFT JOIN pg_prepared_xacts p ON l.pid IS NULL AND l.virtualtransaction = '-1/' || p.transaction
      WHERE l.locktype = 'relation' AND l.granted AND ${blocksShareLock}
        AND l.database = ${currentDatabaseOid}
        AND l.relation = ANY (SELECT to_regclass(name) FROM unnest($1::text[]) AS name)
      ORDER BY coalesce(a.xact_start, p.prepared) LIMIT 1`,
    [tables],
  );
  return rows[0];
}

/**
 * Waits until all write transactions are young enough for a lock to be granted quickly, because other writers
 * queue behind a pending lock. The tolerated age doubles every 500 ms, from `minAgeMs` up to `maxAgeMs`.
 * @returns the writer that still blocks at the deadline, if any
 */
function waitForQuiet(
  server: Server,
  tables: readonly string[],
  { minAgeMs, maxAgeMs, deadline }: { minAgeMs: number; maxAgeMs: number; deadline: number },
  ctx: EffectContext,
): Promise<Writer | undefined> {
  const startedAt = performance.now();
  const findBlocker = async (): Promise<Writer | undefined> => {
    const writer = await server.withClient((client) => oldestWriter(client, tables));
    const now = performance.now();
    const toleratedMs = Math.min(maxAgeMs, minAgeMs * 2 ** Math.floor((now - startedAt) / 500));
    if (writer === undefined || writer.ageMs <= toleratedMs) return undefined;
    if (now < deadline && writer.yields && writer.ageMs > vacuumMs)
      await server.withClient((client) => terminateAutovacuum(client, writer));
    return writer;
  };
  const details = (writer?: Writer): unknown => ({ waitsFor: writer?.pid });
  return poll(findBlocker, (writer) => !writer, { timeoutMs: deadline - startedAt, pollMs: 5, details }, ctx);
}

/**
 * PostgreSQL cancels autovacuum only after a lock wait of `deadlock_timeout`, which a cut never reaches. The
 * worker is terminated, because a function of the table owner can ignore a cancellation.
 * https://www.postgresql.org/docs/17/routine-vacuuming.html#AUTOVACUUM
 */
async function terminateAutovacuum(client: ClientBase, { pid }: Writer): Promise<void> {
  await client.query(
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid = $1 AND backend_type = 'autovacuum worker'",
    [pid],
  );
}

/**
 * Waits until the apply worker blocks on the advisory lock that `gate` holds for the marker, exports the
 * receiver's snapshot, and releases the lock.
 * @returns `undefined` if the marker does not arrive in time
 */
async function snapshotAtMarker(
  { gate, reader }: { gate: DedicatedSession; reader: DedicatedSession },
  { marker, deadline }: { marker: string; deadline: number },
  ctx: EffectContext,
): Promise<ExportedSnapshot | undefined> {
  await reader.client.query(beginSnapshot);
  let attempts = 0;
  const hasArrived = async (): Promise<boolean> => {
    if (attempts++ > 0) await clearStatsSnapshot(gate.client);
    return isWaiting(gate, marker);
  };
  const details = (): unknown => ({ waitsFor: 'marker' });
  const options = { timeoutMs: deadline - performance.now(), pollMs: 2, details };
  if (!(await waitUntil(hasArrived, options, ctx))) return undefined;
  const exported = await exportSnapshot(reader);
  const unlock = 'SELECT pg_advisory_unlock($1, hashtext($2))';
  const wasHeld = await scalar<boolean>(gate.client, unlock, [cutLock, marker]);
  // A successful unlock proves that the lock was held throughout, so nothing was applied during the export.
  return wasHeld === true ? exported : undefined;
}

/**
 * Returns whether the apply worker is waiting at a marker. `classid` and `objid` are the advisory lock's two
 * keys. https://www.postgresql.org/docs/17/view-pg-locks.html
 */
const isWaiting = ({ client }: DedicatedSession, marker: string): Promise<boolean> =>
  yieldsRows(
    client,
    `SELECT FROM pg_locks l JOIN pg_stat_activity a USING (pid)
      WHERE l.locktype = 'advisory' AND NOT l.granted AND l.objsubid = 2
        AND l.classid = $1::oid AND l.objid = (hashtext($2)::bigint & 4294967295)::oid
        AND l.database = ${currentDatabaseOid}
        AND a.backend_type LIKE 'logical replication %'`,
    [cutLock, marker],
  );
