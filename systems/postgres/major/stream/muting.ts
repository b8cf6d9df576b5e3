import type { ClientBase } from 'pg';
import { type Direction, RollgateError, senderOf } from '../../../../core/index.js';
import { poll } from '../../../../util/poll.js';
import { endSessions, forgetActivity } from '../../server/end-sessions.js';
import { passGuard, streamName } from '../../server/objects.js';
import { finds, scalar } from '../../server/query.js';
import { readSideState } from '../cutover/side-state.js';

/*
 * For a while both sides subscribe to each other. What a side applies must not be sent back, and before 16 a server cannot tell
 * it from what its clients write. So the publication of the side that receives is mute: it has its tables and no operation. A
 * change is judged by the publication as it was when the change was made, however late it is read.
 * https://www.postgresql.org/docs/17/sql-alterpublication.html
 */

export const operations = 'insert, update, delete, truncate';

/** In the transaction of the caller, on a side that is closed. */
export async function mute(client: ClientBase, direction: Direction): Promise<void> {
  await client.query(`${passGuard}; ALTER PUBLICATION ${streamName(direction)} SET (publish = '')`);
}

const lacksOperations =
  'FROM pg_publication WHERE pubname = $1 AND NOT (pubinsert AND pubupdate AND pubdelete AND pubtruncate)';

/**
 * Give a publication that is mute its operations: the last statement of the transaction that opens its side.
 *
 * 13 never sends what a transaction writes afterwards that was open by then, and says nothing of it; 13.23 still does so.
 */
export async function unmute(client: ClientBase, direction: Direction): Promise<void> {
  const name = streamName(direction);
  const version = await scalar<number>(
    client,
    `SELECT current_setting('server_version_num')::int / 10000 ${lacksOperations}`,
    [name],
  );
  if (version === undefined) return;
  await client.query(`${passGuard}; ALTER PUBLICATION ${name} SET (publish = '${operations}')`);
  if (version < 14) await endTransactions(client);
}

/** SQL: session `a` is another one of this database, in a transaction that has written. */
export const isWriting =
  'a.backend_xid IS NOT NULL AND a.datname = current_database() AND a.pid <> pg_backend_pid()';

/** How long a transaction may take to end by itself, and how long when it is told to, ms: clients wait. */
const byItselfMs = 50;
const toldMs = 5000;

/** On a side that is closed: see to it that no other transaction of this database is open that has written. */
export async function endTransactions(client: ClientBase): Promise<void> {
  const until = performance.now() + byItselfMs;
  const check = async (): Promise<'expired' | 'busy' | 'idle'> => {
    await forgetActivity(client);
    if (performance.now() >= until) return 'expired';
    return (await finds(client, `SELECT FROM pg_stat_activity a WHERE ${isWriting}`)) ? 'busy' : 'idle';
  };
  if ((await poll(check, (state) => state !== 'busy', { pollMs: 1 })) === 'idle') return;
  const left = await endSessions(client, isWriting, [], toldMs);
  if (left.length === 0) return;
  throw new RollgateError(
    'SYSTEM_UNREACHABLE',
    `could not enable writes, because open transactions on the fenced cluster did not terminate (pid ${left.join(', ')})`,
    'Check pg_stat_activity to see what these sessions are waiting for. rollgate retries automatically.',
  );
}

/** Whether a sender takes writes and does not send them all. Markers arrive all the same, so nothing else shows it. */
export async function isOpenAndMute(client: ClientBase, direction: Direction): Promise<boolean> {
  const isMute = (): Promise<boolean> => finds(client, `SELECT ${lacksOperations}`, [streamName(direction)]);
  // Once more: it may have been opened in between.
  return (await isMute()) && (await readSideState(client, senderOf(direction))).open && isMute();
}

export const openAndMute = (node: string, direction: Direction): string =>
  `${node} is accepting writes, but publication ${streamName(direction)} was altered and no longer publishes all operations`;
