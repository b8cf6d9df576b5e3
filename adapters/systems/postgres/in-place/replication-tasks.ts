import { type ClientBase, escapeIdentifier } from 'pg';
import type { FollowUp } from '../../../../core/ports/consumers.js';
import { queryRow, queryRows, queryValues } from '../server/query.js';
import { type Member, queryPrimary } from '../clone/members.js';
import { databaseOn } from '../scratch/schema-size.js';
import { queryAllNodes } from '../upgrade/preflight/query-nodes.js';
import { slotOf } from '../upgrade/switchover-slots.js';
import { hostOf, readState, type Upgrade, type UpgradeRecord } from './state.js';
import { lostSlot } from '../server/health.js';

/* Compares the upgraded cluster with its record, to find the replication that an operator has yet to restore. */

export async function replicationTasks(upgrade: Upgrade): Promise<FollowUp[]> {
  const { deps, job, clusters } = upgrade;
  const record = (await readState(hostOf(upgrade, job.layout.primary)))?.record;
  if (!record) return [];
  const primary = await queryPrimary(deps.sessions, clusters.new);
  // The spare is down until finalization, so its consumers count as disconnected.
  const { results } = await queryAllNodes(deps.sessions, clusters.new, readConsumers);
  return [
    ...(parseInt(record.from, 10) < 17 ? await subscriptionTasks(upgrade, primary) : []),
    ...consumerTasks(record, results),
  ];
}

/** An enabled subscription replicates nothing until its table list is refreshed and its tables are copied. */
async function subscriptionTasks({ deps }: Upgrade, primary: Member): Promise<FollowUp[]> {
  const databases = await primary.withClient((client) =>
    queryValues<string>(
      client,
      'SELECT datname::text FROM pg_database WHERE oid IN (SELECT subdbid FROM pg_subscription) ORDER BY 1',
    ),
  );
  const stopped = `SELECT subname AS name, subenabled AND count(srrelid) > 0 AS "isCopying"
     FROM pg_subscription s JOIN pg_database d ON d.oid = subdbid LEFT JOIN pg_subscription_rel r ON srsubid = s.oid
    WHERE datname = current_database() GROUP BY subname, subenabled
   HAVING (subenabled AND bool_and(srsubstate IN ('s', 'r'))) IS NOT TRUE ORDER BY 1`;
  const tasks: FollowUp[] = [];
  for (const database of databases) {
    const rows = await databaseOn(deps.sessions, primary, database).withClient(
      (client) => queryRows<{ name: string; isCopying: boolean }>(client, stopped),
      { fresh: true },
    );
    for (const { name, isCopying } of rows) {
      const alter = `ALTER SUBSCRIPTION ${escapeIdentifier(name)}`;
      tasks.push({
        code: 'PG_UPGRADE_SUBSCRIPTIONS',
        what: `Subscription ${name} in database ${database} ${isCopying ? 'has not finished copying its tables' : 'is not replicating, because pg_upgrade disabled it and discarded its table list'}`,
        command: isCopying
          ? 'check pg_subscription_rel and the server log, and remove any rows that conflict with the copy'
          : `remove the previously replicated rows, then copy them again with ${alter} ENABLE and ${alter} REFRESH PUBLICATION`,
      });
    }
  }
  return tasks;
}

type Consumers = Readonly<
  Record<'receivers' | 'slots' | 'activeSlots' | 'retainingSlots', readonly string[]>
>;

const readConsumers = (client: ClientBase): Promise<Consumers> =>
  queryRow(
    client,
    `SELECT ARRAY(SELECT lower(application_name) FROM pg_stat_replication WHERE state = 'streaming') AS receivers,
            ARRAY(SELECT slot_name::text FROM pg_replication_slots) AS slots,
            ARRAY(SELECT slot_name::text FROM pg_replication_slots WHERE active) AS "activeSlots",
            ARRAY(SELECT slot_name::text FROM pg_replication_slots WHERE restart_lsn IS NOT NULL) AS "retainingSlots"`,
  );

/** A consumer may have moved to any node. */
function consumerTasks(
  { nodes }: UpgradeRecord,
  current: readonly (readonly [string, Consumers])[],
): FollowUp[] {
  const nodesWith = (kind: keyof Consumers, name: string): string[] =>
    current.filter(([, consumers]) => consumers[kind].includes(name)).map(([id]) => id);
  const missing = (kind: keyof Consumers, names: readonly string[]): string[] =>
    [...new Set(names)].filter((name) => nodesWith(kind, name).length === 0);
  const records = Object.values(nodes);
  const receivers = records.flatMap((node) => node.receivers ?? []);
  const logicalSlots = records.flatMap((node) => node.logicalSlots ?? []);
  const memberSlots = Object.entries(nodes).flatMap(([id, { slot }]) => [slotOf(id), slot]);
  const externalSlots = records
    .flatMap(({ slots }) => slots.map(({ name }) => name))
    .filter((name) => !memberSlots.includes(name) && nodesWith('retainingSlots', name).length > 0);
  return [
    ...missing('receivers', receivers).map((name): FollowUp => ({
      code: 'PG_REPLICA_LEFT_OUT',
      what: `Replication client ${name} streamed WAL before the upgrade, and has not reconnected`,
      command:
        "rebuild it if it is a replica, or restart it with the new version's binaries and an empty directory",
    })),
    ...missing('activeSlots', externalSlots).map((name): FollowUp => ({
      code: 'PG_REPLICA_LEFT_OUT',
      what: `Physical replication slot ${name} was recreated on ${nodesWith('retainingSlots', name).join(', ')}, and retains WAL without a client`,
      command: `connect its client, or run SELECT pg_drop_replication_slot('${name}')`,
    })),
    ...missing('slots', logicalSlots)
      .map(lostSlot)
      .map(({ message, remedy }): FollowUp => ({ code: 'PG_LOGICAL_SLOTS', what: message, command: remedy })),
  ];
}
