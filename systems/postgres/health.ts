import type { EffectContext } from '../../core/index.js';
import type { Health, HealthCheck, HealthProblem } from '../../core/ports/safety.js';
import { archivingCheck } from '../../core/safety/rules.js';
import type { Server } from './server/primary.js';
import { queryRows, scalar, yieldsRows } from './server/query.js';
import { testArchiving } from './server/test-archiving.js';
import { archivingWorks, connectedMs } from './upgrade/promotion/consumers.js';

type Primary = Pick<Server, 'node' | 'withClient'>;

/** Reports WAL archiving and the logical subscribers of a primary. */
export async function readHealth(
  primary: Primary,
  ctx: EffectContext,
  expected?: readonly string[],
): Promise<Health> {
  const checks = await checkSubscribers(primary, expected ?? []);
  const archives =
    expected?.includes(archivingCheck) ??
    (await primary.withClient((client) => yieldsRows(client, archivingWorks)));
  if (archives)
    checks.push({ name: archivingCheck, problem: expected && (await whyNotArchiving(primary, ctx)) });
  return { checks };
}

/** Selects a row if the running server archived a segment moments ago, and has not failed since. */
const hasJustArchived = `${archivingWorks}
     AND last_archived_time > greatest(pg_conf_load_time(), now() - interval '10 seconds')`;

async function whyNotArchiving(primary: Primary, ctx: EffectContext): Promise<HealthProblem | undefined> {
  const { node, withClient } = primary;
  if ((await withClient((client) => scalar<string>(client, 'SHOW archive_mode'))) === 'off')
    return {
      message: `archive_mode is now off on ${node}`,
      remedy: 'enable it and take a new base backup, if you need point-in-time recovery',
      isPermanent: true,
      risks: ['setting/archive_mode'],
    };
  // The engine polls while a subscriber reconnects, and each test uses up a WAL segment.
  if (await withClient((client) => yieldsRows(client, hasJustArchived))) return undefined;
  const { segment, isArchived } = await testArchiving(primary, ctx);
  if (isArchived) return undefined;
  return {
    message: `${node} has not archived WAL segment ${segment}`,
    remedy: `fix the archive error in the server log on ${node}`,
    isPermanent: true,
  };
}

const subscriberPrefix = 'a subscriber reads slot ';

/** The slots of table synchronization and of rollgate are short-lived. */
const logicalSlots = `
  SELECT slot_name::text AS slot, (r.backend_start < now() - interval '${connectedMs} ms') IS TRUE AS "isRead"
    FROM pg_replication_slots s LEFT JOIN pg_stat_replication r ON r.pid = s.active_pid
   WHERE slot_type = 'logical' AND NOT temporary AND slot_name !~ '^(pg_[0-9]+_sync|rollgate)_' ORDER BY 1`;

async function checkSubscribers(
  { node, withClient }: Primary,
  expected: readonly string[],
): Promise<HealthCheck[]> {
  const rows = await withClient((client) =>
    queryRows<{ slot: string; isRead: boolean }>(client, logicalSlots),
  );
  const existing = rows.map(({ slot, isRead }): HealthCheck => ({
    name: subscriberPrefix + slot,
    ...(!isRead && {
      problem: {
        message: `the subscriber of slot ${slot} is not connected to ${node}`,
        remedy: `check the subscriber's log, and point it at ${node}`,
      },
    }),
  }));
  const lost = expected.filter(
    (name) => name.startsWith(subscriberPrefix) && !existing.some((check) => check.name === name),
  );
  return [
    ...existing,
    ...lost.map((name): HealthCheck => ({
      name,
      problem: {
        ...lostSlot(name.slice(subscriberPrefix.length)),
        isPermanent: true,
        risks: ['logical-slots-lost'],
      },
    })),
  ];
}

export const lostSlot = (slot: string): HealthProblem => ({
  message: `Logical replication slot ${slot} was not preserved`,
  remedy: 'if the slot is still needed, recreate it and resynchronize its consumer',
});
