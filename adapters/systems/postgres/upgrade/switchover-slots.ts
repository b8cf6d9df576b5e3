import type { ClientBase } from 'pg';
import { type ClusterSpec, type EffectContext, RollgateError } from '../../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { shadowName } from '../server/objects.js';
import { isUnreachable, locatePrimary } from '../server/primary.js';
import { queryValues, yieldsRows, scalar } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { hasRemovableSlotLimit, removeSlotLimit } from '../server/slot-limit.js';
import { queryBaseSetting, queryAutoSetting } from '../server/system-setting.js';

/*
 * Prepares replication slots on promotion candidates before a switchover, and removes obsolete slots
 * afterward. Member slots serve the cluster's own replicas, and external slots serve other WAL consumers. The
 * slot `shadowName` is left alone.
 */

/**
 * Returns the name of a node's physical slot, which is its ID restricted to the permitted characters.
 * https://www.postgresql.org/docs/17/warm-standby.html#STREAMING-REPLICATION-SLOTS-MANIPULATION
 */
export const slotOf = (node: string): string => node.toLowerCase().replaceAll(/[^a-z0-9_]/g, '_');

/** @param reserveWal Whether the slot retains WAL immediately instead of from its first use. */
export async function ensureSlot(client: ClientBase, name: string, reserveWal = true): Promise<void> {
  if (await yieldsRows(client, 'SELECT FROM pg_replication_slots WHERE slot_name = $1', [name])) return;
  await client.query('SELECT pg_create_physical_replication_slot($1, $2)', [name, reserveWal]);
}

export const primarySlotName = async (client: ClientBase): Promise<string | undefined> =>
  (await scalar<string>(client, "SELECT current_setting('primary_slot_name')")) || undefined;

/**
 * Returns the primary's physical slots for external consumers such as `pg_receivewal`, which exits if its
 * slot is missing. On a candidate these slots must not reserve WAL, because a consumer that never reconnects
 * would fill the disk. https://www.postgresql.org/docs/17/app-pgreceivewal.html
 */
export async function listExternalSlots(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: string,
): Promise<readonly string[]> {
  const memberSlots = await listMemberSlots(sessions, cluster);
  const physical =
    "SELECT slot_name::text FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT temporary";
  const all = await sessions.withClient(cluster, primary, (client) => queryValues<string>(client, physical));
  return all.filter((name) => !memberSlots.includes(name) && name !== shadowName);
}

export const slotSync = 'sync_replication_slots';
/**
 * PostgreSQL reads `no` as `off`. The unusual spelling distinguishes rollgate's override from an operator's
 * setting.
 */
export const pausedSync = 'no';

/** How long to wait for slot synchronization, which completes only after the subscriber has advanced. */
const syncTimeoutMs = 30_000;

/**
 * Builds a query for failover slots. Columns added in PostgreSQL 17 are read through the JSON row `j`, so
 * older versions return no rows.
 */
export const failoverSlots = (condition = 'true'): string =>
  `SELECT slot_name::text FROM pg_replication_slots s, to_jsonb(s) j
    WHERE slot_type = 'logical' AND (j->>'failover')::bool AND ${condition}`;

/**
 * Waits until the failover slots are synchronized to the candidate. A previous primary must synchronize them
 * from scratch, and promoting it too early would lose them.
 * @throws `CANDIDATE_BEHIND`.
 */
export async function awaitSlotSync(
  sessions: Sessions,
  cluster: ClusterSpec,
  { from, candidate }: { readonly from: string; readonly candidate: string },
  ctx: EffectContext,
): Promise<void> {
  // On a primary, `synced` marks the slots that it received as a standby, before an earlier switchover.
  const required = await sessions.withClient(cluster, from, (c) =>
    queryValues<string>(c, failoverSlots("(j->>'synced')::bool")),
  );
  if (required.length === 0) return;
  let missing = required;
  const areSynced = async (): Promise<boolean> => {
    const copied = failoverSlots("((j->>'synced')::bool AND NOT temporary)");
    const isOn = "SELECT current_setting('sync_replication_slots', true) = 'on'";
    missing = await sessions.withClient(cluster, candidate, async (client) => {
      // Without synchronization, waiting cannot help. The check `PG_LOGICAL_SLOTS` covers that case.
      if ((await scalar<boolean>(client, isOn)) !== true) return [];
      const synced = await queryValues<string>(client, copied);
      return required.filter((name) => !synced.includes(name));
    });
    return missing.length === 0;
  };
  if (await waitUntil(areSynced, { timeoutMs: syncTimeoutMs, pollMs: 200 }, ctx)) return;
  throw new RollgateError(
    'CANDIDATE_BEHIND',
    `promoting ${candidate} would lose logical slots that are not yet synchronized to it: ${missing.join(', ')}`,
    `Nothing was changed, and ${from} is still the primary. PostgreSQL can finish synchronizing a slot only after its subscriber has consumed more changes. Wait for the subscribers or drop unused slots, then retry.`,
  );
}

/**
 * Drops the slots that a replica has left over from being a primary or a candidate, and restores its slot
 * settings. Such slots would retain WAL indefinitely and prevent slot synchronization from the new primary.
 * @param staying Replicas that keep their upstream. Their slots are preserved even while they are down.
 * @throws `SYSTEM_UNREACHABLE` without a primary. Nothing is changed then, so that a retry finds the leftovers.
 */
export async function cleanUpSlots(
  sessions: Sessions,
  cluster: ClusterSpec,
  node: string,
  staying: readonly string[] = [],
): Promise<void> {
  // There is usually nothing to clean up, so check that before querying every other node.
  const hasLeftovers = async (client: ClientBase): Promise<boolean> =>
    (await yieldsRows(client, 'SELECT FROM pg_replication_slots WHERE NOT active')) ||
    (await hasRemovableSlotLimit(client)) ||
    (await queryAutoSetting(client, slotSync)) === pausedSync;
  if (!(await sessions.withClient(cluster, node, hasLeftovers))) return;
  const moving = cluster.nodes.filter((n) => !staying.includes(n.id));
  const memberSlots = await listMemberSlots(sessions, { ...cluster, nodes: moving });
  const primary = await locatePrimary(sessions, cluster);
  // The new primary was a candidate, so it has the limit too. Remove that first, because a retry returns
  // early once this node has no leftovers.
  await primary.withClient(removeSlotLimit);
  // A logical or external slot is dropped below only if it has a counterpart on the current primary.
  const used = await primary.withClient((client) =>
    queryValues<string>(
      client,
      "SELECT slot_name::text FROM pg_replication_slots WHERE slot_type = 'logical' OR active",
    ),
  );
  await sessions.withClient(cluster, node, async (client) => {
    await dropIdle(client, "slot_type = 'physical'", memberSlots);
    await removeSlotLimit(client);
    // A standby cannot create a failover slot, so an unsynchronized one dates from its time as the primary.
    const stale = "(to_jsonb(s)->>'failover')::bool AND NOT (to_jsonb(s)->>'synced')::bool";
    await dropIdle(client, `slot_type = 'logical' AND ${stale}`, used);
    // Recreate external slots without reserving WAL, because their consumers may return after the next
    // switchover.
    const external = used.filter((name) => !memberSlots.includes(name) && name !== shadowName);
    const dropped = await dropIdle(client, "slot_type = 'physical' AND restart_lsn IS NOT NULL", external);
    for (const name of dropped) await ensureSlot(client, name, false);
    if ((await queryAutoSetting(client, slotSync)) !== pausedSync) return;
    // Synchronization was on before the pause. If the other configuration files do not enable it, `ALTER
    // SYSTEM` did.
    const isOnInConfig = /^(on|t|y|1)/i.test((await queryBaseSetting(client, slotSync)) ?? '');
    await client.query(`ALTER SYSTEM ${isOnInConfig ? `RESET ${slotSync}` : `SET ${slotSync} = on`}`);
    await client.query('SELECT pg_reload_conf()');
  });
}

/**
 * Drops the inactive slots among `names` that match the SQL condition, and returns their names. Does nothing
 * on a primary.
 */
const dropIdle = (client: ClientBase, condition: string, names: readonly string[]): Promise<string[]> =>
  queryValues(
    client,
    `SELECT slot_name::text, pg_drop_replication_slot(slot_name) FROM pg_replication_slots s
      WHERE ${condition} AND NOT active AND slot_name = ANY($1) AND pg_is_in_recovery()`,
    [names],
  );

/**
 * Returns the slot names for the cluster's own replication, both as configured and as rollgate would generate
 * them.
 */
async function listMemberSlots(sessions: Sessions, cluster: ClusterSpec): Promise<string[]> {
  const names = await Promise.all(
    cluster.nodes.map(async ({ id }) => {
      try {
        return [slotOf(id), await sessions.withClient(cluster, id, primarySlotName)];
      } catch (error) {
        // The configured slot of an unreachable node is unknown, so it is not dropped.
        if (isUnreachable(error)) return [slotOf(id)];
        throw error;
      }
    }),
  );
  return [...new Set(names.flat().filter((n) => n !== undefined))];
}
