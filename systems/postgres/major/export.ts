import { duration } from '../../../core/format.js';
import type { EffectContext, ExportCut, MigrationFacet, Position, TableSize } from '../../../core/index.js';
import { RollgateError } from '../../../core/index.js';
import { sleepUnlessAborted, waitUntil } from '../../../util/poll.js';
import { bookkeeping, streamName } from '../server/objects.js';
import { parseLsn, primaryOf, type Server } from '../server/primary.js';
import { columnOf, hasSqlState, queryRow } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { dropFacts, readFact, writeFact } from './bookkeeping.js';
import { receiveOnly, requireCopy } from './copy-lane.js';
import { findHeld, holdSnapshot, releaseHeld, tryAdvisoryLock } from './held-snapshot.js';
import { longSession } from './long-session.js';
import { boundKeptWal, type RoomForWal } from './stream/kept-wal.js';
import { dropSlot, makePublication, readSlot, replicatedTables } from './stream/publication.js';

/** The snapshot of the export is held under this name, and recorded on the source as the fact of this name. */
export const exportName = 'export';
/** Fact on the source: the tables of the export and their sizes at that time. */
const tablesFact = 'exported-tables';

interface ExportDeps {
  readonly sessions: Sessions;
  readonly room?: RoomForWal;
  /** How long a slot waits for open write transactions, ms; default 60 s. */
  readonly timeoutMs?: number;
}

/**
 * Publication, slot, held snapshot, in this order, and a record of them. What is there of an attempt that ended
 * before its record is made anew, because nobody knows from where on its slot keeps changes for its snapshot.
 */
export const createExport =
  ({ sessions, room, timeoutMs = 60_000 }: ExportDeps): MigrationFacet['exportAt'] =>
  async ({ source, destination }, ctx) => {
    const server = await primaryOf(sessions, source);
    return oneAtATime(server, ctx, async () => {
      await makePublication(sessions, source, 'forward', ctx);
      const there = await readExport(server);
      if (there) {
        await receiveOnly(sessions, destination, there, ctx);
        return there;
      }
      await requireCopy(sessions, destination);
      // The record first: without it the rest is nothing but residue.
      await server.on(async (client) => {
        await dropFacts(client, [exportName, tablesFact]);
        await dropSlot(client, streamName('forward'), ctx);
      });
      await releaseHeld(server, exportName);
      return withSlotSnapshot(server, streamName('forward'), timeoutMs, ctx, async (made) => {
        const id = await holdSnapshot(server, exportName, ctx, { import: made.snapshot });
        const tables = await server.on(replicatedTables);
        const cut = { position: made.position, snapshot: { id }, at: new Date().toISOString() };
        // Before the record: once that is there, the destination holds nothing of another export.
        await receiveOnly(sessions, destination, cut, ctx);
        await server.on(async (client) => {
          await writeFact(client, tablesFact, tables);
          await writeFact(client, exportName, cut);
        });
        const most = await room?.(server, ctx);
        if (most !== undefined) await boundKeptWal(server, 'forward', most);
        return cut;
      });
    });
  };

/** The recorded export, as long as the source has everything of it. */
async function readExport(source: Server): Promise<ExportCut | undefined> {
  const held = await findHeld(source, exportName);
  return source.on(async (client) => {
    const cut = await readFact<ExportCut>(client, exportName);
    const slot = await readSlot(client, streamName('forward'));
    return cut && slot && !slot.lost && held === cut.snapshot.id ? cut : undefined;
  });
}

/**
 * By their sizes at the export, so that a copy is gone on with in the parts that it was begun with.
 * @throws MIGRATION_RESTART
 */
export async function exportedTables(source: Server): Promise<readonly TableSize[]> {
  const found = await source.on((client) => readFact<readonly TableSize[]>(client, tablesFact));
  if (found === undefined) throw restart(source.node);
  return found;
}

/** @throws MIGRATION_RESTART unless the source has everything of this very export still */
export async function requireExport(source: Server, cut?: ExportCut): Promise<ExportCut> {
  const there = await readExport(source);
  if (there && (cut === undefined || there.position.text === cut.position.text)) return there;
  throw restart(source.node, cut);
}

export const restart = (node: string, cut?: ExportCut, cause?: unknown): RollgateError =>
  new RollgateError(
    'MIGRATION_RESTART',
    `${node} no longer has the snapshot or replication slot for the initial copy${cut === undefined ? '' : ` at LSN ${cut.position.text}`} (possible causes: a restart, a failover, a terminated session, or the WAL retention limit)`,
    'Retry the run to copy all data again from a new snapshot.',
    { cause },
  );

/** Of two attempts the later one waits until the session of the earlier one has ended. */
const oneAtATime = <T>(source: Server, ctx: EffectContext, body: () => Promise<T>): Promise<T> =>
  longSession(source, ctx, { name: 'export' }, async (client) => {
    const lock = (): Promise<boolean> => tryAdvisoryLock(client, bookkeeping, exportName);
    if (await waitUntil(lock, { timeoutMs: 30_000, pollMs: 100 }, ctx)) return body();
    throw new RollgateError(
      'CUT_REFUSED',
      `another attempt is still exporting a snapshot on ${source.node}`,
      'No action is needed. rollgate retries automatically.',
    );
  });

interface SlotSnapshot {
  /** Every change that is not in the snapshot comes from here on. */
  readonly position: Position;
  /** Id of the exported snapshot. */
  readonly snapshot: string;
}

const pollMs = 250;

/**
 * Make a logical slot and give `body` the snapshot of the moment from which on it keeps changes; the snapshot is gone
 * when `body` returns. The server waits for every transaction that writes at the moment, at most `timeoutMs`; a slot
 * that could not be made is not there.
 * https://www.postgresql.org/docs/17/protocol-replication.html#PROTOCOL-REPLICATION-CREATE-REPLICATION-SLOT
 * @throws CUT_REFUSED naming the transactions that were in the way; SYSTEM_UNREACHABLE
 */
export async function withSlotSnapshot<T>(
  server: Server,
  slot: string,
  timeoutMs: number,
  ctx: EffectContext,
  body: (made: SlotSnapshot) => Promise<T>,
): Promise<T> {
  const session = { name: 'export', config: { replication: 'database' } };
  return longSession(server, ctx, session, async (client, pid) => {
    let inTheWay: readonly string[] = [];
    let late = false;
    const ends = Date.now() + timeoutMs;
    const watch = async (): Promise<void> => {
      inTheWay = await waitedFor(server, pid);
      if (Date.now() < ends || late) return;
      late = true;
      await server.on((other) => other.query('SELECT pg_cancel_backend($1)', [pid]));
    };
    const row = await whileWatched(
      // The older way to say it, which every version takes.
      queryRow<{ consistent_point: string; snapshot_name: string }>(
        client,
        `CREATE_REPLICATION_SLOT ${slot} LOGICAL pgoutput EXPORT_SNAPSHOT`,
      ),
      watch,
    ).catch((error: unknown) => {
      if (!late || !hasSqlState(error, 'query_canceled')) throw error;
      const who = inTheWay.length === 0 ? 'an unidentified transaction' : inTheWay.join(', ');
      throw new RollgateError(
        'CUT_REFUSED',
        `could not create a replication slot on ${server.node} within ${duration(timeoutMs)}: blocked by ${who}`,
        `Finish the long-running transactions or terminate them with pg_terminate_backend(), then retry. Read-only transactions do not block slot creation.`,
        { cause: error },
      );
    });
    return body({ position: parseLsn(row.consistent_point), snapshot: row.snapshot_name });
  });
}

/** `watch` has ended when this returns; when it fails so does this. */
async function whileWatched<T>(work: Promise<T>, watch: () => Promise<void>): Promise<T> {
  const done = new AbortController();
  const watching = (async () => {
    while (await sleepUnlessAborted(pollMs, done.signal)) await watch();
    return work;
  })();
  try {
    return await Promise.race([work, watching]);
  } finally {
    done.abort();
    await Promise.allSettled([watching]);
  }
}

/** Who the backend waits for, the oldest first: pid, application and age of each. */
const waitedFor = (server: Server, pid: number): Promise<string[]> =>
  server.on((client) =>
    columnOf(
      client,
      `SELECT format('pid %s (%s, open for %s s, %s)', a.pid,
                     coalesce(nullif(a.application_name, ''), a.usename, a.backend_type),
                     round(extract(epoch FROM clock_timestamp() - a.xact_start)), a.state)
         FROM unnest(pg_blocking_pids($1)) AS b (pid) JOIN pg_stat_activity a ON a.pid = b.pid
        UNION ALL
       SELECT format('prepared transaction %s (open for %s s)', p.gid,
                     round(extract(epoch FROM clock_timestamp() - p.prepared)))
         FROM pg_prepared_xacts p JOIN pg_locks held ON held.locktype = 'transactionid' AND held.granted
                                       AND held.transactionid = p.transaction
         JOIN pg_locks w ON w.pid = $1 AND NOT w.granted AND w.transactionid = held.transactionid`,
      [pid],
    ),
  );
