import { pipeline } from 'node:stream/promises';
import { type ClientBase, DatabaseError } from 'pg';
import { from as copyFrom, to as copyTo } from 'pg-copy-streams';
import { type Direction, type EffectContext, receiverOf, RollgateError } from '../../../../../core/index.js';
import { exclusiveTransaction } from '../bookkeeping.js';
import { lockInactive } from '../cutover/side-state.js';

/* The steps that all kinds of unreplicated data share. See synchronize.ts. */

/** A session on the cluster that has the current data, and one on the fenced cluster that receives it. */
export interface Transfer {
  readonly sender: ClientBase;
  readonly receiver: ClientBase;
  readonly receiverNode: string;
  readonly direction: Direction;
  readonly ctx: EffectContext;
}

/**
 * An SQL aggregate over rows `t` that changes with every INSERT, UPDATE and DELETE. It reads only the row
 * headers, so it is much faster than a checksum, but cannot be compared between clusters.
 */
export const rowVersions =
  "count(*) || '/' || coalesce(sum(hashtidextended(t.ctid, t.xmin::text::bigint)), 0)";

/** Runs `body` at a single snapshot, so that versions, checksums and copied rows match. */
export const atSnapshot = <T>(client: ClientBase, body: () => Promise<T>): Promise<T> =>
  exclusiveTransaction(client, async () => {
    await client.query('SET TRANSACTION ISOLATION LEVEL REPEATABLE READ');
    return body();
  });

export const staged = 'pg_temp.staged';

export async function stage(
  { sender, receiver, ctx }: Transfer,
  columns: string,
  query: string,
): Promise<void> {
  await receiver.query(`CREATE TABLE ${staged} (${columns}) ON COMMIT DROP`);
  await pipeline(
    sender.query(copyTo(`COPY (${query}) TO STDOUT (FORMAT binary)`)),
    receiver.query(copyFrom(`COPY ${staged} FROM STDIN (FORMAT binary)`)),
    { signal: ctx.signal },
  );
}

/**
 * Replaces data on the receiver in one transaction, which commits only if the copy is verified and the
 * receiver is still inactive. Such transactions run one at a time, so older data never replaces newer data.
 * @param copy reads the sender, writes the receiver, and returns whether their checksums match
 * @throws SYSTEM_REFUSED, FENCE_VOID
 */
export async function replaceVerified(
  transfer: Transfer,
  what: string,
  copy: () => Promise<boolean>,
): Promise<void> {
  const { receiver, receiverNode, direction } = transfer;
  const failure = (reason: string, cause?: unknown): RollgateError =>
    new RollgateError(
      'SYSTEM_REFUSED',
      `could not copy ${what} to ${receiverNode}: ${reason}`,
      `The data on the active cluster is unchanged. Make sure that both clusters have the same schema and roles and that ${receiverNode} has free disk space, then retry.`,
      { cause },
    );
  try {
    await exclusiveTransaction(receiver, async () => {
      if (!(await copy())) throw failure('the checksum of the copy does not match the original');
      await lockInactive(receiver, receiverOf(direction));
    });
  } catch (error) {
    // SQLSTATE classes 08 and 57 indicate a problem with the server, not with the statement.
    if (!(error instanceof DatabaseError) || /^(?:08|57)/.test(error.code ?? '')) throw error;
    throw failure(error.message, error);
  }
}
