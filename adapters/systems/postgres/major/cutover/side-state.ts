import type { ClientBase } from 'pg';
import {
  type Direction,
  type Position,
  RollgateError,
  type Side,
  type SideFence,
} from '../../../../../core/index.js';
import type { MovedSlot } from '../../../../../core/slots.js';
import { bookkeeping } from '../../server/objects.js';
import { queryRow, queryAll } from '../../server/query.js';
import { factTable, hasBookkeeping } from '../bookkeeping.js';

/*
 * These facts determine which cluster accepts writes. Each line is one commit of a cutover or failback:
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
  /** The system identifier. */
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
  /** The additional databases, if any. See additional-databases.ts. */
  readonly databases?: readonly string[];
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
  /** The number of sequences that the fence has copied, recorded with `position`. Without it, `cutOver` copies them. */
  readonly sequences?: number | undefined;
  /** The timeout of the check for writes behind the fence, derived from a trial before the fence, ms. */
  readonly checkMs?: number;
  /** Whether users have logical slots on the server, recorded with `position`. */
  readonly hasSlots?: boolean;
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
  /** The complete description of that fence, for a retry whose predecessor could not report it. Earlier releases omit it. */
  readonly evidence?: SideFence;
  /** The ID of the validation that passed before the activation. */
  readonly validation: string;
  readonly slots?: readonly MovedSlot[];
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

/**
 * Keeps a cluster from being activated until the caller's transaction ends, so that a delayed worker cannot
 * overwrite the data of clients.
 * @throws FENCE_VOID if the cluster accepts writes or has a permit to do so
 */
export async function lockInactive(client: ClientBase, side: Side): Promise<void> {
  // An uncommitted row with the name of the permit makes its writer wait, even if the row is deleted again.
  const results = await queryAll<{ name: string }>(
    client,
    `INSERT INTO ${factTable} VALUES ('${permitFact(side)}', 'null') ON CONFLICT DO NOTHING;
     DELETE FROM ${factTable} WHERE name = '${permitFact(side)}' AND value = 'null';
     SELECT name FROM ${factTable} WHERE name IN ('${fenceFact(side)}', '${openedFact(side)}')`,
  );
  const facts = new Set(results.at(-1)?.rows.map(({ name }) => name));
  const isInactive = facts.has(fenceFact(side)) || (side === 'destination' && !facts.has(openedFact(side)));
  if (isInactive && results[0]?.rowCount === 1) return;
  throw new RollgateError(
    'FENCE_VOID',
    'did not copy data to the other cluster, because another process is switching writes to it or has already done so',
    'Another worker may be running this upgrade. Check rollgate status, then retry.',
  );
}

export const readClusterIdentity = (client: ClientBase): Promise<ClusterIdentity> =>
  queryRow(
    client,
    `SELECT system_identifier::text AS server, to_regnamespace($1)::oid::text AS bookkeeping FROM pg_control_system()`,
    [bookkeeping],
  );

/**
 * `ended` means that the cluster has left the fence's upgrade. It then has the writes, because only
 * finalization leaves a fenced cluster behind.
 */
export async function compareWithReceiver(
  client: ClientBase,
  { receiver }: FenceFact,
): Promise<'the same' | 'ended' | 'another server'> {
  const identity = await readClusterIdentity(client);
  if (identity.server !== receiver.server) return 'another server';
  return identity.bookkeeping === receiver.bookkeeping ? 'the same' : 'ended';
}

/** Makes the current transaction wait until its commit is flushed locally and on any synchronous standbys. */
export async function commitDurably(client: ClientBase): Promise<void> {
  await client.query(
    `SELECT set_config('synchronous_commit', 'on', true)
      WHERE current_setting('synchronous_commit') IN ('off', 'local', 'remote_write')`,
  );
}
