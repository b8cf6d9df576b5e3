import type { ClientBase } from 'pg';
import type { Position } from '../../../core/index.js';
import { sleep, waitUntil } from '../../../util/poll.js';
import { parseLsn } from '../server/primary.js';
import { columnOf, finds, majorVersion, scalar, sqlState } from '../server/query.js';
import { applicationName, isManaged, keepalives, ofEffect, type OwnSession } from '../server/sessions.js';
import { writeSettings, writtenSetting } from '../server/system-setting.js';
import type { Site } from './disks.js';
import { isRead, ofDatabases, readerSettings, sumStatements } from './sums.js';

type Reading =
  | { readonly kind: 'read'; readonly position: Position; readonly sums: readonly string[] }
  | { readonly kind: 'unread'; readonly position: Position; readonly why: string };

/** What keeps one position from being read; another one may do. */
class Unread extends Error {}

/** Other positions are tried until both are used up. */
const patience = { tries: 3, ms: 30_000 };

/**
 * The sums of all that a replica holds, at one position from `least` on. Its replay stands meanwhile, while it goes on receiving and
 * confirming. Where replay cannot stand for long, it does until each database has a snapshot, whose rows the upstream is asked to keep.
 */
export async function readNode(site: Site, least: Position): Promise<Reading> {
  const { ctx } = site;
  // A newer effect ends this session by its name; a cancellation does not, so that it can let go.
  const control = await site.open({ name: ofEffect(applicationName, ctx), settings: readerSettings });
  const beat = setInterval(() => ctx.heartbeat({ node: site.node, reading: true }), 500);
  try {
    await site.on((client) => letGo(site, client));
    try {
      return await readSomewhere(site, control.client, least);
    } finally {
      if (!control.lost()) await letGo(site, control.client);
    }
  } finally {
    clearInterval(beat);
    await control.end();
  }
}

/**
 * Patroni ends a pause in each of its rounds (handle_parameter_change in patroni/postgresql/__init__.py), and with remote_apply
 * commits wait for replay.
 */
const mayStand = async ({ cluster }: Site, client: ClientBase): Promise<boolean> =>
  !isManaged(cluster) &&
  !(await finds(
    client,
    `SELECT WHERE current_setting('synchronous_commit') = 'remote_apply'
         OR EXISTS (SELECT FROM pg_db_role_setting WHERE 'synchronous_commit=remote_apply' ILIKE ANY (setconfig))`,
  ));

/** The databases, in groups that have a session at the same time. */
export async function groupsOf(site: Site, client: ClientBase): Promise<string[][]> {
  const names = await columnOf<string>(client, `SELECT datname ${ofDatabases}`);
  return (await mayStand(site, client)) ? names.map((name) => [name]) : [names];
}

export async function withReaders<T>(
  { open, ctx }: Site,
  databases: readonly string[],
  body: (clients: readonly ClientBase[]) => Promise<T>,
): Promise<T> {
  const settings = { ...readerSettings, ...keepalives, client_connection_check_interval: '1s' };
  const options = { name: ofEffect(applicationName, ctx), settings, signal: ctx.signal };
  const readers: OwnSession[] = [];
  try {
    for (const database of databases) readers.push(await open({ ...options, config: { database } }));
    return await body(readers.map((r) => r.client));
  } catch (error) {
    // The server may have ended one that waited for its turn.
    throw readers.map((r) => r.lost()).find((lost) => lost?.code !== undefined) ?? error;
  } finally {
    await Promise.all(readers.map((r) => r.end()));
  }
}

const replayed = async (client: ClientBase): Promise<Position> =>
  parseLsn((await scalar<string>(client, 'SELECT pg_last_wal_replay_lsn()::text')) ?? '');

async function readSomewhere(site: Site, control: ClientBase, least: Position): Promise<Reading> {
  const { ctx } = site;
  const stands = await mayStand(site, control);
  if (!stands) await askToKeepRows(site, control);
  const isThere = async (): Promise<boolean> => (await replayed(control)).offset >= least.offset;
  if (!(await waitUntil(isThere, { timeoutMs: 600_000, pollMs: 100 }, ctx)))
    return {
      kind: 'unread',
      position: least,
      why: `WAL replay did not reach LSN ${least.text} within ten minutes`,
    };
  const deadline = performance.now() + patience.ms;
  for (let tries = 1; ; tries++) {
    let position = least;
    try {
      position = await pause(site, control);
      ctx.heartbeat({ node: site.node, kind: 'read' });
      return { kind: 'read', position, sums: await sumsAt(site, control, position, stands) };
    } catch (error) {
      ctx.signal.throwIfAborted();
      if (!(error instanceof Unread)) throw error;
      if (tries >= patience.tries && performance.now() >= deadline)
        return { kind: 'unread', position, why: error.message };
    }
    await resume(control);
    await sleep(300, ctx.signal);
  }
}

async function pause({ ctx }: Site, client: ClientBase): Promise<Position> {
  const tells = (await majorVersion(client)) >= 14;
  const isPaused = async (): Promise<boolean> => {
    await client.query('SELECT pg_wal_replay_pause()');
    if (tells) return finds(client, "SELECT WHERE pg_get_wal_replay_pause_state() = 'paused'");
    const before = await replayed(client);
    await sleep(200);
    return (await replayed(client)).text === before.text;
  };
  if (await waitUntil(isPaused, { timeoutMs: 10_000, pollMs: 5 }, ctx)) return replayed(client);
  throw new Unread('WAL replay did not pause');
}

const resume = (client: ClientBase): Promise<unknown> =>
  client.query('SELECT pg_wal_replay_resume() WHERE pg_is_in_recovery()');

const locked = `SELECT format('%I.%s', current_database(), c.oid::regclass) FROM pg_locks l JOIN pg_class c ON c.oid = l.relation
  WHERE l.mode = 'AccessExclusiveLock' AND ${isRead} AND l.database = (SELECT oid FROM pg_database WHERE datname = current_database())`;

async function sumsAt(site: Site, control: ClientBase, at: Position, stands: boolean): Promise<string[]> {
  const sums: string[][] = [];
  for (const group of await groupsOf(site, control)) {
    await withReaders(site, group, async (clients) => {
      for (const client of clients) {
        await client.query('BEGIN ISOLATION LEVEL REPEATABLE READ');
        const name = await scalar<string>(client, locked);
        if (name !== undefined) throw new Unread(`a transaction on the primary has locked ${name}`);
        // No snapshot holds a sequence.
        sums.push(await sumsOf(client, "c.relkind = 'S'"));
      }
      if ((await replayed(control)).text !== at.text) throw new Unread('another session resumed WAL replay');
      if (!stands) await resume(control);
      for (const client of clients) sums.push(await sumsOf(client, "c.relkind <> 'S'"));
    }).catch((error: unknown) => {
      throw unread(error, group.join(', '));
    });
  }
  return sums.flat();
}

async function sumsOf(client: ClientBase, which: string): Promise<string[]> {
  const sums: string[] = [];
  const statements = await columnOf<string>(client, sumStatements(which));
  await client.query('SAVEPOINT unlocked');
  for (const statement of statements) {
    const name = / FROM ONLY (.*) t$/s.exec(statement)?.[1] ?? '';
    const sum = await scalar<string | null>(client, statement).catch((error: unknown) => {
      throw unread(error, name);
    });
    if (typeof sum !== 'string') throw new Unread(`${name} was truncated or rewritten during validation`);
    sums.push(sum);
    // Its lock would hold up replay, and there may be more tables than locks.
    await client.query('ROLLBACK TO unlocked');
  }
  return sums;
}

/** By its code alone: the words of an error may show a value. */
const unread = (error: unknown, what: string): unknown =>
  /^[0-9FHPX][0-9A-Z]{4}$/.test(sqlState(error))
    ? new Unread(`reading ${what} failed with SQLSTATE ${sqlState(error)}`)
    : error;

const feedback = 'hot_standby_feedback';
/** The server takes both for `on`, and no person writes them: they tell whoever comes after a crash what was there. */
const instead = { ofNothing: 'yES', ofOff: 'tRUE' };

async function askToKeepRows({ ctx }: Site, client: ClientBase): Promise<void> {
  if ((await scalar<string>(client, `SHOW ${feedback}`)) === 'on') return;
  const value = (await writtenSetting(client, feedback)) === undefined ? instead.ofNothing : instead.ofOff;
  await client.query(`ALTER SYSTEM SET ${feedback} = '${value}'`);
  await client.query('SELECT pg_reload_conf()');
  // What the upstream has cleaned up before it has heard of that is still on its way.
  await sleep(1000, ctx.signal);
}

/** Undo what a reading does to the node, also one that was cut off. */
export async function letGo({ node, ctx }: Site, client: ClientBase): Promise<void> {
  await resume(client);
  const value = await writtenSetting(client, feedback);
  if (value !== instead.ofNothing && value !== instead.ofOff) return;
  await writeSettings(client, node, { [feedback]: value === instead.ofOff ? 'off' : undefined }, ctx);
}
