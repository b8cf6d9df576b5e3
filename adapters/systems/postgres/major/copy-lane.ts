import type { Client, ClientBase } from 'pg';
import type { ClusterSpec, EffectContext, ExportCut, Side } from '../../../../core/index.js';
import { messageOf, RollgateError } from '../../../../core/index.js';
import { streamName } from '../server/objects.js';
import { ifReachable, locatePrimary, type Server } from '../server/primary.js';
import { queryValues, currentDatabaseOid, scalar } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import {
  copiedTable,
  copySnapshotFact,
  dropFacts,
  exclusiveTransaction,
  readFact,
  copySnapshotFunction,
  writeFact,
} from './bookkeeping.js';
import { dropCopyRoles, type Login, createCopyRole } from './copy-role.js';
import { openedFact } from './cutover/side-state.js';
import { longSession } from './long-session.js';
import type { Servers } from './servers.js';
import { replicatedTables } from './stream/publication.js';
import { subscribedFact } from './stream/subscription.js';
import { unreplicatedRelations } from './unreplicated/catalog.js';

/*
 * A lane is a pair of sessions, one on each cluster, that copies one page range at a time.
 *
 * The target must hold rows from only one exported snapshot. If the source loses the snapshot, the copy
 * starts over from a new one.
 */

export type CopySessions = Readonly<Record<Side, Client>>;

type SideSettings = Readonly<Record<Side, Readonly<Record<string, string>>>>;

/** `body` must not leave a transaction open. */
export type CopyLanes = <T>(
  servers: Servers,
  /** The role whose privileges are used to write rows, or `undefined` for rollgate's superuser. */
  owner: string | undefined,
  ctx: EffectContext,
  /** Returns the details for each heartbeat. */
  progress: () => unknown,
  body: (sessions: CopySessions) => Promise<T>,
) => Promise<T>;

/** The activity that is currently using a lane and receives its heartbeats. */
interface LaneUser {
  readonly ctx: EffectContext;
  readonly progress: () => unknown;
}

interface Lane {
  readonly opened: Promise<CopySessions>;
  /** Settles when the sessions have closed, and rejects if they failed. */
  readonly ended: Promise<void>;
  /** Directs the lane's heartbeats to an activity, or to none while the lane is idle. */
  use(user: LaneUser | undefined): void;
  /** Closes the sessions. `ended` then rejects with `error`, if given, unless a connection was lost. */
  end(error?: unknown): void;
  /** Closes the sessions immediately, even during a statement. */
  abort(reason: unknown): void;
}

/** How long an idle lane is kept for reuse. Opening a lane takes as long as copying several MiB. */
const idleTimeoutMs = 1000;

/** A failed or canceled copy closes its lane, which releases its locks. */
export function createCopyLanes(settings: SideSettings): CopyLanes {
  const idle = new Map<Lane, { readonly key: string; readonly timer: NodeJS.Timeout }>();
  const takeIdle = (key: string): Lane | undefined => {
    for (const [lane, entry] of idle) {
      if (entry.key !== key) continue;
      idle.delete(lane);
      clearTimeout(entry.timer);
      return lane;
    }
    return undefined;
  };
  const release = (lane: Lane, key: string): void => {
    const timer = setTimeout(() => {
      if (idle.delete(lane)) lane.end();
    }, idleTimeoutMs);
    idle.set(lane, { key, timer });
  };

  return async (servers, owner, ctx, progress, body) => {
    ctx.signal.throwIfAborted();
    const key = JSON.stringify([servers, owner]);
    const lane = takeIdle(key) ?? openLane(servers, owner, settings);
    const abort = (): void => lane.abort(ctx.signal.reason);
    ctx.signal.addEventListener('abort', abort);
    lane.use({ ctx, progress });
    try {
      const lost = lane.ended.then(() =>
        Promise.reject(new Error('the database connections for the initial copy closed unexpectedly')),
      );
      const result = await Promise.race([lane.opened.then(body), lost]);
      release(lane, key);
      // If a server closes the idle lane, remove it so that the next copy opens a new one.
      lane.ended.catch(() => idle.delete(lane));
      return result;
    } catch (error) {
      lane.end(error);
      await lane.ended;
      throw error;
    } finally {
      lane.use(undefined);
      ctx.signal.removeEventListener('abort', abort);
    }
  };
}

/**
 * Opens a lane. `longSession` closes its session when its callback settles, so the innermost callback hands
 * both sessions out through `opened` and then waits for `closing`. A lane outlives the activity that opened
 * it, and therefore has its own context and abort signal.
 */
function openLane(servers: Servers, owner: string | undefined, settings: SideSettings): Lane {
  const aborted = new AbortController();
  let user: LaneUser | undefined;
  const ctx: EffectContext = {
    signal: aborted.signal,
    heartbeat: (details) => user?.ctx.heartbeat(details),
    runId: '',
  };
  const session = { name: 'copy', progress: () => user?.progress() };
  let end: Lane['end'] = () => undefined;
  const closing = new Promise<void>((resolve, reject) => {
    end = (error) => {
      if (error === undefined) resolve();
      else reject(error instanceof Error ? error : new Error(messageOf(error)));
    };
  });
  const { promise: opened, resolve: open } = Promise.withResolvers<CopySessions>();
  const copy = (config?: Login): Promise<void> =>
    longSession(
      servers.destination,
      ctx,
      { ...session, settings: settings.destination, config },
      (destination) =>
        longSession(servers.source, ctx, { ...session, settings: settings.source }, (source) => {
          open({ source, destination });
          return closing;
        }),
    );
  const ended = owner === undefined ? copy() : withCopyRole(servers.destination, owner, copy);
  // Nothing awaits an idle lane, so prevent unhandled rejections.
  closing.catch(() => undefined);
  // If one session fails, close the other too.
  ended.catch(() => end());
  return { opened, ended, use: (next) => (user = next), end, abort: (reason) => aborted.abort(reason) };
}

/**
 * Runs `body` with a temporary role that inherits from `owner`, so that the owner's functions never run as a
 * superuser.
 */
async function withCopyRole(
  server: Server,
  owner: string,
  body: (login: Login) => Promise<void>,
): Promise<void> {
  const login = await server.withClient((client) => createCopyRole(client, owner));
  try {
    await body(login);
  } finally {
    // If the server is unreachable, `finishSchema` drops the role after the copy.
    await ifReachable(server.withClient((client) => dropCopyRoles(client, login.user)));
  }
}

/** The fact on the target that records that ANALYZE has run on the copied data. */
export const analyzedFact = 'analyzed';

/**
 * Assigns the target to the snapshot `cut`, and deletes any rows copied from another snapshot. Idempotent.
 * @throws SYSTEM_REFUSED if the target may hold data written after the initial copy
 */
export async function resetTargetFor(
  sessions: Sessions,
  destination: ClusterSpec,
  cut: ExportCut,
  ctx: EffectContext,
): Promise<void> {
  const server = await locatePrimary(sessions, destination);
  if (await server.withClient((client) => isLoadedFrom(client, cut))) return;
  const reset = (client: Client) => async (): Promise<void> => {
    await requireOnlyCopiedData(client, server.node);
    // Running copies from the previous snapshot lock this row, so the write waits for them. Later ones see
    // the new LSN and fail.
    await writeFact(client, copySnapshotFact, { position: cut.position.text });
    // `pre-data` records that the upgrade has created the tables. Any earlier table is not rollgate's to
    // empty.
    if ((await readFact(client, 'pre-data')) !== undefined) {
      const tables = (await replicatedTables(client)).map((t) => t.table);
      // An unlogged table can reference these tables, and must then be truncated with them.
      for (const { name, kind } of await unreplicatedRelations(client))
        if (kind === 'unlogged table') tables.push(name);
      // Keep the user's TRUNCATE triggers from firing. They exist if the schema was already completed.
      await client.query('SET LOCAL session_replication_role = replica');
      if (tables.length > 0)
        await client.query(`TRUNCATE ${tables.map((table) => `ONLY ${table}`).join(', ')}`);
    }
    await client.query(`DELETE FROM ${copiedTable}`);
    await dropFacts(client, [analyzedFact, subscribedFact(streamName('forward'))]);
  };
  await longSession(server, ctx, { name: 'void' }, (client) => exclusiveTransaction(client, reset(client)));
}

async function isLoadedFrom(client: ClientBase, cut: ExportCut): Promise<boolean> {
  const fact = await readFact<{ position: string }>(client, copySnapshotFact);
  return fact?.position === cut.position.text;
}

/** Prevents the target from being reset for another snapshot until the caller's transaction ends. */
export async function lockCopySnapshot(client: ClientBase, cut: ExportCut): Promise<void> {
  if ((await scalar(client, `SELECT ${copySnapshotFunction}`)) === cut.position.text) return;
  throw new RollgateError(
    'MIGRATION_RESTART',
    `the snapshot at LSN ${cut.position.text} is outdated: the target is being loaded from a different snapshot`,
    'Retry the run to continue with the latest snapshot.',
  );
}

/**
 * Verifies that the target holds only the initial copy, so that it is safe to empty.
 * @throws SYSTEM_REFUSED
 */
export async function requireResettable(sessions: Sessions, destination: ClusterSpec): Promise<void> {
  const { node, withClient } = await locatePrimary(sessions, destination);
  await withClient((client) => requireOnlyCopiedData(client, node));
}

/**
 * Throws if the target receives replication (`forward`), is set up to send it (`back`), or has ever accepted
 * clients.
 */
async function requireOnlyCopiedData(client: ClientBase, node: string): Promise<void> {
  const evidence = await queryValues<string>(
    client,
    `SELECT 'the subscription ' || subname FROM pg_subscription
      WHERE subname = $1 AND subdbid = ${currentDatabaseOid}
     UNION ALL SELECT 'the publication ' || pubname FROM pg_publication WHERE pubname = $2
     UNION ALL SELECT 'the replication slot ' || slot_name FROM pg_replication_slots WHERE slot_name = $2`,
    [streamName('forward'), streamName('back')],
  );
  if ((await readFact(client, openedFact('destination'))) !== undefined)
    evidence.push('a record of a completed cutover');
  if (evidence.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot empty ${node} for a new copy, because it may contain data written after the initial copy (found ${evidence.join(', ')})`,
    'Stop replication to the target first. If the target has accepted writes, roll back the upgrade.',
  );
}
