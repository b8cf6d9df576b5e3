import { type Client, type ClientBase, escapeLiteral } from 'pg';
import { type EffectContext, RollgateError } from '../../../../core/index.js';
import { poll } from '../../../util/poll.js';
import { terminateBackends } from '../server/end-sessions.js';
import type { Server } from '../server/primary.js';
import { hasSqlState, scalar } from '../server/query.js';
import { withSocketTimeout, type OpenOptions, withoutTimeouts } from '../server/sessions.js';
import { holdPrefix } from './bookkeeping.js';

/*
 * Keeps exported snapshots alive across worker restarts. A holder session exports a snapshot, publishes its
 * ID in `application_name`, and sleeps in its transaction until it is terminated. The initial copy and
 * validation import the snapshot with SET TRANSACTION SNAPSHOT.
 * https://www.postgresql.org/docs/17/functions-admin.html#FUNCTIONS-SNAPSHOT-SYNCHRONIZATION
 */

interface HoldOptions {
  /** The ID of an exported snapshot to hold. By default, a new snapshot is taken. */
  readonly import?: string;
}

const startTimeoutMs = 15_000;

/**
 * Holds a snapshot under a name and returns its ID. If the name is already in use, it returns that snapshot
 * and ignores `options.import`.
 * @param name at most 28 letters, digits, periods, hyphens or underscores
 * @throws CUT_LOST if the snapshot to import no longer exists
 * @throws SYSTEM_UNREACHABLE
 */
export async function holdSnapshot(
  server: Server,
  name: string,
  ctx: EffectContext,
  options: HoldOptions = {},
): Promise<string> {
  let asleep = false;
  // Wait until the holder is seen in `pg_sleep`. Before that, it would still end with this process.
  const findOrStart = async (): Promise<string | undefined> => {
    const held = await findHeldSnapshot(server, name);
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

export const findHeldSnapshot = (server: Server, name: string): Promise<string | undefined> =>
  server.withClient((client) =>
    scalar(
      client,
      `SELECT substr(application_name, length($1) + 1) FROM pg_stat_activity
        WHERE usename = current_user AND datname = current_database() AND starts_with(application_name, $1)
          AND state = 'active' AND wait_event = 'PgSleep' AND backend_xmin IS NOT NULL`,
      [`${holderName(name)} `],
    ),
  );

/**
 * Terminates a holder session, even one that is still starting, and waits for it to exit. Idempotent.
 * @throws SYSTEM_REFUSED if the session does not exit
 * @throws SYSTEM_UNREACHABLE
 */
export async function releaseSnapshot(server: Server, name: string): Promise<void> {
  const sessionName = holderName(name);
  const isHolder = `usename = current_user AND datname = current_database()
    AND (application_name = $1 OR starts_with(application_name, $1 || ' '))`;
  const survivors = await server.withClient((client) =>
    terminateBackends(client, isHolder, [sessionName], 10_000),
  );
  if (survivors.length === 0) return;
  throw new RollgateError(
    'SYSTEM_REFUSED',
    `could not terminate the session holding snapshot ${name} on ${server.node} (pid ${survivors.join(', ')})`,
    `Terminate the session with pg_terminate_backend() on ${server.node}, then retry.`,
  );
}

/** `application_name` is limited to 63 bytes, which must also fit a snapshot ID of up to 20 characters. */
function holderName(name: string): string {
  if (/^[\w.-]{1,28}$/.test(name)) return `${holdPrefix}${name}`;
  throw new RollgateError(
    'INTERNAL',
    `invalid snapshot name ${JSON.stringify(name)}`,
    'Use a name of at most 28 characters that contains only letters, digits, periods, hyphens and underscores.',
  );
}

/** No timeout may end a session that holds a snapshot, and it must not notice that its client is gone. */
const holderSettings = { ...withoutTimeouts, client_connection_check_interval: '0', track_activities: 'on' };

/** The caller must close the session unless it calls {@link exportAndSleep}. */
export const openHolder = (server: Server, name: string, config?: OpenOptions['config']) =>
  server.open({ name: holderName(name), settings: holderSettings, config });

/** Longer than any upgrade, but small enough not to overflow the server's time arithmetic. */
const sleepSeconds = 1_000_000_000;

/**
 * Exports the snapshot of the open transaction, and leaves the session sleeping until
 * {@link releaseSnapshot}.
 * @returns the snapshot ID
 */
export async function exportAndSleep(client: Client, name: string): Promise<string> {
  const id = (await scalar<string>(client, 'SELECT pg_export_snapshot()')) ?? '';
  await client.query(`SET application_name = ${client.escapeLiteral(`${holderName(name)} ${id}`)}`);
  client.query(`SELECT pg_sleep(${sleepSeconds})`, () => undefined);
  // The connection must not keep this process alive. `@types/pg` omits `unref`.
  (client as Client & { unref(): void }).unref();
  return id;
}

/** Starts a holder session. Returns false if another session has already claimed the name. */
async function startHolding(server: Server, name: string, options: HoldOptions): Promise<boolean> {
  const { client, end } = await openHolder(server, name);
  let asleep = false;
  try {
    asleep = await withSocketTimeout(startTimeoutMs, client, async () => {
      // The lock lasts as long as the session, so only one of several concurrent attempts becomes the holder.
      if (!(await tryAdvisoryLock(client, holdPrefix, name))) return false;
      const id = options.import;
      if (id === undefined) await client.query(beginSnapshot);
      else await importSnapshot(client, id, (cause) => snapshotLost(server.node, id, cause));
      await exportAndSleep(client, name);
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
