import type { ClientBase } from 'pg';
import { type Direction, opposite, receiverOf, senderOf, type Side } from '../../../../../core/index.js';
import { streamName } from '../../server/objects.js';
import type { Server } from '../../server/primary.js';
import { transaction, yieldsRows } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { dropFacts, factTable } from '../bookkeeping.js';
import { concurrently } from '../databases/each.js';
import { remainingDatabases } from '../databases/record.js';
import { restoreForcedRls, suspendForcedRls } from '../row-security.js';
import { mute } from '../stream/muting.js';
import { type FenceMethod, methodFact } from './database-fence.js';
import { unmuteSender } from './mute-sender.js';
import {
  commitDurably,
  type FenceFact,
  fenceFact,
  openedFact,
  permitFact,
  readSideState,
} from './side-state.js';

/*
 * The part of the additional databases in a cutover. Roles and database settings are in shared catalogs, so one
 * commit in the main database locks clients out of all databases, and one admits them. The facts of an additional
 * database control only its publication and audit, and follow two rules:
 *
 * - On the sender, it has a `FenceFact` only while the main database has a complete one. The watchdog, which cannot
 *   reach other databases, therefore has nothing to revert there.
 * - On the receiver, it is activated before the main database. That activation is provisional: clients are still
 *   locked out, and it is reverted if the main database's permit is revoked.
 */

/** The facts that the latest activation has replaced. */
const replacedFact = 'before-activation';

/** Records a complete fence, using exactly one transaction ID. */
export async function recordAdditionalFence(
  client: ClientBase,
  side: Side,
  fence: FenceFact,
  method: FenceMethod,
): Promise<void> {
  await client.query(
    `INSERT INTO ${factTable} VALUES ($1, $2), ($3, $4) ON CONFLICT (name) DO UPDATE SET value = excluded.value`,
    [fenceFact(side), JSON.stringify({ ...fence, logins: [] }), methodFact, JSON.stringify(method)],
  );
}

/** Moves the facts of an inactive database aside, in the transaction that activates it. */
export async function saveInactiveState(client: ClientBase, side: Side): Promise<void> {
  await client.query(
    `WITH replaced AS (DELETE FROM ${factTable} WHERE name = ANY ($1) RETURNING *)
     INSERT INTO ${factTable} SELECT '${replacedFact}', coalesce(jsonb_object_agg(name, value), '{}') FROM replaced
         ON CONFLICT (name) DO UPDATE SET value = excluded.value`,
    [[fenceFact(side), openedFact(side), methodFact]],
  );
}

/** Revokes all permits and reverts the provisional activations, unless the receiver accepts writes. Idempotent. */
export async function revertActivations(
  sessions: Sessions,
  receiver: Server,
  direction: Direction,
): Promise<void> {
  const side = receiverOf(direction);
  // Deleting the permit waits for a concurrent activation.
  const revoke = async (client: ClientBase) => {
    await dropFacts(client, [permitFact(side)]);
    return readSideState(client, side);
  };
  if ((await receiver.withClient(revoke)).open) return;
  const [, ...additional] = await remainingDatabases(sessions, receiver);
  await concurrently(additional, ({ withClient }) =>
    withClient((client) =>
      transaction(client, async () => {
        await commitDurably(client);
        if (!(await revoke(client)).open) return;
        const { rowCount } = await client.query(
          `DELETE FROM ${factTable} WHERE name = $1 AND EXISTS (SELECT FROM ${factTable} WHERE name = '${replacedFact}')`,
          [openedFact(side)],
        );
        if (rowCount === 0) return;
        await client.query(
          `WITH replaced AS (DELETE FROM ${factTable} WHERE name = '${replacedFact}' RETURNING value)
           INSERT INTO ${factTable} SELECT saved.* FROM replaced, jsonb_each(replaced.value) saved`,
        );
        await suspendForcedRls(client);
        const outgoing = opposite(direction);
        if (await yieldsRows(client, 'SELECT FROM pg_publication WHERE pubname = $1', [streamName(outgoing)]))
          await mute(client, outgoing);
      }),
    ),
  );
}

/**
 * Returns the additional databases of both clusters to their state before the fence, except that clients stay
 * locked out. The receiver must be inactive, with its permit revoked. Idempotent.
 */
export async function revertAdditional(
  sessions: Sessions,
  { sender, receiver }: { sender: Server; receiver: Server },
  direction: Direction,
): Promise<void> {
  await revertActivations(sessions, receiver, direction);
  const [, ...additional] = await remainingDatabases(sessions, sender);
  await concurrently(additional, ({ withClient }) =>
    withClient((client) =>
      unmuteSender(client, direction, async () => {
        await restoreForcedRls(client);
        await dropFacts(client, [fenceFact(senderOf(direction)), methodFact]);
      }),
    ),
  );
}
