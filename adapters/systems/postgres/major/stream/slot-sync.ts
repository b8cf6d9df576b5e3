import type { ClientBase } from 'pg';
import type { EffectContext } from '../../../../../core/index.js';
import { isRollgateSlot, streamName } from '../../server/objects.js';
import { ifReachable, type Server, serverOf } from '../../server/primary.js';
import { currentSettings, queryRow, queryValues, scalar } from '../../server/query.js';
import type { Sessions } from '../../server/sessions.js';
import { queryAutoSetting, writeSettings } from '../../server/system-setting.js';
import { dropFacts, readFact, writeFact } from '../bookkeeping.js';
import { slotNames } from '../databases/scope.js';

/*
 * The target's part of reverse replication that survives a failover; see publisher-failover.ts for the source's.
 * PostgreSQL 17 and later copy a failover slot to the replicas that are configured for it. The slot must send only
 * WAL that these replicas have, so rollgate keeps `synchronized_standby_slots` current, unless the user has set it.
 * https://www.postgresql.org/docs/17/logical-replication-failover.html
 */

const setting = 'synchronized_standby_slots';

/** Exists on the target while rollgate manages {@link setting}, which was empty on every node. */
const managedFact = 'manages-standby-slots';

interface Replica extends Server {
  /** The physical slot from which the replica streams. */
  readonly slot: string;
  /** The configuration that slot synchronization still needs. */
  readonly lacks: readonly string[];
  /** The synchronized slots that would be usable after a promotion. */
  readonly copies: readonly string[];
}

/** Columns of version 17 are read as JSON. */
const replicaQuery = `SELECT current_setting('primary_slot_name') AS slot,
  array_remove(ARRAY[
    CASE WHEN current_setting('sync_replication_slots', true) IS DISTINCT FROM 'on' THEN 'sync_replication_slots = on' END,
    CASE WHEN current_setting('hot_standby_feedback') <> 'on' THEN 'hot_standby_feedback = on' END,
    CASE WHEN current_setting('primary_slot_name') = '' THEN 'primary_slot_name' END,
    CASE WHEN current_setting('primary_conninfo') !~ 'dbname *=|://[^/]*/[^?]' THEN 'dbname in primary_conninfo' END], NULL) AS lacks,
  ARRAY(SELECT slot_name::text FROM pg_replication_slots s, to_jsonb(s) j
         WHERE (j ->> 'synced')::bool AND NOT temporary AND j ->> 'invalidation_reason' IS NULL) AS copies`;

const otherNodes = (sessions: Sessions, { cluster, node }: Server): Server[] =>
  cluster.nodes.filter(({ id }) => id !== node).map(({ id }) => serverOf(sessions, cluster, id));

async function readReplicas(sessions: Sessions, primary: Server): Promise<Replica[]> {
  const replicas = await Promise.all(
    otherNodes(sessions, primary).map(async (server) => {
      const row = await ifReachable(
        server.withClient((client) => queryRow<Omit<Replica, keyof Server>>(client, replicaQuery)),
      );
      return row ? [{ ...server, ...row }] : [];
    }),
  );
  return replicas.flat();
}

/** Returns the reason if no replica would receive a failover slot of the primary. */
export async function whyNoSlotSync(sessions: Sessions, primary: Server): Promise<string | undefined> {
  const value = await primary.withClient((client) =>
    scalar<string | null>(client, 'SELECT current_setting($1, true)', [setting]),
  );
  if (typeof value !== 'string') return 'slot synchronization requires PostgreSQL 17 or later';
  const replicas = await readReplicas(sessions, primary);
  if (replicas.length === 0) return `${primary.cluster.name} has no running replica`;
  if (replicas.some(({ lacks }) => lacks.length === 0)) return undefined;
  const lacking = [...new Set(replicas.flatMap(({ lacks }) => lacks))];
  return `slot synchronization needs ${lacking.join(', ')} on every node of ${primary.cluster.name}`;
}

/** Call it after creating the failover slots, and before the target accepts writes. Idempotent. */
export async function startSlotSync(sessions: Sessions, primary: Server, ctx: EffectContext): Promise<void> {
  const others = otherNodes(sessions, primary);
  const isUnset = async (client: ClientBase): Promise<boolean> =>
    (await currentSettings(client, setting, 'allow_alter_system')).join() === ',on';
  const unset = await Promise.all(
    [primary, ...others].map(({ withClient }) => ifReachable(withClient(isUnset))),
  );
  // An unreachable node may have a value of the user's, which `cleanReplica` would remove.
  if (unset.every((answer) => answer === true))
    await primary.withClient((client) => writeFact(client, managedFact, true));
  await maintainSlotSync(sessions, primary, ctx);
  await Promise.all(others.map(wakeSyncWorker));
}

/** An idle slot synchronization worker sleeps for up to 30 s. */
const wakeSyncWorker = ({ withClient }: Server): Promise<unknown> =>
  ifReachable(withClient((client) => client.query('SELECT pg_reload_conf()')));

const isManaged = async ({ withClient }: Server): Promise<boolean> =>
  (await withClient((client) => readFact(client, managedFact))) !== undefined;

/**
 * Makes the failover slots wait for the replicas that are streaming now.
 * @returns the replicas whose promotion reverse replication would survive, and the reasons why others are missing
 */
export async function maintainSlotSync(
  sessions: Sessions,
  primary: Server,
  ctx: EffectContext,
): Promise<{ ready: string[]; problems: string[] }> {
  const replicas = await readReplicas(sessions, primary);
  const [streaming, [synchronous]] = await primary.withClient(async (client) => [
    await queryValues<string>(
      client,
      `SELECT slot_name::text FROM pg_replication_slots JOIN pg_stat_replication ON pid = active_pid
        WHERE state = 'streaming' AND slot_name = ANY ($1) ORDER BY 1`,
      [replicas.map(({ slot }) => slot)],
    ),
    await currentSettings(client, 'synchronous_standby_names'),
  ]);
  const manages = await isManaged(primary);
  // A synchronous primary without replicas acknowledges nothing, and is likely to be replaced. The source must not
  // receive its last transactions.
  if (manages && (streaming.length > 0 || synchronous === ''))
    await setStandbySlots(primary, streaming.join(', '), ctx);
  await Promise.all(replicas.map((replica) => cleanReplica(replica, manages, ctx)));
  const [awaited = ''] = await primary.withClient((client) => currentSettings(client, setting));
  const names = awaited.split(',').map((name) => name.replaceAll(/[\s"]/g, '').toLowerCase());
  const slots = slotNames(primary.cluster, [streamName('back')]);
  const isCopied = ({ copies }: Replica): boolean => slots.every((slot) => copies.includes(slot));
  // A copy becomes usable once the original has passed a later record of running transactions.
  if (replicas.some((replica) => replica.lacks.length === 0 && !isCopied(replica)))
    await primary.withClient((client) => client.query('SELECT pg_log_standby_snapshot()'));
  const whyUnready = (replica: Replica): string | undefined => {
    const { node, slot, lacks } = replica;
    if (lacks.length > 0) return `${node} needs ${lacks.join(', ')}`;
    if (!streaming.includes(slot)) return `${node} is not streaming from ${primary.node}`;
    if (!names.includes(slot)) return `${setting} on ${primary.node} does not list ${slot}`;
    return isCopied(replica) ? undefined : `${node} has not synchronized the slot yet`;
  };
  const idle = await primary.withClient((client) =>
    queryValues<string>(
      client,
      'SELECT unnest($1::text[]) EXCEPT SELECT slot_name FROM pg_replication_slots WHERE active ORDER BY 1',
      [names.filter((name) => name !== '')],
    ),
  );
  return {
    ready: replicas.filter((replica) => whyUnready(replica) === undefined).map(({ node }) => node),
    problems: [
      ...idle.map((slot) => `replication waits for the inactive slot ${slot} in ${setting}`),
      ...replicas.flatMap((replica) => whyUnready(replica) ?? []),
    ],
  };
}

const setStandbySlots = ({ node, withClient }: Server, value: string, ctx: EffectContext): Promise<void> =>
  withClient(async (client) => {
    if (((await queryAutoSetting(client, setting)) ?? '') !== value)
      await writeSettings(client, node, { [setting]: value || undefined }, ctx);
  });

/**
 * A previous primary keeps the setting and its own slot, which retains WAL and stops all slot synchronization.
 * @returns `undefined` if the replica is unreachable
 */
function cleanReplica(
  replica: Server,
  resetsSetting: boolean,
  ctx: EffectContext,
): Promise<true | undefined> {
  const clean = async (): Promise<true> => {
    await replica.withClient((client) =>
      client.query(`SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots
        WHERE ${isRollgateSlot('slot_name')} AND NOT synced AND NOT active AND pg_is_in_recovery()`),
    );
    if (resetsSetting) await setStandbySlots(replica, '', ctx);
    return true;
  };
  return ifReachable(clean());
}

/** Reverts {@link startSlotSync} after the slots are dropped. PostgreSQL then drops their copies. Idempotent. */
export async function endSlotSync(sessions: Sessions, primary: Server, ctx: EffectContext): Promise<void> {
  if (!(await isManaged(primary))) return;
  await setStandbySlots(primary, '', ctx);
  for (const replica of otherNodes(sessions, primary)) {
    if (await cleanReplica(replica, true, ctx)) await wakeSyncWorker(replica);
    else
      ctx.warn?.(
        `${replica.node} is unreachable. If it returns without being rebuilt, reset ${setting} there, and drop any slot whose name starts with ${streamName('back')}.`,
      );
  }
  await primary.withClient((client) => dropFacts(client, [managedFact]));
}
