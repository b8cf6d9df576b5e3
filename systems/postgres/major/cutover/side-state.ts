import { randomUUID } from 'node:crypto';
import { type ClientBase, escapeIdentifier } from 'pg';
import type { Direction, EffectContext, Position, Side } from '../../../../core/index.js';
import { messageOf } from '../../../../core/index.js';
import { counted } from '../../../../core/format.js';
import { waitUntil } from '../../../../util/poll.js';
import { bookkeeping, streamName } from '../../server/objects.js';
import { queryLsn } from '../../server/primary.js';
import { yieldsRows, queryRow } from '../../server/query.js';
import { parseStandbyNames } from '../../server/standby-names.js';
import { factTable, hasBookkeeping } from '../bookkeeping.js';

/*
 * Defines the facts (named JSON rows in the bookkeeping schema) that determine which cluster of a major
 * upgrade accepts writes, and the cutover's helpers for synchronous replication and marker rows.
 *
 * A cutover moves writes from the sender (`source`) to the receiver (`destination`, the target), which then
 * replicates `back`. A failback swaps the roles. Each line is one commit:
 *
 *   step                  sender's `fence` fact  receiver's facts            accepts writes
 *   before                none                   no permit                   sender
 *   clients locked out    without position       no permit                   neither
 *   receiver caught up    position               no permit                   neither
 *   activation allowed    position               permit                      neither
 *   publication disabled  position, muted        permit                      neither
 *   receiver activated    position, muted        opened; no permit or fence  receiver
 *
 * A cluster that is fenced again keeps its `opened` fact, so `fence` takes precedence.
 */

/** Identifies a cluster and the upgrade in which it takes part. */
export interface ClusterIdentity {
  /** The system identifier, which all nodes of a cluster share. */
  readonly server: string;
  /** The OID of the bookkeeping schema, which each upgrade recreates, or `null` outside an upgrade. */
  readonly bookkeeping: string | null;
}

/** The record of a fence. It is written and deleted in the transactions that apply and lift the fence. */
export interface FenceFact {
  /** The roles that lost `LOGIN`, and regain it when the fence is lifted. */
  readonly logins: readonly string[];
  /** The standby roles that keep `LOGIN`, in addition to rollgate's role. */
  readonly stay: readonly string[];
  /** The time at which writes were first blocked, in ISO 8601 format. */
  readonly from: string;
  /** The cluster that may be accepting writes once `position` is set. */
  readonly receiver: ClusterIdentity;
  /** The ID of the attempt that applied or most recently resumed the fence. */
  readonly attempt: string;
  /**
   * The time, in epoch seconds on the server's clock, at which the watchdog in fence-sessions.ts lifts a
   * fence that has no `position`.
   */
  readonly until: number;
  /**
   * The final LSN, recorded after the receiver has applied everything and before it gets its permit. Without
   * it, the receiver cannot be active, so the fence can be lifted without contacting the receiver.
   */
  readonly position?: Position;
  /**
   * The name of the final marker row, recorded with `position`. A legacy upgrade has none and is never muted.
   */
  readonly marker?: string;
  /** The timeout of the check for writes behind the fence, derived from a trial before the fence, ms. */
  readonly checkMs?: number;
  /** The LSN from which the cluster's changes are no longer published. See mute-sender.ts. */
  readonly muted?: string;
  /**
   * The ID of the transaction that wrote this record. While it is the newest ID, no write has bypassed the
   * fence. It is `null` if another transaction was open or followed, in which case the WAL must be decoded.
   */
  readonly last?: string | null;
}

/** The record of the cutover or failback that enabled writes on a cluster. */
export interface OpenedFact {
  readonly direction: Direction;
  /** The number of sequences whose values were copied. */
  readonly sequences: number;
  /** An ISO 8601 timestamp. */
  readonly at: string;
  /** The other cluster's fence, which permitted the activation. */
  readonly fence: FenceIdentity;
  /** The ID of the validation that passed before the activation. */
  readonly validation: string;
}

/**
 * Identifies a fence by its LSN and start time. It is the value of the permit, which activation must delete.
 */
export interface FenceIdentity {
  readonly position: string;
  readonly from: string;
}

export const fenceFact = (side: Side): string => `fence/${side}`;
export const openedFact = (side: Side): string => `opened/${side}`;
export const permitFact = (side: Side): string => `permit/${side}`;
/** The fact on the target that lists the copied roles that get `LOGIN` at the first cutover. */
export const loginsFact = 'logins';

export interface SideState {
  readonly fence?: FenceFact;
  readonly opened?: OpenedFact;
  /** Whether the cluster is recorded as accepting writes. Initially the source is, and the target is not. */
  readonly open: boolean;
}

export async function readSideState(client: ClientBase, side: Side): Promise<SideState> {
  if (!(await hasBookkeeping(client))) return { open: side === 'source' };
  // Read both facts in one statement, because activation changes them in one commit.
  const query = `SELECT (SELECT value FROM ${factTable} WHERE name = $1) AS fence,
                       (SELECT value FROM ${factTable} WHERE name = $2) AS opened`;
  const { fence, opened } = await queryRow<{ fence: FenceFact | null; opened: OpenedFact | null }>(
    client,
    query,
    [fenceFact(side), openedFact(side)],
  );
  const open = fence === null && (side === 'source' || opened !== null);
  return { ...(fence && { fence }), ...(opened && { opened }), open };
}

export const readClusterIdentity = (client: ClientBase): Promise<ClusterIdentity> =>
  queryRow(
    client,
    `SELECT system_identifier::text AS server, to_regnamespace($1)::oid::text AS bookkeeping FROM pg_control_system()`,
    [bookkeeping],
  );

/**
 * Compares the cluster of `client` with the receiver recorded in a fence. `ended` means that the cluster has
 * left that upgrade. It then has the writes, because only finalization leaves a fenced cluster behind.
 */
export async function compareWithReceiver(
  client: ClientBase,
  { receiver }: FenceFact,
): Promise<'the same' | 'ended' | 'another server'> {
  const identity = await readClusterIdentity(client);
  if (identity.server !== receiver.server) return 'another server';
  return identity.bookkeeping === receiver.bookkeeping ? 'the same' : 'ended';
}

/**
 * The value of `synchronous_standby_names` for synchronous reverse replication, or the reason why there is
 * none.
 */
type SynchronousRule =
  | { readonly kind: 'rule'; readonly value: string }
  | { readonly kind: 'refused'; readonly reason: string; readonly remedy: string };

/**
 * Extends `synchronous_standby_names` so that every commit also waits for the reverse subscription. The
 * setting has one list and one count, so this is possible only if it already requires all listed standbys.
 * For example, "the subscription and one of two standbys" cannot be expressed, because the two standbys alone
 * would satisfy a count of two.
 * https://www.postgresql.org/docs/17/runtime-config-replication.html#GUC-SYNCHRONOUS-STANDBY-NAMES
 * @param current the value in effect on the primary
 * @param self the primary's own name, which is omitted because it never acknowledges a commit
 */
export function withReverseStandby(current: string, self?: string): SynchronousRule {
  const subscription = streamName('back');
  let rule: ReturnType<typeof parseStandbyNames>;
  try {
    rule = parseStandbyNames(current);
  } catch (error) {
    return refused(current, `could not be parsed: ${messageOf(error)}`);
  }
  if (!rule) return { kind: 'rule', value: requiringAll([subscription]) };
  if (rule.names.some((name) => name.toLowerCase() === subscription)) return { kind: 'rule', value: current };
  if (rule.names.includes('*'))
    return refused(current, 'matches any standby, including the reverse replication connection');
  const others = rule.names.filter((name) => name.toLowerCase() !== self?.toLowerCase());
  const distinct = [...new Set(others.map((name) => name.toLowerCase()))];
  if (rule.count < distinct.length) {
    return refused(
      current,
      `requires only ${rule.count} of ${distinct.length} standbys, so it cannot be extended to always require ${subscription}`,
    );
  }
  if (rule.count > distinct.length) {
    return refused(
      current,
      `requires ${counted(rule.count, 'standby')} but lists only ${distinct.length}, so commits would block indefinitely`,
    );
  }
  return { kind: 'rule', value: requiringAll([subscription, ...distinct]) };
}

const requiringAll = (names: readonly string[]): string =>
  `FIRST ${names.length} (${names.map((name) => (/^[a-z_][a-z0-9_]*$/.test(name) ? name : escapeIdentifier(name))).join(', ')})`;

const refused = (current: string, problem: string): SynchronousRule => ({
  kind: 'refused',
  reason: `synchronous_standby_names = '${current}' ${problem}`,
  remedy:
    "Until finalization, leave synchronous_standby_names empty on the target primary, or require all listed standbys, as in 'FIRST 2 (a, b)'. Alternatively, set observe.synchronousReverse to false and acknowledge the risk with --accept reverse-asynchronous.",
});

/** Makes the current transaction wait until its commit is flushed locally and on any synchronous standbys. */
export async function commitDurably(client: ClientBase): Promise<void> {
  await client.query(
    `SELECT set_config('synchronous_commit', 'on', true)
      WHERE current_setting('synchronous_commit') IN ('off', 'local', 'remote_write')`,
  );
}

/** Returns a unique marker name, so that an earlier marker cannot be mistaken for the new one. */
export const newMarker = (prefix: string): string => `${prefix}/${randomUUID()}`;

/**
 * Inserts a marker row, which replicates after all earlier commits.
 * @returns an LSN after the marker
 */
export async function writeMarker(client: ClientBase, table: string, name: string): Promise<Position> {
  // Flushing this commit also flushes all earlier asynchronous commits.
  await client.query(
    `BEGIN; SET LOCAL synchronous_commit = local;
     INSERT INTO ${table} (name) VALUES (${client.escapeLiteral(name)}); COMMIT`,
  );
  return queryLsn(client, 'SELECT pg_current_wal_lsn()::text');
}

/** Returns whether the receiver has applied a marker, and therefore every commit before it. */
export const hasMarker = (client: ClientBase, table: string, name: string): Promise<boolean> =>
  yieldsRows(client, `SELECT FROM ${table} WHERE name = $1`, [name]);

/** Waits for a marker to be applied. Returns false on timeout. */
export function waitForMarker(
  client: ClientBase,
  table: string,
  name: string,
  timeoutMs: number,
  ctx: EffectContext,
): Promise<boolean> {
  return waitUntil(() => hasMarker(client, table, name), { timeoutMs, pollMs: 1 }, ctx);
}
