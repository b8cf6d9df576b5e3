import { type Client, type ClientBase, escapeLiteral } from 'pg';
import { type EffectContext, RollgateError } from '../../../core/index.js';
import { poll } from '../../../util/poll.js';
import { endSessions } from '../server/end-sessions.js';
import type { Server } from '../server/primary.js';
import { hasSqlState, scalar } from '../server/query.js';
import { answeredWithin, type OpenOptions, withoutTimeouts } from '../server/sessions.js';
import { holdPrefix } from './bookkeeping.js';

interface HoldOptions {
  /** An exported snapshot to hold on to; absent: the moment of the call. */
  readonly import?: string;
}

/** How long a server may take until its session holds, ms. */
const answerMs = 15_000;

/**
 * Have the server itself hold a snapshot under a name: a session of ours keeps a transaction open and sleeps in it,
 * so that the snapshot outlives every process of ours. Others read it by `SET TRANSACTION SNAPSHOT` while it is held.
 * Called again it returns the one that is held already, whatever was to be imported.
 * https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-SNAPSHOT-SYNCHRONIZATION
 *
 * @param name a plain word of at most 28 characters
 * @returns the id of the exported snapshot
 * @throws CUT_LOST when the snapshot to import is held no more; SYSTEM_UNREACHABLE
 */
export async function holdSnapshot(
  server: Server,
  name: string,
  ctx: EffectContext,
  options: HoldOptions = {},
): Promise<string> {
  let asleep = false;
  // It counts once it is seen to sleep: until then it would end with the process that made it.
  const findOrStart = async (): Promise<string | undefined> => {
    const held = await findHeld(server, name);
    if (held === undefined && !asleep) asleep = await startHolding(server, name, options);
    return held;
  };
  const id = await poll(findOrStart, (held) => held !== undefined, { timeoutMs: 10_000, pollMs: 5 }, ctx);
  if (id !== undefined) return id;
  throw new RollgateError(
    'CUT_LOST',
    `the session holding snapshot ${name} on ${server.node} ended unexpectedly`,
    `Check the server log on ${server.node} for the cause, then retry.`,
  );
}

/** The id of the snapshot that is held under a name; `undefined`: none is. @throws SYSTEM_UNREACHABLE */
export const findHeld = (server: Server, name: string): Promise<string | undefined> =>
  server.on((client) =>
    scalar(
      client,
      `SELECT substr(application_name, length($1) + 1) FROM pg_stat_activity
        WHERE usename = current_user AND datname = current_database() AND starts_with(application_name, $1)
          AND state = 'active' AND wait_event = 'PgSleep' AND backend_xmin IS NOT NULL`,
      [`${applicationNameOf(name)} `],
    ),
  );

/**
 * End the session that holds a snapshot, also one that is only about to. Idempotent, verified.
 * @throws SYSTEM_REFUSED when it does not end; SYSTEM_UNREACHABLE
 */
export async function releaseHeld(server: Server, name: string): Promise<void> {
  const own = applicationNameOf(name);
  const holding = `usename = current_user AND datname = current_database()
    AND (application_name = $1 OR starts_with(application_name, $1 || ' '))`;
  const left = await server.on((client) => endSessions(client, holding, [own], 10_000));
  if (left.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `could not terminate the session holding snapshot ${name} on ${server.node} (pid ${left.join(', ')})`,
    `Terminate the session with pg_terminate_backend() on ${server.node}, then retry.`,
  );
}

/** The server cuts the name off at 63 bytes; a snapshot's id of up to 20 characters is at its end. */
function applicationNameOf(name: string): string {
  if (/^[\w.-]{1,28}$/.test(name)) return `${holdPrefix}${name}`;
  throw new RollgateError(
    'INTERNAL',
    `invalid snapshot name ${JSON.stringify(name)}`,
    'Use a name of at most 28 characters that contains only letters, digits, periods, hyphens and underscores.',
  );
}

/** No timeout may end a session that holds a snapshot, and it must not notice that its client is gone. */
const sleeping = { ...withoutTimeouts, client_connection_check_interval: '0', track_activities: 'on' };

/** A session that can hold a snapshot under this name. Unless it sleeps, whoever opens it ends it. */
export const openHolder = (server: Server, name: string, config?: OpenOptions['config']) =>
  server.open({ name: applicationNameOf(name), settings: sleeping, config });

/** Seconds; more than any migration takes, less than what the server's clock arithmetic can bear. */
const withoutEnd = 1_000_000_000;

/**
 * Send the session to sleep in its transaction: from then on the server holds its snapshot, until the session is ended
 * by its name. @returns the id of the snapshot
 */
export async function sleepHolding(client: Client, name: string): Promise<string> {
  const id = (await scalar<string>(client, 'SELECT pg_export_snapshot()')) ?? '';
  await client.query(`SET application_name = ${client.escapeLiteral(`${applicationNameOf(name)} ${id}`)}`);
  client.query(`SELECT pg_sleep(${withoutEnd})`, () => undefined);
  // It must not keep our process from ending, and the server sleeps on without us. pg's types do not have it.
  (client as Client & { unref(): void }).unref();
  return id;
}

/** @returns true when the session has been sent to sleep; false when another one is already at it */
async function startHolding(server: Server, name: string, options: HoldOptions): Promise<boolean> {
  const { client, end } = await openHolder(server, name);
  let asleep = false;
  try {
    asleep = await answeredWithin(answerMs, client, async () => {
      // Held as long as the session: of two attempts at the same time one holds and the other one finds it.
      if (!(await tryAdvisoryLock(client, holdPrefix, name))) return false;
      const id = options.import;
      if (id === undefined) await client.query(beginSnapshot);
      else await importSnapshot(client, id, (cause) => snapshotLost(server.node, id, cause));
      await sleepHolding(client, name);
      return true;
    });
    return asleep;
  } finally {
    if (!asleep) await end();
  }
}

/** Tries to take an advisory lock that lasts until the session ends. */
export const tryAdvisoryLock = async (client: ClientBase, scope: string, name: string): Promise<boolean> =>
  (await scalar(client, 'SELECT pg_try_advisory_lock(hashtext($1), hashtext($2))', [scope, name])) === true;

export const beginSnapshot = 'BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY';

/**
 * Starts a read-only transaction that uses an exported snapshot.
 * @param lost builds the error to throw if the snapshot or the transaction that exported it no longer exists
 */
export async function importSnapshot(
  client: ClientBase,
  id: string,
  lost: (cause: unknown) => RollgateError,
): Promise<void> {
  try {
    await client.query(`${beginSnapshot}; SET TRANSACTION SNAPSHOT ${escapeLiteral(id)}`);
  } catch (error) {
    if (hasSqlState(error, 'invalid_parameter_value', 'undefined_object', 'object_not_in_prerequisite_state'))
      throw lost(error);
    throw error;
  }
}

const snapshotLost = (node: string, id: string, cause: unknown): RollgateError =>
  new RollgateError(
    'CUT_LOST',
    `snapshot ${id} no longer exists on ${node}`,
    'Retry the run to take a new snapshot.',
    { cause },
  );
