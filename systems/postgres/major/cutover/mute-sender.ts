import type { ClientBase } from 'pg';
import { type Direction, RollgateError, senderOf } from '../../../../core/index.js';
import { counted } from '../../../../core/format.js';
import { scalar, transaction } from '../../server/query.js';
import { factTable, readFact, writeFact } from '../bookkeeping.js';
import { endTransactions, isOpenAndMute, mute, openAndMute, unmute } from '../stream/muting.js';
import { fenceFact, type FenceFact, readSideState } from './side-state.js';
import { strayWrites } from './stray-writes.js';

/*
 * The sender is mute exactly while its fence says `muted`: both change in one commit, under the lock of that row. Only a fence with
 * a position is ever muted, so whoever opens a side that has none, its own server too, finds the publication as it must be.
 */

/**
 * In the transaction of the caller, before anything else is written in it. Idempotent.
 * @param last the last transaction up to which nobody was seen to write, see {@link FenceFact.last}
 * @returns the fence as it is now; `undefined`: it is that one no more, and nothing was changed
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

/** Fact on a sender: what was written there while it was mute. The other side lacks it for good. */
const unsentFact = (direction: Direction): string => `unsent/${direction}`;

interface Unsent {
  /** `null`: it could not be seen whether there are any. */
  readonly changes: number | null;
  /** ISO 8601. */
  readonly at: string;
}

/** How long it is looked for what a mute side has not sent, ms: clients wait. */
const lookMs = 3000;

/**
 * Have a closed sender send again, in one commit with what `also` does. The other side must have lost its permit before. What was
 * written while it was mute is put down, see {@link requireAllSent}. Nothing is done on a side that is open.
 */
export async function unmuteSender(
  client: ClientBase,
  direction: Direction,
  also: (fence: FenceFact) => Promise<void> = () => Promise.resolve(),
): Promise<void> {
  const name = fenceFact(senderOf(direction));
  for (;;) {
    const { fence } = await readSideState(client, senderOf(direction));
    if (!fence) return;
    const changes = await unsentChanges(client, direction, fence);
    const done = await transaction(client, async () => {
      // A cutover that is still under way may have muted it since; from here on it waits.
      const now = await scalar<FenceFact>(
        client,
        `UPDATE ${factTable} SET value = value - 'muted'
          WHERE name = $1 AND value ->> 'muted' IS NOT DISTINCT FROM $2 RETURNING value`,
        [name, fence.muted ?? null],
      );
      if (!now) return false;
      if (changes !== 0) {
        await writeFact(client, unsentFact(direction), {
          changes,
          at: new Date().toISOString(),
        } satisfies Unsent);
      }
      await also(now);
      if (fence.muted !== undefined) await unmute(client, direction);
      return true;
    });
    if (done) return;
  }
}

async function unsentChanges(
  client: ClientBase,
  direction: Direction,
  fence: FenceFact,
): Promise<Unsent['changes']> {
  if (fence.muted === undefined) return 0;
  // What these have written so far would not be sent either.
  await endTransactions(client);
  const strays = await strayWrites(client, direction, fence, { behind: fence.muted, lookMs });
  return strays.kind === 'counted' ? strays.changes : null;
}

/**
 * A marker that arrives shows that the receiver has everything before it only if nothing was left out.
 * @throws GATE_HELD
 */
export async function requireAllSent(client: ClientBase, node: string, direction: Direction): Promise<void> {
  if (await isOpenAndMute(client, direction)) {
    throw new RollgateError('GATE_HELD', openAndMute(node, direction), lostChangesRemedy(direction));
  }
  const unsent = await readFact<Unsent>(client, unsentFact(direction));
  if (unsent === undefined) return;
  const what = unsent.changes === null ? 'changes may have' : counted(unsent.changes, 'change');
  throw new RollgateError(
    'GATE_HELD',
    `${what} bypassed the fence on ${node} while its publication was disabled, and will not be replicated (recorded at ${unsent.at})`,
    `${node} is still accepting writes. Compare the clusters with rollgate major validate, and fix any mismatched rows. When the clusters match, run DELETE FROM ${factTable} WHERE name = '${unsentFact(direction)}'; on ${node}, then retry.`,
  );
}

/** The remedy if the subscriber may be missing changes that will never be sent again. */
export const lostChangesRemedy = (direction: Direction): string =>
  direction === 'forward'
    ? 'The source cluster is still accepting writes. Roll back and start the upgrade again.'
    : 'A rollback to the source is no longer possible. The target cluster has all the data and is still accepting writes. Run rollgate skip to stay on the target.';
