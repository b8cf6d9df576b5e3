import type { EffectContext } from '../../../../core/index.js';
import type { Health, HealthCheck, HealthProblem } from '../../../../core/ports/safety.js';
import { archivingCheck } from '../../../../core/safety/rules.js';
import { waitUntil } from '../../../util/poll.js';
import { parseListSetting } from './setting-values.js';
import type { Server } from './primary.js';
import { queryRows, queryValues, scalar, yieldsRows } from './query.js';
import { archiveWait, archivingWorks, startArchiveTest } from './test-archiving.js';

type Primary = Pick<Server, 'node' | 'withClient'>;

/** Returns why a consumer of the WAL has made no progress since the watch started, or `undefined` once it has. */
export type Watch = () => Promise<HealthProblem | undefined>;

const subscriberPrefix = 'a subscriber reads slot ';

/** The slots of table synchronization and of rollgate are short-lived. */
export const activeSlots = `
  SELECT slot_name::text FROM pg_replication_slots
   WHERE slot_type = 'logical' AND active AND NOT temporary AND slot_name !~ '^(pg_[0-9]+_sync|rollgate)_' ORDER BY 1`;

/** Selects a row if the running server archived a segment moments ago, and has not failed since. */
const hasJustArchived = `${archivingWorks}
     AND last_archived_time > greatest(pg_conf_load_time(), now() - interval '10 seconds')`;

/** Reports WAL archiving and the logical subscribers of a primary. */
export async function readHealth(
  primary: Primary,
  ctx: EffectContext,
  expected?: readonly string[],
): Promise<Health> {
  const holds = (query: string): Promise<boolean> =>
    primary.withClient((client) => yieldsRows(client, query));
  const settle = async (watch: Watch, timeoutMs: number): Promise<HealthProblem | undefined> => {
    await waitUntil(
      async () => {
        const problem = await watch();
        return !problem || problem.isPermanent === true;
      },
      { timeoutMs, pollMs: 250 },
      ctx,
    );
    return watch();
  };
  const slots =
    expected?.flatMap((name) =>
      name.startsWith(subscriberPrefix) ? name.slice(subscriberPrefix.length) : [],
    ) ?? (await primary.withClient((client) => queryValues<string>(client, activeSlots)));
  const checks: HealthCheck[] = await Promise.all(
    slots.map(async (slot) => ({
      name: subscriberPrefix + slot,
      problem: await settle(await watchSubscriber(primary, slot), 5000),
    })),
  );
  if (expected?.includes(archivingCheck) ?? (await holds(archivingWorks))) {
    // The engine polls while a subscriber reconnects, and each test uses up a WAL segment.
    const needsTest = expected !== undefined && !(await holds(hasJustArchived));
    const problem = needsTest
      ? await settle(await watchArchiving(primary), archiveWait.timeoutMs)
      : undefined;
    checks.push({ name: archivingCheck, problem });
  }
  return { checks };
}

export async function watchArchiving(primary: Primary): Promise<Watch> {
  const { node, withClient } = primary;
  if ((await withClient((client) => scalar<string>(client, 'SHOW archive_mode'))) === 'off')
    return () =>
      Promise.resolve({
        message: `archive_mode is off on ${node}`,
        remedy: 'enable it and take a new base backup, if you need point-in-time recovery',
        isPermanent: true,
        risks: ['setting/archive_mode'],
      });
  const test = await startArchiveTest(primary);
  return async () => {
    const status = await test.status();
    if (status === 'archived') return undefined;
    return {
      message: `${node} has not archived WAL segment ${test.segment}`,
      remedy: `fix the archive error in the server log on ${node}`,
      isPermanent: status === 'failed',
    };
  };
}

interface SlotProgress {
  readonly active: boolean;
  readonly confirmed: string | null;
  readonly sent: string | null;
  readonly isCurrent: boolean | null;
  readonly plugin: string;
  /** NULL in releases that permit every plugin. */
  readonly permitted: string | null;
}

/** A subscriber that fails and reconnects in a loop also receives WAL, but does not stay connected for two seconds. */
const slotProgress = `
  SELECT s.active, s.confirmed_flush_lsn::text AS confirmed, r.sent_lsn::text AS sent, r.sent_lsn >= $2::pg_lsn AS "isCurrent",
         s.plugin::text, current_setting('output_plugin_libraries', true) AS permitted
    FROM pg_replication_slots s
    LEFT JOIN pg_stat_replication r ON r.pid = s.active_pid AND r.backend_start < now() - interval '2 seconds'
   WHERE s.slot_name = $1`;

export async function watchSubscriber({ node, withClient }: Primary, slot: string): Promise<Watch> {
  const target = await withClient((client) =>
    scalar<string>(client, 'SELECT pg_current_wal_flush_lsn()::text'),
  );
  let confirmed: string | null = null;
  let sent: string | null = null;
  return async () => {
    const [row] = await withClient((client) => queryRows<SlotProgress>(client, slotProgress, [slot, target]));
    if (!row) return { ...lostSlot(slot), isPermanent: true, risks: ['logical-slots-lost'] };
    confirmed ??= row.confirmed;
    sent = row.sent && (sent ?? row.sent);
    // Some subscribers confirm rarely, or not at all while their tables are idle, so receiving WAL counts too.
    if (row.isCurrent === true || row.confirmed !== confirmed || row.sent !== sent) return undefined;
    if (!row.active && row.permitted !== null && !parseListSetting(row.permitted).includes(row.plugin))
      return {
        message: `the subscriber of slot ${slot} cannot connect until you add ${row.plugin} to output_plugin_libraries on ${node} and reload its configuration`,
        remedy: `permit the output plugin ${row.plugin} on every node`,
      };
    return {
      message: `the subscriber of slot ${slot} ${row.active ? 'is not making progress on' : 'is not connected to'} ${node}`,
      remedy: `check the subscriber's log, and point it at ${node}`,
    };
  };
}

export const lostSlot = (slot: string): HealthProblem => ({
  message: `Logical replication slot ${slot} was not preserved`,
  remedy: 'if the slot is still needed, recreate it and resynchronize its consumer',
});
