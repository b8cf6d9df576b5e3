import type { ClientBase } from 'pg';
import { type Direction, RollgateError, senderOf } from '../../../../../core/index.js';
import { muteUserPublications, unmuteUserPublications } from '../../cdc/publications.js';
import { poll } from '../../../../util/poll.js';
import { terminateBackends, clearStatsSnapshot } from '../../server/end-sessions.js';
import { bypassDdlGuard, streamName } from '../../server/objects.js';
import { yieldsRows, scalar } from '../../server/query.js';
import { readSideState } from '../cutover/side-state.js';

/*
 * Prevents replication loops while the two clusters subscribe to each other. Before PostgreSQL 16, a
 * publisher cannot filter out the changes that it applied as a subscriber. The inactive cluster's publication
 * is therefore muted: it keeps its tables but publishes no operations. Decoding uses the publication as it
 * was at the time of each change, however late the change is read.
 * https://www.postgresql.org/docs/17/sql-alterpublication.html
 */

export const allOperations = 'insert, update, delete, truncate';

/** Mutes rollgate's and the user's publications on a fenced cluster, in the caller's transaction. */
export async function mute(client: ClientBase, direction: Direction): Promise<void> {
  await client.query(
    `${bypassDdlGuard}; ALTER PUBLICATION ${streamName(direction)} SET (publish = ''); ${muteUserPublications}`,
  );
}

/** Loads the published tables into the session's catalog cache, which takes most of the time of {@link unmute}. */
export async function preloadPublication(client: ClientBase, direction: Direction): Promise<void> {
  await client.query(
    `SELECT count(pg_relation_filenode(r.prrelid)) FROM pg_publication_rel r
       JOIN pg_publication p ON p.oid = r.prpubid WHERE p.pubname = $1`,
    [streamName(direction)],
  );
}

const lacksOperations =
  'FROM pg_publication WHERE pubname = $1 AND NOT (pubinsert AND pubupdate AND pubdelete AND pubtruncate)';

/**
 * Unmutes a publication. It must be the last step of the transaction that enables writes on the cluster.
 *
 * PostgreSQL 13 (as of 13.23) silently omits the later changes of transactions that are open at this point,
 * so they are ended first.
 */
export async function unmute(client: ClientBase, direction: Direction): Promise<void> {
  const name = streamName(direction);
  const version = await scalar<number>(
    client,
    `SELECT current_setting('server_version_num')::int / 10000 ${lacksOperations}`,
    [name],
  );
  // The query returns no row if the publication is missing or already unmuted.
  if (version === undefined) return;
  await client.query(
    `${bypassDdlGuard}; ALTER PUBLICATION ${name} SET (publish = '${allOperations}'); ${unmuteUserPublications}`,
  );
  if (version < 14) await endTransactions(client);
}

/** An SQL condition that matches other sessions (`a`) of this database with an open write transaction. */
export const isWriting =
  'a.backend_xid IS NOT NULL AND a.datname = current_database() AND a.pid <> pg_backend_pid()';

/**
 * How long transactions get to finish, and then to exit after termination. Writes are blocked in the
 * meantime.
 */
const graceMs = 50;
const terminateTimeoutMs = 5000;

/** Waits briefly for the other write transactions in a fenced database, then terminates those that remain. */
export async function endTransactions(client: ClientBase): Promise<void> {
  const deadline = performance.now() + graceMs;
  const check = async (): Promise<'expired' | 'busy' | 'idle'> => {
    await clearStatsSnapshot(client);
    if (performance.now() >= deadline) return 'expired';
    return (await yieldsRows(client, `SELECT FROM pg_stat_activity a WHERE ${isWriting}`)) ? 'busy' : 'idle';
  };
  if ((await poll(check, (state) => state !== 'busy', { pollMs: 1 })) === 'idle') return;
  const survivors = await terminateBackends(client, isWriting, [], terminateTimeoutMs);
  if (survivors.length === 0) return;
  throw new RollgateError(
    // This code is retryable, and the terminated sessions may have exited by the next attempt.
    'SYSTEM_UNREACHABLE',
    `could not enable writes, because open transactions on the fenced cluster did not terminate (pid ${survivors.join(', ')})`,
    'Check pg_stat_activity to see what these sessions are waiting for. rollgate retries automatically.',
  );
}

/**
 * Returns whether a cluster accepts writes without publishing all of them. Marker rows use a separate
 * publication and still arrive, so no other check would notice.
 */
export async function isMutedWhileOpen(client: ClientBase, direction: Direction): Promise<boolean> {
  const isMuted = (): Promise<boolean> =>
    yieldsRows(client, `SELECT ${lacksOperations}`, [streamName(direction)]);
  // Check again, because a cutover may have unmuted and activated the cluster between the first two queries.
  return (await isMuted()) && (await readSideState(client, senderOf(direction))).open && isMuted();
}

export const mutedWhileOpenMessage = (node: string, direction: Direction): string =>
  `${node} is accepting writes, but publication ${streamName(direction)} was altered and no longer publishes all operations`;
