import type { ClientBase } from 'pg';
import { type ClusterSpec, type EffectContext, RollgateError } from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import { shadowName } from '../server/objects.js';
import { isUnreachable, primaryIfThere } from '../server/primary.js';
import { columnOf, finds, scalar } from '../server/query.js';
import type { Sessions } from '../server/sessions.js';
import { hasRemovableSlotLimit, removeSlotLimit } from '../server/slot-limit.js';
import { settingBelow, writtenSetting } from '../server/system-setting.js';

/**
 * Physical replication slots are named after the node that uses them, in the characters that a slot may have:
 * https://www.postgresql.org/docs/17/warm-standby.html#STREAMING-REPLICATION-SLOTS-MANIPULATION
 */
export const slotOf = (node: string): string => node.toLowerCase().replaceAll(/[^a-z0-9_]/g, '_');

/**
 * Make a physical slot; idempotent. Works on a standby too.
 * @param keeps whether it keeps WAL from now on, or from its first use
 */
export async function ensureSlot(client: ClientBase, name: string, keeps = true): Promise<void> {
  if (await finds(client, 'SELECT FROM pg_replication_slots WHERE slot_name = $1', [name])) return;
  await client.query('SELECT pg_create_physical_replication_slot($1, $2)', [name, keeps]);
}

/** The slot that a node streams through as a replica; `undefined` when it uses none. */
export const primarySlotName = async (client: ClientBase): Promise<string | undefined> =>
  // Empty: none.
  (await scalar<string>(client, "SELECT current_setting('primary_slot_name')")) || undefined;

/**
 * Slots of the primary by which others read its log, such as archives. On a candidate they keep nothing before their first use:
 * whether a reader follows to the new primary is not known, and a slot that nobody reads would fill its disk.
 * https://www.postgresql.org/docs/17/app-pgreceivewal.html (it ends when its slot is not there)
 */
export async function slotsOfOthers(
  sessions: Sessions,
  cluster: ClusterSpec,
  primary: string,
): Promise<readonly string[]> {
  const own = await slotNames(sessions, cluster);
  const physical =
    "SELECT slot_name::text FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT temporary";
  const all = await sessions.on(cluster, primary, (client) => columnOf<string>(client, physical));
  return all.filter((name) => !own.includes(name) && name !== shadowName);
}

export const slotSync = 'sync_replication_slots';
/** The server takes it for `off`; a person would write that. */
export const pausedSync = 'no';

/** How long a subscriber may take to read on, by which a copy of its slot becomes whole, ms. */
const copyMs = 30_000;

export const failoverSlots = (which = 'true'): string =>
  `SELECT slot_name::text FROM pg_replication_slots s, to_jsonb(s) j
    WHERE slot_type = 'logical' AND (j->>'failover')::bool AND ${which}`;

/**
 * A former primary gets its copies of logical slots anew, and would lose them by a promotion that comes too early.
 * @throws CANDIDATE_BEHIND
 */
export async function awaitCopies(
  sessions: Sessions,
  cluster: ClusterSpec,
  { from, candidate }: { readonly from: string; readonly candidate: string },
  ctx: EffectContext,
): Promise<void> {
  const wanted = await sessions.on(cluster, from, (c) =>
    columnOf<string>(c, failoverSlots("(j->>'synced')::bool")),
  );
  if (wanted.length === 0) return;
  let missing = wanted;
  const areThere = async (): Promise<boolean> => {
    const copied = failoverSlots("((j->>'synced')::bool AND NOT temporary)");
    const isOn = "SELECT current_setting('sync_replication_slots', true) = 'on'";
    missing = await sessions.on(cluster, candidate, async (client) => {
      if ((await scalar<boolean>(client, isOn)) !== true) return [];
      const there = await columnOf<string>(client, copied);
      return wanted.filter((name) => !there.includes(name));
    });
    return missing.length === 0;
  };
  if (await waitUntil(areThere, { timeoutMs: copyMs, pollMs: 200 }, ctx)) return;
  throw new RollgateError(
    'CANDIDATE_BEHIND',
    `promoting ${candidate} would lose logical slots that are not yet synchronized to it: ${missing.join(', ')}`,
    `Nothing was changed, and ${from} is still the primary. PostgreSQL can finish synchronizing a slot only after its subscriber has consumed more changes. Wait for the subscribers or drop unused slots, then retry.`,
  );
}

/**
 * Slots that a replica has from its time as the primary, or from a switchover that chose another node, would keep WAL for ever,
 * and keep the server from copying the slots that the new primary has.
 * @param staying replicas that go on following whom they follow: their slots are in use, also while they are down
 */
export async function tidy(
  sessions: Sessions,
  cluster: ClusterSpec,
  node: string,
  staying: readonly string[] = [],
): Promise<void> {
  // Mostly there is nothing, and each other node need not be asked for each replica.
  const hasLeftovers = async (client: ClientBase): Promise<boolean> =>
    (await finds(client, 'SELECT FROM pg_replication_slots WHERE NOT active')) ||
    (await hasRemovableSlotLimit(client)) ||
    (await writtenSetting(client, slotSync)) === pausedSync;
  if (!(await sessions.on(cluster, node, hasLeftovers))) return;
  const moving = cluster.nodes.filter((n) => !staying.includes(n.id));
  const own = await slotNames(sessions, { ...cluster, nodes: moving });
  const primary = await primaryIfThere(sessions, cluster);
  // This comes before the slots are dropped, so that a repeated call still gets here.
  if (!(primary instanceof RollgateError)) await primary.on(removeSlotLimit);
  const used =
    primary instanceof RollgateError
      ? []
      : await primary.on((client) =>
          columnOf<string>(
            client,
            "SELECT slot_name::text FROM pg_replication_slots WHERE slot_type = 'logical' OR active",
          ),
        );
  await sessions.on(cluster, node, async (client) => {
    await dropIdle(client, "slot_type = 'physical'", own);
    await removeSlotLimit(client);
    // A standby cannot make one that is not a copy.
    const stale = "(to_jsonb(s)->>'failover')::bool AND NOT (to_jsonb(s)->>'synced')::bool";
    await dropIdle(client, `slot_type = 'logical' AND ${stale}`, used);
    // Whoever reads the new primary by it may come back here after the next switchover.
    const others = used.filter((name) => !own.includes(name) && name !== shadowName);
    const left = await dropIdle(client, "slot_type = 'physical' AND restart_lsn IS NOT NULL", others);
    for (const name of left) await ensureSlot(client, name, false);
    if ((await writtenSetting(client, slotSync)) !== pausedSync) return;
    const isOnBelow = /^(on|t|y|1)/i.test((await settingBelow(client, slotSync)) ?? '');
    await client.query(`ALTER SYSTEM ${isOnBelow ? `RESET ${slotSync}` : `SET ${slotSync} = on`}`);
    await client.query('SELECT pg_reload_conf()');
  });
}

/** Drop those of `names` that nobody reads, on a replica only. @returns their names */
const dropIdle = (client: ClientBase, which: string, names: readonly string[]): Promise<string[]> =>
  columnOf(
    client,
    `SELECT slot_name::text, pg_drop_replication_slot(slot_name) FROM pg_replication_slots s
      WHERE ${which} AND NOT active AND slot_name = ANY($1) AND pg_is_in_recovery()`,
    [names],
  );

/** The slots of a cluster's own replication: what each node is set to stream through, and what rollgate would name it. */
async function slotNames(sessions: Sessions, cluster: ClusterSpec): Promise<string[]> {
  const names = await Promise.all(
    cluster.nodes.map(async ({ id }) => {
      try {
        return [slotOf(id), await sessions.on(cluster, id, primarySlotName)];
      } catch (error) {
        // A slot whose name cannot be learned is not dropped.
        if (isUnreachable(error)) return [slotOf(id)];
        throw error;
      }
    }),
  );
  return [...new Set(names.flat().filter((n) => n !== undefined))];
}
