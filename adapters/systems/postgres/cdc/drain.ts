import { type ClientBase, escapeLiteral } from 'pg';
import type { PollContext } from '../../../util/poll.js';
import { takeSlot } from '../server/end-sessions.js';
import { parseLsn } from '../server/primary.js';
import { hasSqlState, pollUntilEmpty, scalar } from '../server/query.js';
import { namesOf, readUserSlots, type UserSlot, usesPublications } from './slots.js';

/** The time that a consumer gets to confirm. It covers two of Kafka Connect's default offset commits. */
export const confirmTimeoutMs = 150_000;

export const bytesBetween = (from: string, to: string): number => parseLsn(to).offset - parseLsn(from).offset;

export const wasSent = ({ sent, confirmed }: UserSlot, lsn: string): boolean =>
  bytesBetween(sent, lsn) <= 0 || bytesBetween(confirmed, lsn) <= 0;

const copyName = "'rollgate_peek_' || pg_backend_pid()";

/** A longer backlog counts as unconfirmed, and is not decoded. */
const maxMessages = 100_000;

/**
 * A slot does not record its publications, so all are decoded. A Begin message contains the LSN of the commit record,
 * which some consumers confirm instead of the end of that record.
 * https://www.postgresql.org/docs/18/protocol-logicalrep-message-formats.html
 */
const publishedBacklog = `
  WITH message AS (
    SELECT xid, chr(get_byte(data, 0)) AS letter, substr(data, 2, 8) AS commit
      FROM (SELECT string_agg(quote_ident(pubname), ',') AS names FROM pg_publication
             WHERE NOT starts_with(pubname, 'rollgate_') HAVING count(*) > 0) p,
           pg_logical_slot_peek_binary_changes(${copyName}, $1, ${maxMessages}, VARIADIC
             ARRAY['proto_version', '1', 'publication_names', p.names]
             || CASE WHEN current_setting('server_version_num')::int >= 140000 THEN ARRAY['messages', 'true'] END)
     WHERE get_byte(data, 0) <> ascii('M') OR substr(data, 11, 8) <> 'rollgate')
  SELECT count(*) >= ${maxMessages / 2} OR bool_or(letter IN ('I', 'U', 'D', 'T', 'M')
           AND xid NOT IN (SELECT xid FROM message WHERE letter = 'B' AND commit <= pg_lsn_send($2)))
    FROM message`;

/** A keepalive can report the LSN at which a later commit record starts, so that record must also have been sent. */
const confirmedCommit = ({ confirmed, sent }: UserSlot): string =>
  bytesBetween(confirmed, sent) > 0 ? confirmed : '0/0';

/** Empty transactions do not count. The expression matches those of `test_decoding` and `wal2json`. */
const pluginBacklog = `
  SELECT count(*) >= ${maxMessages} OR bool_or(encode(substr(data, 1, 20), 'escape') !~ $2)
    FROM pg_logical_slot_peek_binary_changes(${copyName}, $1, ${maxMessages})`;
const emptyTransaction = '^(BEGIN|COMMIT|\\{"change":\\[\\]\\})';

/**
 * Returns whether the consumer has confirmed every change up to `lsn`. A consumer that confirms only commits never
 * reaches an arbitrary LSN, so the rest is decoded from a temporary copy of the slot.
 */
export async function isDrained(client: ClientBase, slot: UserSlot, lsn: string): Promise<boolean> {
  if (bytesBetween(slot.confirmed, lsn) <= 0) return true;
  try {
    await client.query(`SELECT pg_copy_logical_replication_slot($1, ${copyName}, true)`, [slot.name]);
    const hasBacklog = await (usesPublications(slot)
      ? scalar(client, publishedBacklog, [lsn, confirmedCommit(slot)])
      : scalar(client, pluginBacklog, [lsn, emptyTransaction]));
    await client.query(`SELECT pg_drop_replication_slot(${copyName})`);
    return hasBacklog !== true;
  } catch (error) {
    // A publication is newer than the backlog, no slot is free, or decoding is slow. The server has dropped the copy.
    if (hasSqlState(error, 'undefined_object', 'configuration_limit_exceeded', 'query_canceled'))
      return false;
    throw error;
  }
}

interface DrainOptions {
  readonly timeoutMs: number;
  readonly isExempt?: (slot: UserSlot) => boolean;
}

/** Waits until the database's slots are drained up to `lsn`, and returns the names of those that are not. */
export async function awaitDrained(
  client: ClientBase,
  lsn: string,
  { timeoutMs, isExempt }: DrainOptions,
  ctx: PollContext,
): Promise<string[]> {
  // Decoding is expensive, so it is repeated only after a confirmation or after ten seconds.
  const results = new Map<string, boolean>();
  const findPending = async (): Promise<UserSlot[]> => {
    const pending: UserSlot[] = [];
    for (const slot of await readUserSlots(client)) {
      if (isExempt?.(slot) === true) continue;
      const key = `${slot.name} ${slot.confirmed} ${confirmedCommit(slot)} ${Math.floor(performance.now() / 10_000)}`;
      if (!results.has(key)) results.set(key, await isDrained(client, slot, lsn));
      if (results.get(key) === false) pending.push(slot);
    }
    return pending;
  };
  return namesOf(await pollUntilEmpty(findPending, { timeoutMs, pollMs: 100, soon: true }, ctx));
}

/** Disconnects the consumer of a slot that is drained up to `lsn`, and advances the slot to that LSN. */
export async function skipTo(
  client: ClientBase,
  name: string,
  lsn: string,
  ctx: PollContext,
  timeoutMs?: number,
): Promise<void> {
  // A consumer that polls with SQL keeps its session, and advances the slot itself.
  const condition = `slot_name = ${escapeLiteral(name)}
    AND NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = active_pid AND backend_type <> 'walsender')`;
  const target = `${escapeLiteral(lsn)}::pg_lsn`;
  const action = `pg_replication_slot_advance(slot_name, ${target})`;
  await takeSlot(
    client,
    { name, condition, action, isDue: `confirmed_flush_lsn < ${target}` },
    ctx,
    timeoutMs,
  );
}
