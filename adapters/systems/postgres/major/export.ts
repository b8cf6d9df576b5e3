import { duration } from '../../../../core/format.js';
import type {
  EffectContext,
  ExportCut,
  MigrationFacet,
  Position,
  TableSize,
} from '../../../../core/index.js';
import { RollgateError } from '../../../../core/index.js';
import { sleepUnlessAborted, waitUntil } from '../../../util/poll.js';
import { bookkeeping, streamName } from '../server/objects.js';
import { parseLsn, locatePrimary, type Server } from '../server/primary.js';
import { queryValues, hasSqlState, queryRow } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { dropFacts, readFact, writeFact } from './bookkeeping.js';
import { resetTargetFor, requireResettable } from './copy-lane.js';
import { findHeldSnapshot, holdSnapshot, releaseSnapshot, tryAdvisoryLock } from './held-snapshot.js';
import { longSession } from './long-session.js';
import { limitRetainedWal, type WalLimit } from './stream/wal-retention.js';
import { dropSlot, ensurePublications, readSlot, replicatedTables } from './stream/publication.js';
import { slotName } from './databases/scope.js';
import { readSnapshot } from './validation/row-hash.js';

/*
 * The export consists of a snapshot of the source for the initial copy, and a replication slot that retains
 * exactly the changes after that snapshot.
 */

/** The name of the held snapshot, and of the fact on the source that records it. */
export const exportName = 'export';
/** The fact on the source that lists the tables and their sizes at the time of the export. */
const tablesFact = 'exported-tables';

interface ExportDeps {
  readonly sessions: Sessions;
  /** Returns how much WAL the slot may retain before a watchdog drops it. By default, there is no limit. */
  readonly walLimit?: WalLimit;
  /** How long slot creation waits for open write transactions. Defaults to 60 s. */
  readonly timeoutMs?: number;
}

/**
 * Creates the publication, the slot and the held snapshot, in that order, and then records them. A retry
 * reuses a recorded export. It recreates an unrecorded one, because its slot and snapshot are not known to
 * match.
 */
export const createExport =
  ({ sessions, walLimit, timeoutMs = 60_000 }: ExportDeps): MigrationFacet['exportAt'] =>
  async ({ source, destination }, ctx) => {
    const server = await locatePrimary(sessions, source);
    return withExportLock(server, ctx, async () => {
      await ensurePublications(sessions, source, 'forward', ctx);
      const existing = await readExport(server);
      if (existing) {
        await resetTargetFor(sessions, destination, existing, ctx);
        return existing;
      }
      // Before dropping the slot, verify that the target holds nothing but copied rows and may be emptied.
      await requireResettable(sessions, destination);
      // Delete the record first, so that an interruption cannot leave it pointing to a different slot.
      await server.withClient(async (client) => {
        await dropFacts(client, [exportName, tablesFact]);
        await dropSlot(client, streamName('forward'), ctx);
      });
      await releaseSnapshot(server, exportName);
      return withSlotSnapshot(server, streamName('forward'), timeoutMs, ctx, async (created) => {
        const id = await holdSnapshot(server, exportName, ctx, { import: created.snapshot });
        const tables = await readSnapshot(server, id, ctx, replicatedTables);
        const cut = { position: created.position, snapshot: { id }, at: new Date().toISOString() };
        // Reset the target first, so that a recorded export implies that the target has no rows from an
        // earlier one.
        await resetTargetFor(sessions, destination, cut, ctx);
        await server.withClient(async (client) => {
          await writeFact(client, tablesFact, tables);
          await writeFact(client, exportName, cut);
        });
        const maxBytes = await walLimit?.(server, ctx);
        if (maxBytes !== undefined) await limitRetainedWal(server, 'forward', maxBytes);
        return cut;
      });
    });
  };

async function readExport(source: Server): Promise<ExportCut | undefined> {
  const snapshotId = await findHeldSnapshot(source, exportName);
  return source.withClient(async (client) => {
    const cut = await readFact<ExportCut>(client, exportName);
    const slot = await readSlot(client, streamName('forward'));
    return cut && slot && !slot.lost && snapshotId === cut.snapshot.id ? cut : undefined;
  });
}

/** The sizes are those at the export, so that a resumed copy uses the same page ranges. */
export async function exportedTables(source: Server): Promise<readonly TableSize[]> {
  const tables = await source.withClient((client) => readFact<readonly TableSize[]>(client, tablesFact));
  if (tables === undefined) throw exportLostError(source.node);
  return tables;
}

export async function requireExport(source: Server, cut?: ExportCut): Promise<ExportCut> {
  const existing = await readExport(source);
  if (existing && (cut === undefined || existing.position.text === cut.position.text)) return existing;
  throw exportLostError(source.node, cut);
}

export const exportLostError = (node: string, cut?: ExportCut, cause?: unknown): RollgateError =>
  new RollgateError(
    'MIGRATION_RESTART',
    `${node} no longer has the snapshot or replication slot for the initial copy${cut === undefined ? '' : ` at LSN ${cut.position.text}`} (possible causes: a restart, a failover, a terminated session, or the WAL retention limit)`,
    'Retry the run to copy all data again from a new snapshot.',
    { cause },
  );

/** The advisory lock is released when its session ends. */
const withExportLock = <T>(source: Server, ctx: EffectContext, body: () => Promise<T>): Promise<T> =>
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
  /** The LSN from which the slot delivers all changes that the snapshot does not contain. */
  readonly position: Position;
  readonly snapshot: string;
}

const pollMs = 250;

/**
 * Creates a logical slot and passes its snapshot to `body`. The snapshot expires when `body` returns.
 * Creation waits for all open write transactions, and is canceled after `timeoutMs` without leaving a slot
 * behind.
 * https://www.postgresql.org/docs/17/protocol-replication.html#PROTOCOL-REPLICATION-CREATE-REPLICATION-SLOT
 * @throws CUT_REFUSED with the blocking transactions
 * @throws SYSTEM_UNREACHABLE
 */
export async function withSlotSnapshot<T>(
  server: Server,
  slot: string,
  timeoutMs: number,
  ctx: EffectContext,
  body: (created: SlotSnapshot) => Promise<T>,
): Promise<T> {
  const session = { name: 'export', config: { replication: 'database' } };
  return longSession(server, ctx, session, async (client, pid) => {
    let blockers: readonly string[] = [];
    let timedOut = false;
    const deadline = Date.now() + timeoutMs;
    const watch = async (): Promise<void> => {
      blockers = await listBlockers(server, pid);
      if (Date.now() < deadline || timedOut) return;
      timedOut = true;
      await server.withClient((other) => other.query('SELECT pg_cancel_backend($1)', [pid]));
    };
    const row = await whileWatched(
      // All supported versions accept this older syntax.
      queryRow<{ consistent_point: string; snapshot_name: string }>(
        client,
        `CREATE_REPLICATION_SLOT ${slotName(server.cluster, slot)} LOGICAL pgoutput EXPORT_SNAPSHOT`,
      ),
      watch,
    ).catch((error: unknown) => {
      if (!timedOut || !hasSqlState(error, 'query_canceled')) throw error;
      const blockedBy = blockers.length === 0 ? 'an unidentified transaction' : blockers.join(', ');
      throw new RollgateError(
        'CUT_REFUSED',
        `could not create a replication slot on ${server.node} within ${duration(timeoutMs)}: blocked by ${blockedBy}`,
        `Finish the long-running transactions or terminate them with pg_terminate_backend(), then retry. Read-only transactions do not block slot creation.`,
        { cause: error },
      );
    });
    return body({ position: parseLsn(row.consistent_point), snapshot: row.snapshot_name });
  });
}

/**
 * Calls `watch` periodically until `work` settles. Fails if `watch` fails, and returns only after it has
 * stopped.
 */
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

/** Describes the sessions and prepared transactions that block a backend. */
const listBlockers = (server: Server, pid: number): Promise<string[]> =>
  server.withClient((client) =>
    queryValues(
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
