import type { Client, ClientBase } from 'pg';
import type { ClusterSpec, EffectContext, ExportCut, Side } from '../../../core/index.js';
import { messageOf, RollgateError } from '../../../core/index.js';
import { streamName } from '../server/objects.js';
import { ifReachable, primaryOf, type Server } from '../server/primary.js';
import { columnOf, currentDatabaseOid, scalar } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import {
  copiedTable,
  copyOf,
  dropFacts,
  inTurn,
  readFact,
  receivedFunction,
  writeFact,
} from './bookkeeping.js';
import { dropCopiers, type Login, makeCopier } from './copier.js';
import { openedFact } from './cutover/side-state.js';
import { longSession } from './long-session.js';
import type { Servers } from './servers.js';
import { replicatedTables } from './stream/publication.js';
import { subscribedFact } from './stream/subscription.js';

/** A session on each side, through which one range after the other is copied. */
export type CopySessions = Readonly<Record<Side, Client>>;

type SideSettings = Readonly<Record<Side, Readonly<Record<string, string>>>>;

/** Lend two sessions to `body`, which leaves no transaction open in them. */
type CopyLanes = <T>(
  servers: Servers,
  /** By whose rights rows are written; `undefined`: by our own. */
  owner: string | undefined,
  ctx: EffectContext,
  /** Reported with each heartbeat. */
  progress: () => unknown,
  body: (sessions: CopySessions) => Promise<T>,
) => Promise<T>;

/** Who has a lane at the moment. */
interface User {
  readonly ctx: EffectContext;
  readonly progress: () => unknown;
}

interface Lane {
  readonly opened: Promise<CopySessions>;
  /** Rejects with what its sessions have failed of. */
  readonly ended: Promise<void>;
  use(user: User | undefined): void;
  /** End the sessions; with an error it is the one that they end with, unless they are lost. */
  end(error?: unknown): void;
  /** At once, whatever they do. */
  abort(reason: unknown): void;
}

/** How long two sessions are kept for the next range, ms: to open them takes as long as to copy some MiB. */
const keptMs = 1000;

/**
 * Sessions for ranges that are copied, two of them for one range at a time and then for the next one. What fails, or
 * is given up, takes its sessions with it, so that nothing of it stays locked.
 * @param settings of the sessions of each side
 */
export function createCopyLanes(settings: SideSettings): CopyLanes {
  const idle = new Map<Lane, { readonly key: string; readonly timer: NodeJS.Timeout }>();
  const take = (key: string): Lane | undefined => {
    for (const [lane, kept] of idle) {
      if (kept.key !== key) continue;
      idle.delete(lane);
      clearTimeout(kept.timer);
      return lane;
    }
    return undefined;
  };
  const keep = (lane: Lane, key: string): void => {
    const timer = setTimeout(() => {
      if (idle.delete(lane)) lane.end();
    }, keptMs);
    idle.set(lane, { key, timer });
  };

  return async (servers, owner, ctx, progress, body) => {
    ctx.signal.throwIfAborted();
    const key = JSON.stringify([servers, owner]);
    const lane = take(key) ?? openLane(servers, owner, settings);
    const abort = (): void => lane.abort(ctx.signal.reason);
    ctx.signal.addEventListener('abort', abort);
    lane.use({ ctx, progress });
    try {
      const lost = lane.ended.then(() =>
        Promise.reject(new Error('the database connections for the initial copy closed unexpectedly')),
      );
      const answer = await Promise.race([lane.opened.then(body), lost]);
      keep(lane, key);
      // The server may end it meanwhile: the next one opens another.
      lane.ended.catch(() => idle.delete(lane));
      return answer;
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

function openLane(servers: Servers, owner: string | undefined, settings: SideSettings): Lane {
  const aborted = new AbortController();
  let user: User | undefined;
  const ctx: EffectContext = {
    signal: aborted.signal,
    heartbeat: (seen) => user?.ctx.heartbeat(seen),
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
  let open: (both: CopySessions) => void = () => undefined;
  const opened = new Promise<CopySessions>((resolve) => (open = resolve));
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
  const ended = owner === undefined ? copy() : withCopier(servers.destination, owner, copy);
  // Both are looked at by whoever has the lane; between two of them nobody does.
  closing.catch(() => undefined);
  // One session that a server ends takes the other one with it.
  ended.catch(() => end());
  return { opened, ended, use: (by) => (user = by), end, abort: (reason) => aborted.abort(reason) };
}

async function withCopier(
  server: Server,
  owner: string,
  body: (login: Login) => Promise<void>,
): Promise<void> {
  const login = await server.on((client) => makeCopier(client, owner));
  try {
    await body(login);
  } finally {
    // Where the server is gone its role is removed with all others once everything has been copied.
    await ifReachable(server.on((client) => dropCopiers(client, login.user)));
  }
}

/** Fact on the destination: the statistics are those of what was copied. */
export const analyzedFact = 'analyzed';

/**
 * Have the destination hold nothing but rows of this export: what was copied of another one is removed. Idempotent.
 * @throws SYSTEM_REFUSED when the stream flows or has been turned: what is there then is more than a copy
 */
export async function receiveOnly(
  sessions: Sessions,
  destination: ClusterSpec,
  cut: ExportCut,
  ctx: EffectContext,
): Promise<void> {
  const server = await primaryOf(sessions, destination);
  if (await server.on((client) => belongsTo(client, cut))) return;
  const empty = (client: Client) => async (): Promise<void> => {
    await refuseBeyondCopy(client, server.node);
    // Copies that still run belong to the former export. They hold this row until they end; later ones see the new one.
    await writeFact(client, copyOf, { position: cut.position.text });
    if ((await readFact(client, 'pre-data')) !== undefined) {
      const tables = (await replicatedTables(client)).map((t) => t.table);
      // Triggers of the user on TRUNCATE are there once the schema is finished.
      await client.query('SET LOCAL session_replication_role = replica');
      if (tables.length > 0)
        await client.query(`TRUNCATE ${tables.map((table) => `ONLY ${table}`).join(', ')}`);
    }
    await client.query(`DELETE FROM ${copiedTable}`);
    await dropFacts(client, [analyzedFact, subscribedFact(streamName('forward'))]);
  };
  await longSession(server, ctx, { name: 'void' }, (client) => inTurn(client, empty(client)));
}

async function belongsTo(client: ClientBase, cut: ExportCut): Promise<boolean> {
  const fact = await readFact<{ position: string }>(client, copyOf);
  return fact?.position === cut.position.text;
}

/**
 * In the transaction of the caller, who writes what belongs to the export: until it ends nothing of that is removed.
 * @throws MIGRATION_RESTART when another export has been made since
 */
export async function keepReceived(client: ClientBase, cut: ExportCut): Promise<void> {
  if ((await scalar(client, `SELECT ${receivedFunction}`)) === cut.position.text) return;
  throw new RollgateError(
    'MIGRATION_RESTART',
    `the snapshot at LSN ${cut.position.text} is outdated: the target is being loaded from a different snapshot`,
    'Retry the run to continue with the latest snapshot.',
  );
}

/** @throws SYSTEM_REFUSED when the destination is more than a copy, so that it must not be emptied */
export async function requireCopy(sessions: Sessions, destination: ClusterSpec): Promise<void> {
  const { node, on } = await primaryOf(sessions, destination);
  await on((client) => refuseBeyondCopy(client, node));
}

async function refuseBeyondCopy(client: ClientBase, node: string): Promise<void> {
  const found = await columnOf<string>(
    client,
    `SELECT 'the subscription ' || subname FROM pg_subscription
      WHERE subname = $1 AND subdbid = ${currentDatabaseOid}
     UNION ALL SELECT 'the publication ' || pubname FROM pg_publication WHERE pubname = $2
     UNION ALL SELECT 'the replication slot ' || slot_name FROM pg_replication_slots WHERE slot_name = $2`,
    [streamName('forward'), streamName('back')],
  );
  if ((await readFact(client, openedFact('destination'))) !== undefined)
    found.push('a record of a completed cutover');
  if (found.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `cannot empty ${node} for a new copy, because it may contain data written after the initial copy (found ${found.join(', ')})`,
    'Stop replication to the target first. If the target has accepted writes, roll back the upgrade.',
  );
}
