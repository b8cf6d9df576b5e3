import type { ClientBase } from 'pg';
import { type Direction, RollgateError, senderOf } from '../../../../core/index.js';
import { counted } from '../../../../core/format.js';
import { scalar, transaction } from '../../server/query.js';
import { factTable, readFact, writeFact } from '../bookkeeping.js';
import { endTransactions, isMutedWhileOpen, mute, mutedWhileOpenMessage, unmute } from '../stream/muting.js';
import { fenceFact, type FenceFact, readSideState } from './side-state.js';
import { countStrayWrites } from './stray-writes.js';

/*
 * Mutes and unmutes the publication of a fenced cluster (the sender) during a cutover. A muted publication
 * publishes no operations; see stream/muting.ts. The publication and the `muted` field of the fence record
 * change in one commit, under that record's row lock. Only a fence with a recorded LSN is ever muted, so code
 * that lifts a fence without one, including the watchdog, need not unmute.
 */

/**
 * Mutes the sender. It must be the first write in the caller's transaction. Idempotent.
 * @param last the transaction ID up to which no client write was found; see {@link FenceFact.last}
 * @returns the updated fence, or `undefined`, without muting, if the fence was lifted or replaced
 */
export async function muteSender(
  client: ClientBase,
  direction: Direction,
  { attempt }: FenceFact,
  last: string | null,
): Promise<FenceFact | undefined> {
  const fence = await scalar<FenceFact>(
    client,
    `UPDATE ${factTable} SET value = jsonb_build_object('muted', pg_current_wal_insert_lsn()::text) || value
            || jsonb_build_object('last', CASE WHEN pg_current_xact_id()::text::numeric = $3::numeric + 1
                                               THEN pg_current_xact_id()::text END)
      WHERE name = $1 AND value ->> 'attempt' = $2 RETURNING value`,
    [fenceFact(senderOf(direction)), attempt, last],
  );
  if (fence) await mute(client, direction);
  return fence;
}

/** The fact on a sender that records writes made while it was muted. They will never be replicated. */
const unsentFact = (direction: Direction): string => `unsent/${direction}`;

interface UnsentChanges {
  /** The number of changes, or `null` if the WAL could not be checked. */
  readonly changes: number | null;
  /** An ISO 8601 timestamp. */
  readonly at: string;
}

/** The timeout of the check for unsent changes. It is short because writes are blocked. */
const decodeMs = 3000;

/**
 * Unmutes a fenced sender and runs `beforeCommit` in the same transaction. Writes made while it was muted are
 * recorded for {@link requireAllSent}. The caller must first revoke the receiver's permit to accept writes.
 * Does nothing if the sender is not fenced.
 */
export async function unmuteSender(
  client: ClientBase,
  direction: Direction,
  beforeCommit: (fence: FenceFact) => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const name = fenceFact(senderOf(direction));
  for (;;) {
    const { fence } = await readSideState(client, senderOf(direction));
    if (!fence) return;
    const changes = await countUnsentChanges(client, direction, fence);
    const done = await transaction(client, async () => {
      // Start over if a concurrent cutover has muted the sender in the meantime. The row lock blocks it from
      // here on.
      const current = await scalar<FenceFact>(
        client,
        `UPDATE ${factTable} SET value = value - 'muted'
          WHERE name = $1 AND value ->> 'muted' IS NOT DISTINCT FROM $2 RETURNING value`,
        [name, fence.muted ?? null],
      );
      if (!current) return false;
      if (changes !== 0) {
        await writeFact(client, unsentFact(direction), {
          changes,
          at: new Date().toISOString(),
        } satisfies UnsentChanges);
      }
      await beforeCommit(current);
      if (fence.muted !== undefined) await unmute(client, direction);
      return true;
    });
    if (done) return;
  }
}

async function countUnsentChanges(
  client: ClientBase,
  direction: Direction,
  fence: FenceFact,
): Promise<UnsentChanges['changes']> {
  if (fence.muted === undefined) return 0;
  // Changes that open transactions have already made would not be sent either.
  await endTransactions(client);
  const strays = await countStrayWrites(client, direction, fence, { afterLsn: fence.muted, decodeMs });
  return strays.kind === 'counted' ? strays.changes : null;
}

/**
 * Verifies that the sender has published every change. Only then does the arrival of a marker row prove that
 * the receiver is up to date.
 * @throws GATE_HELD
 */
export async function requireAllSent(client: ClientBase, node: string, direction: Direction): Promise<void> {
  if (await isMutedWhileOpen(client, direction)) {
    throw new RollgateError(
      'GATE_HELD',
      mutedWhileOpenMessage(node, direction),
      lostChangesRemedy(direction),
    );
  }
  const unsent = await readFact<UnsentChanges>(client, unsentFact(direction));
  if (unsent === undefined) return;
  const subject = unsent.changes === null ? 'changes may have' : counted(unsent.changes, 'change');
  throw new RollgateError(
    'GATE_HELD',
    `${subject} bypassed the fence on ${node} while its publication was disabled, and will not be replicated (recorded at ${unsent.at})`,
    `${node} is still accepting writes. Compare the clusters with rollgate major validate, and fix any mismatched rows. When the clusters match, run DELETE FROM ${factTable} WHERE name = '${unsentFact(direction)}'; on ${node}, then retry.`,
  );
}

/** The remedy if the subscriber may be missing changes that will never be sent again. */
export const lostChangesRemedy = (direction: Direction): string =>
  direction === 'forward'
    ? 'The source cluster is still accepting writes. Roll back and start the upgrade again.'
    : 'A rollback to the source is no longer possible. The target cluster has all the data and is still accepting writes. Run rollgate skip to stay on the target.';
