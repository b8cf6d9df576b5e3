import { randomUUID } from 'node:crypto';
import { type ClientBase, escapeIdentifier } from 'pg';
import type { Direction, EffectContext, Position, Side } from '../../../../core/index.js';
import { messageOf } from '../../../../core/index.js';
import { counted } from '../../../../core/format.js';
import { waitUntil } from '../../../../util/poll.js';
import { bookkeeping, streamName } from '../../server/objects.js';
import { queryLsn } from '../../server/primary.js';
import { finds, queryRow } from '../../server/query.js';
import { parseStandbyNames } from '../../server/standby-names.js';
import { factTable, hasBookkeeping } from '../bookkeeping.js';

/** A server in one of its migrations. */
export interface Party {
  /** Its system identifier, which its replicas share. */
  readonly server: string;
  /** The oid of our schema there, which is made anew for each migration; `null`: it is in none. */
  readonly bookkeeping: string | null;
}

/** Written in the same transaction that closes a side; gone in the one that opens it. */
export interface FenceFact {
  /** Roles that could log in when it was closed, and may again when it is opened. */
  readonly logins: readonly string[];
  /** Roles that may log in all the same: ours, and those that physical standbys stream with. */
  readonly stay: readonly string[];
  /** When writers began to wait. ISO 8601. */
  readonly from: string;
  /** Who may be open once there is a position. */
  readonly receiver: Party;
  /** Which call has closed it, or closes it on: every later one has its own. */
  readonly attempt: string;
  /** Seconds of the server's own clock: without a position it opens by itself then, see `opensByItself` in fence-sessions.ts. */
  readonly until: number;
  /**
   * Once the other side has everything. Written before the other side is given its permit: without a position nobody
   * can open that side, so that this one is opened again without a question to it.
   */
  readonly position?: Position;
  /** With the position: the name of the last write. Not in a migration of the former kind, in which nothing is muted. */
  readonly marker?: string;
  /** The timeout of the check for writes behind the fence, derived from a trial before the fence, ms. */
  readonly checkMs?: number;
  /** From this position of its log on the side does not send what is written there, see mute-sender.ts. */
  readonly muted?: string;
  /**
   * The transaction that wrote this down: the last one of this side, as long as nobody writes past the fence. `null`: another one
   * was open or has come since, so that only the log shows what was written.
   */
  readonly last?: string | null;
}

/** On a side that a cutover has opened. */
export interface OpenedFact {
  readonly direction: Direction;
  readonly sequences: number;
  /** ISO 8601. */
  readonly at: string;
  /** Which fence it was opened by. */
  readonly fence: FenceIdentity;
  /** Which validation it rests on. */
  readonly validation: string;
}

/** On the side that may be opened, as long as the fence of the other one stands: only who takes it away opens. */
export interface FenceIdentity {
  readonly position: string;
  readonly from: string;
}

export const fenceFact = (side: Side): string => `fence/${side}`;
export const openedFact = (side: Side): string => `opened/${side}`;
export const permitFact = (side: Side): string => `permit/${side}`;
/** By the export: which roles of A may log in on B, once B is opened for the first time. */
export const loginsFact = 'logins';

export interface SideState {
  readonly fence?: FenceFact;
  readonly opened?: OpenedFact;
  /** By the facts: whether it takes its clients. A is open until it is fenced, B is closed until it is opened. */
  readonly open: boolean;
}

/** @throws errors of statements as `pg` raises them */
export async function readSideState(client: ClientBase, side: Side): Promise<SideState> {
  if (!(await hasBookkeeping(client))) return { open: side === 'source' };
  // In one statement: the commit that opens a side changes both.
  const both = `SELECT (SELECT value FROM ${factTable} WHERE name = $1) AS fence,
                       (SELECT value FROM ${factTable} WHERE name = $2) AS opened`;
  const { fence, opened } = await queryRow<{ fence: FenceFact | null; opened: OpenedFact | null }>(
    client,
    both,
    [fenceFact(side), openedFact(side)],
  );
  const open = fence === null && (side === 'source' || opened !== null);
  return { ...(fence && { fence }), ...(opened && { opened }), open };
}

export const readParty = (client: ClientBase): Promise<Party> =>
  queryRow(
    client,
    `SELECT system_identifier::text AS server, to_regnamespace($1)::oid::text AS bookkeeping FROM pg_control_system()`,
    [bookkeeping],
  );

/**
 * What the server across has become since a fence was made for it. `ended`: it is in that migration no more. Only an acceptance
 * leaves the closed side behind, so it has the writes.
 */
export async function fenceStateOf(
  client: ClientBase,
  { receiver }: FenceFact,
): Promise<'the same' | 'ended' | 'another server'> {
  const now = await readParty(client);
  if (now.server !== receiver.server) return 'another server';
  return now.bookkeeping === receiver.bookkeeping ? 'the same' : 'ended';
}

/** What `synchronous_standby_names` becomes while the reverse stream is synchronous, or why it cannot. */
type SynchronousRule =
  | { readonly kind: 'rule'; readonly value: string }
  | { readonly kind: 'refused'; readonly reason: string; readonly remedy: string };

/**
 * A rule by which every commit waits for the reverse subscription as well as for what the former rule asked for.
 * A rule has one list and one count, so this can be said exactly where the former one asks for all of its standbys:
 * then all of them and ours are asked for. "Ours and any one of two" cannot be said: with a count of two the others
 * would do without ours. https://www.postgresql.org/docs/17/runtime-config-replication.html#GUC-SYNCHRONOUS-STANDBY-NAMES
 *
 * @param former the value in effect on the primary
 * @param self the primary's own name, which never confirms anything and is left out
 */
export function synchronousWith(former: string, self?: string): SynchronousRule {
  const ours = streamName('back');
  let rule: ReturnType<typeof parseStandbyNames>;
  try {
    rule = parseStandbyNames(former);
  } catch (error) {
    return refused(former, `could not be parsed: ${messageOf(error)}`);
  }
  if (!rule) return { kind: 'rule', value: listOf([ours]) };
  if (rule.names.some((name) => name.toLowerCase() === ours)) return { kind: 'rule', value: former };
  if (rule.names.includes('*'))
    return refused(former, 'matches any standby, including the reverse replication connection');
  const others = rule.names.filter((name) => name.toLowerCase() !== self?.toLowerCase());
  const distinct = [...new Set(others.map((name) => name.toLowerCase()))];
  if (rule.count < distinct.length) {
    return refused(
      former,
      `requires only ${rule.count} of ${distinct.length} standbys, so it cannot be extended to always require ${ours}`,
    );
  }
  if (rule.count > distinct.length) {
    return refused(
      former,
      `requires ${counted(rule.count, 'standby')} but lists only ${distinct.length}, so commits would block indefinitely`,
    );
  }
  return { kind: 'rule', value: listOf([ours, ...distinct]) };
}

const listOf = (names: readonly string[]): string =>
  `FIRST ${names.length} (${names.map((name) => (/^[a-z_][a-z0-9_]*$/.test(name) ? name : escapeIdentifier(name))).join(', ')})`;

const refused = (former: string, why: string): SynchronousRule => ({
  kind: 'refused',
  reason: `synchronous_standby_names = '${former}' ${why}`,
  remedy:
    "Until finalization, leave synchronous_standby_names empty on the target primary, or require all listed standbys, as in 'FIRST 2 (a, b)'. Alternatively, set observe.synchronousReverse to false and acknowledge the risk with --accept reverse-asynchronous.",
});

/** The commit of this transaction is at least flushed, and wherever else the server is set to have its commits. */
export async function commitDurably(client: ClientBase): Promise<void> {
  await client.query(
    `SELECT set_config('synchronous_commit', 'on', true)
      WHERE current_setting('synchronous_commit') IN ('off', 'local', 'remote_write')`,
  );
}

/** Each marker has a name of its own: one that has been seen before would prove nothing. */
export const newMarker = (word: string): string => `${word}/${randomUUID()}`;

/** Write it after everything that was committed before. @returns a position behind it */
export async function writeMarker(client: ClientBase, table: string, name: string): Promise<Position> {
  // Flushed, and with it all commits before that did not wait for a flush.
  await client.query(
    `BEGIN; SET LOCAL synchronous_commit = local;
     INSERT INTO ${table} (name) VALUES (${client.escapeLiteral(name)}); COMMIT`,
  );
  return queryLsn(client, 'SELECT pg_current_wal_lsn()::text');
}

/** Whether the other side has applied it, and so everything before it. */
export const hasMarker = (client: ClientBase, table: string, name: string): Promise<boolean> =>
  finds(client, `SELECT FROM ${table} WHERE name = $1`, [name]);

/** The same within a time. */
export function seesMarker(
  client: ClientBase,
  table: string,
  name: string,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<boolean> {
  return waitUntil(() => hasMarker(client, table, name), { timeoutMs, pollMs: 1 }, ctx);
}
