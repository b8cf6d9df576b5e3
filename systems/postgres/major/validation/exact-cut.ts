import { randomInt } from 'node:crypto';
import type { ClientBase } from 'pg';
import { formatMs } from '../../../../core/format.js';
import type { Direction, EffectContext, Side } from '../../../../core/index.js';
import { receiverOf, RollgateError, senderOf } from '../../../../core/index.js';
import { poll, sleep, waitUntil } from '../../../../util/poll.js';
import { forgetActivity } from '../../server/end-sessions.js';
import { streamName } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { currentDatabaseOid, finds, scalar } from '../../server/query.js';
import type { OwnSession } from '../../server/sessions.js';
import { markersOf } from '../bookkeeping.js';
import { blocksShareLock } from '../cutover/clients.js';
import { beginSnapshot } from '../held-snapshot.js';
import type { Servers } from '../servers.js';
import { readSlot } from '../stream/publication.js';
import {
  cutLock,
  ensureCutTrigger,
  type Exported,
  exportSnapshot,
  flushLog,
  lockAndMark,
  type LockedMoment,
  type LockOptions,
  openCutSession,
  openLockSession,
} from './locked-moment.js';
import { publishedTables } from './row-hash.js';

interface CutOptions {
  readonly name: string;
  readonly direction: Direction;
  readonly maxWritePauseMs: number;
  readonly timeoutMs: number;
}

/** Both copies at one position, as long as the sessions that have exported them are open. */
export interface ExactCut {
  readonly position: string;
  readonly exported: Readonly<Record<Side, Exported>>;
  /** The longest that writers have waited, ms; attempts that were given up count. */
  readonly writePauseMs: number;
  readonly at: string;
}

/** A transaction of ordinary length, ms; behind one that has taken longer nobody is made to queue. */
const ordinaryMs = 20;
/**
 * All locks are had by then or given up, ms: a writer that waits for us while we wait for it must not wait for
 * `deadlock_timeout` (1 s by default), or the server may end the writer instead.
 */
const mostLockMs = 800;
/** A session of ours that we neither use nor end: the server ends it after so long, and what it has locked is free. */
const forgottenMs = 10_000;

/**
 * Both sides at exactly the same position while the stream flows. Writers of the sender wait while its tables are
 * locked, its snapshot is taken and a marker is written; the receiver stands at the marker while its snapshot is taken.
 * Everything that was committed before the lock comes before the marker, and the receiver applies in that order:
 * https://www.postgresql.org/docs/17/logical-replication.html
 *
 * @param keep is given the cut while the snapshots are there
 * @throws CUT_REFUSED when there was no such moment in time; SYSTEM_UNREACHABLE
 */
export async function exactCut<T>(
  servers: Servers,
  options: CutOptions,
  ctx: EffectContext,
  keep: (cut: ExactCut) => Promise<T>,
): Promise<T> {
  const { direction, maxWritePauseMs, timeoutMs } = options;
  const stream = streamName(direction);
  const [sender, receiver] = [servers[senderOf(direction)], servers[receiverOf(direction)]];
  const until = performance.now() + timeoutMs;

  const slot = await sender.on((client) => readSlot(client, stream));
  // A marker would never arrive, though a worker of the receiver goes on trying to connect.
  if (!slot)
    throw refused(
      options,
      `replication slot ${stream} is missing on ${sender.node} (it was dropped or lost in a failover), so replication cannot resume${direction === 'forward' ? ' and you must roll back and start the upgrade again' : ''}`,
    );
  const markers = await sender.on((client) => markersOf(client, direction));
  await receiver.on((client) => ensureCutTrigger(client, markers));
  const isRunning = (): Promise<boolean> => receiver.on((client) => isApplying(client, stream));
  const flows = await waitUntil(isRunning, { timeoutMs, pollMs: 20 }, ctx);
  if (!flows) throw refused(options, `subscription ${stream} is not applying changes on ${receiver.node}`);
  const tables = await sender.on(async (client) => {
    // Of cuts before, also of those that were given up.
    await client.query(`DELETE FROM ${markers} WHERE starts_with(name, $1)`, [markerPrefix]);
    return publishedTables(client, stream);
  });
  if (tables.length === 0) throw refused(options, `publication ${stream} on ${sender.node} has no tables`);

  let longestMs = 0;
  for (let tries = 0; ; tries++) {
    const mostMs = maxWritePauseMs / 4;
    const patienceMs = Math.min(mostMs, ordinaryMs * 2 ** tries);
    const writer = await waitForQuiet(sender, tables, { patienceMs, mostMs, until }, ctx);
    if (writer) throw refused(options, describe(writer, sender.node));
    const attempt = await attemptCut(
      { sender, receiver },
      { tables, markers, maxWritePauseMs, lockTimeoutMs: Math.max(ordinaryMs, patienceMs), until },
      ctx,
      (moment, stood, pauseMs) =>
        keep({
          position: moment.position,
          exported:
            direction === 'forward'
              ? { source: moment, destination: stood }
              : { source: stood, destination: moment },
          writePauseMs: Math.max(longestMs, pauseMs),
          at: new Date().toISOString(),
        }),
    );
    if (attempt.kind === 'made') return attempt.value;
    longestMs = Math.max(longestMs, attempt.pauseMs);
    if (performance.now() >= until) throw refused(options, attempt.why);
    // Whoever was in the way, and whoever has waited for us, goes first.
    await sleep(ordinaryMs + 5 * attempt.pauseMs * Math.random(), ctx.signal);
  }
}

/** By this, markers of cuts are known among others. */
const markerPrefix = 'cut/';

type Attempt<T> =
  | { readonly kind: 'made'; readonly value: T }
  | { readonly kind: 'given-up'; readonly why: string; readonly pauseMs: number };

async function attemptCut<T>(
  { sender, receiver }: { sender: Server; receiver: Server },
  options: LockOptions & { maxWritePauseMs: number; until: number },
  ctx: EffectContext,
  keep: (moment: LockedMoment, stood: Exported, pauseMs: number) => Promise<T>,
): Promise<Attempt<T>> {
  const { maxWritePauseMs, until } = options;
  const opened: OwnSession[] = [];
  const open = async (on: Server, bounds: Record<string, number>): Promise<OwnSession> => {
    const session = await openCutSession(on, bounds);
    opened.push(session);
    return session;
  };
  try {
    // What stays locked when our process stops answering ends with these bounds of the server.
    const lockBounds = {
      statement_timeout: Math.min(mostLockMs, maxWritePauseMs / 2),
      idle_in_transaction_session_timeout: maxWritePauseMs / 2,
      transaction_timeout: maxWritePauseMs,
    };
    const snapshotBounds = { idle_in_transaction_session_timeout: 0, transaction_timeout: 0 };
    const gate = await openLockSession(receiver, forgottenMs);
    opened.push(gate);
    const reader = await open(receiver, snapshotBounds);
    const exporter = await open(sender, snapshotBounds);
    const locker = await open(sender, lockBounds);
    // One name for each attempt: a marker of one that was given up holds up nobody.
    const marker = `${markerPrefix}${randomInt(2 ** 47).toString(36)}`;
    // The apply worker waits at this marker until the lock is released.
    await gate.client.query('SELECT pg_advisory_lock($1, hashtext($2))', [cutLock, marker]);
    await exporter.client.query(beginSnapshot);

    const began = performance.now();
    const moment = await lockAndMark({ locker, exporter }, marker, options);
    const pauseMs = performance.now() - began;
    if (!moment) {
      return {
        kind: 'given-up',
        why: `the tables on ${sender.node} could not be locked within ${maxWritePauseMs} ms`,
        pauseMs,
      };
    }
    await flushLog(locker);
    const stood = await snapshotAtMarker({ gate, reader }, { marker, until }, ctx);
    if (!stood) {
      const why = `${receiver.node} did not catch up with ${sender.node} in time, because replication is lagging or has stopped`;
      return { kind: 'given-up', why, pauseMs };
    }
    return { kind: 'made', value: await keep(moment, stood, pauseMs) };
  } finally {
    await Promise.all(opened.map((session) => session.end()));
  }
}

function refused({ name, timeoutMs }: CutOptions, why: string): RollgateError {
  return new RollgateError(
    'CUT_REFUSED',
    `could not take matching snapshots of both clusters (consistency point ${name}) within ${timeoutMs} ms: ${why}`,
    'rollgate has released its table locks. Fix the reported cause, wait for lower write traffic, or raise cutover.maxWritePause. Then retry.',
  );
}

function describe({ pid, application, ageMs }: Writer, node: string): string {
  const who = pid === null ? application : `pid ${pid} (${application})`;
  return `${who} on ${node} holds a table lock in a transaction that has been open for ${formatMs(ageMs)}, and waiting for that lock would block other writes`;
}

/** A transaction that holds what a SHARE lock has to wait for. */
interface Writer {
  /** `null`: a prepared transaction, which has no session. */
  readonly pid: number | null;
  readonly application: string;
  readonly ageMs: number;
  /** An automatic VACUUM or ANALYZE that makes room for whoever waits for it. */
  readonly yields: boolean;
}

/** How long an automatic VACUUM is waited for before it is asked to go, ms: as PostgreSQL itself does by default. */
const vacuumMs = 1000;

/** The oldest transaction that a SHARE lock on any of the tables would have to wait for now. */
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
 * Wait until nobody has been writing for longer than a while, so that a lock that is asked for then is had at once:
 * every other writer queues behind one that waits. The while gets longer, from 20 ms to `mostMs`, when there is no such
 * moment.
 * @returns the writer that was still there at the end of the time, if any
 */
function waitForQuiet(
  server: Server,
  tables: readonly string[],
  { patienceMs, mostMs, until }: { patienceMs: number; mostMs: number; until: number },
  ctx: EffectContext,
): Promise<Writer | undefined> {
  const began = performance.now();
  const findBlocker = async (): Promise<Writer | undefined> => {
    const writer = await server.on((client) => oldestWriter(client, tables));
    const now = performance.now();
    const patience = Math.min(mostMs, patienceMs * 2 ** Math.floor((now - began) / 500));
    if (writer === undefined || writer.ageMs <= patience) return undefined;
    if (now < until && writer.yields && writer.ageMs > vacuumMs)
      await server.on((client) => endVacuum(client, writer));
    return writer;
  };
  const details = (writer?: Writer): unknown => ({ waitsFor: writer?.pid });
  return poll(findBlocker, (writer) => !writer, { timeoutMs: until - began, pollMs: 5, details }, ctx);
}

/**
 * As the server does it for whoever waits for such a lock longer than `deadlock_timeout`; we never wait that long. A
 * function of the table's owner may go on after a request to cancel, but not after one to end.
 * https://www.postgresql.org/docs/17/routine-vacuuming.html#AUTOVACUUM
 */
async function endVacuum(client: ClientBase, { pid }: Writer): Promise<void> {
  await client.query(
    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid = $1 AND backend_type = 'autovacuum worker'",
    [pid],
  );
}

/** Whether a subscription is there and its worker at work. */
const isApplying = (client: ClientBase, subscription: string): Promise<boolean> =>
  finds(
    client,
    `SELECT FROM pg_stat_subscription w JOIN pg_subscription s ON s.oid = w.subid
       JOIN pg_database d ON d.oid = s.subdbid AND d.datname = current_database()
      WHERE s.subname = $1 AND w.pid IS NOT NULL`,
    [subscription],
  );

/**
 * Wait until the receiver stands at the marker, take its snapshot there, and let it go on.
 * @returns `undefined` when it has not come to the marker in time
 */
async function snapshotAtMarker(
  { gate, reader }: { gate: OwnSession; reader: OwnSession },
  { marker, until }: { marker: string; until: number },
  ctx: EffectContext,
): Promise<Exported | undefined> {
  await reader.client.query(beginSnapshot);
  let attempts = 0;
  const hasArrived = async (): Promise<boolean> => {
    if (attempts++ > 0) await forgetActivity(gate.client);
    return isWaiting(gate, marker);
  };
  const options = {
    timeoutMs: until - performance.now(),
    pollMs: 2,
    details: () => ({ waitsFor: 'marker' }),
  };
  if (!(await waitUntil(hasArrived, options, ctx))) return undefined;
  const exported = await exportSnapshot(reader);
  const unlock = 'SELECT pg_advisory_unlock($1, hashtext($2))';
  const stood = await scalar<boolean>(gate.client, unlock, [cutLock, marker]);
  // It was closed until now: nothing was applied while the snapshot was taken.
  return stood === true ? exported : undefined;
}

/** https://www.postgresql.org/docs/17/view-pg-locks.html: the two keys of an advisory lock are classid and objid. */
const isWaiting = ({ client }: OwnSession, marker: string): Promise<boolean> =>
  finds(
    client,
    `SELECT FROM pg_locks l JOIN pg_stat_activity a USING (pid)
      WHERE l.locktype = 'advisory' AND NOT l.granted AND l.objsubid = 2
        AND l.classid = $1::oid AND l.objid = (hashtext($2)::bigint & 4294967295)::oid
        AND l.database = ${currentDatabaseOid}
        AND a.backend_type LIKE 'logical replication %'`,
    [cutLock, marker],
  );
