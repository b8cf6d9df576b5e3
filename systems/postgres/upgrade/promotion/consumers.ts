import { isAcknowledged } from '../../../../core/risks.js';
import type { Consumer, ConsumersFacet } from '../../../../core/ports/consumers.js';
import { waitUntil } from '../../../../util/poll.js';
import { repmgrConsumers, whyRepmgrIsBehind } from '../repmgr/checks.js';
import { locatePrimary, type Server } from '../../server/primary.js';
import { queryValues, yieldsRows, scalar } from '../../server/query.js';
import { findAbandonedSlots } from './abandoned-slots.js';
import { isManaged, settingsOf } from '../../server/sessions.js';
import { whyVirtualIpIsUnused } from '../virtual-ip.js';
import { type ArchiveDependencies, archiveGap, archiveSaved, findUnarchived } from './unarchived.js';

/*
 * Consumers depend on the primary and must follow it after a switchover. They are WAL archiving, logical
 * subscribers, the virtual IP and repmgr.
 *
 * `accept` lists the risks that the operator has acknowledged. A consumer whose loss was acknowledged does
 * not count as stalled.
 */

/**
 * An `archive_command` that hangs reports no failure, so an old backlog counts as one.
 * https://www.postgresql.org/docs/18/monitoring-stats.html#MONITORING-PG-STAT-ARCHIVER-VIEW
 */
export const archivingWorks = `
  SELECT FROM pg_stat_archiver
   WHERE current_setting('archive_mode') <> 'off' AND coalesce(last_archived_time, '-infinity') >= coalesce(last_failed_time, '-infinity')
     AND concat(current_setting('archive_library', true), current_setting('archive_command')) <> ''
     AND NOT EXISTS (SELECT FROM pg_ls_archive_statusdir()
                      WHERE name LIKE '%.ready' AND modification < now() - interval '1 minute')`;

/** Selects the active logical slots, except the short-lived slots of initial table synchronization. */
const activeSlots = `
  SELECT slot_name::text FROM pg_replication_slots
   WHERE slot_type = 'logical' AND active AND NOT temporary AND slot_name !~ '^pg_[0-9]+_sync_' ORDER BY 1`;

/**
 * A subscriber that fails and reconnects in a loop also receives WAL, but does not stay connected for this
 * long.
 */
export const connectedMs = 2000;

/** Returns why the consumer has not made progress yet, or `undefined` once it has. */
type Check = () => Promise<string | undefined>;

async function watchArchiving({ node, withClient }: Server, accept: readonly string[]): Promise<Check> {
  const read = (statement: string) => withClient((client) => scalar<string>(client, statement));
  if ((await read('SHOW archive_mode')) === 'off') {
    return () =>
      Promise.resolve(
        isAcknowledged('setting/archive_mode', accept) ? undefined : `archive_mode is off on ${node}`,
      );
  }
  const archived = 'SELECT archived_count::text FROM pg_stat_archiver';
  const before = await read(archived);
  // An idle server completes no segment. The restore point gives pg_switch_wal a record to close the segment with.
  await withClient((client) =>
    client.query("SELECT pg_create_restore_point('rollgate'); SELECT pg_switch_wal()"),
  );
  return async () =>
    (await read(archived)) === before
      ? `${node} is not archiving WAL (failed attempts: ${(await read('SELECT failed_count::text FROM pg_stat_archiver')) ?? '0'})`
      : undefined;
}

async function watchSubscriber(
  { node, withClient }: Server,
  slot: string,
  accept: readonly string[],
): Promise<Check> {
  const target = await withClient((client) =>
    scalar<string>(client, 'SELECT pg_current_wal_flush_lsn()::text'),
  );
  let first: string | null | undefined;
  return async () => {
    // Some subscribers confirm nothing while their tables are idle, so having been sent all WAL counts too.
    const { rows } = await withClient((client) =>
      client.query<{ confirmed: string | null; active: boolean; current: boolean | null }>(
        `SELECT s.confirmed_flush_lsn::text AS confirmed, s.active,
                r.sent_lsn >= $2::pg_lsn AND r.backend_start < now() - interval '${connectedMs} ms' AS current
           FROM pg_replication_slots s LEFT JOIN pg_stat_replication r ON r.pid = s.active_pid WHERE s.slot_name = $1`,
        [slot, target],
      ),
    );
    const [row] = rows;
    if (!row)
      return isAcknowledged('logical-slots-lost', accept)
        ? undefined
        : `the slot ${slot} does not exist on ${node}`;
    first ??= row.confirmed;
    if (row.current === true || row.confirmed !== first) return undefined;
    return `the subscriber of slot ${slot} ${row.active ? 'is not making progress on' : 'is not connected to'} ${node}`;
  };
}

/**
 * Creates the facet that lists working consumers before a switchover, and reports those that have not resumed
 * after it.
 */
export const createConsumers = ({ sessions, host }: ArchiveDependencies): ConsumersFacet => ({
  list: (cluster, primary) =>
    sessions.withClient(cluster, primary, async (client): Promise<Consumer[]> => {
      const slots = await queryValues<string>(client, activeSlots);
      const subscribers = slots.map((slot) => ({ kind: 'subscriber', slot }) as const);
      const consumers: Consumer[] = [...subscribers, ...(await repmgrConsumers(sessions, cluster, primary))];
      if (settingsOf(cluster).primaryAddress !== undefined && !isManaged(cluster))
        consumers.push({ kind: 'virtual-ip' });
      return (await yieldsRows(client, archivingWorks)) ? [{ kind: 'archive' }, ...consumers] : consumers;
    }),

  // Returns cleanup tasks for the slots and unarchived WAL left on the previous primaries, `nodes`.
  findAbandoned: async (cluster, { nodes, accept }) => [
    ...(isAcknowledged('logical-slots-lost', accept)
      ? await findAbandonedSlots(sessions, cluster, nodes)
      : []),
    ...(await findUnarchived(sessions, cluster, nodes)),
  ],

  async findStalled(cluster, consumers, { timeoutMs, accept }, ctx) {
    const primary = await locatePrimary(sessions, cluster);
    // First archive the segments that were saved from the previous primary. `gap` is the reason if that
    // fails.
    const gap = consumers.some(({ kind }) => kind === 'archive')
      ? await archiveSaved({ sessions, host }, cluster, ctx)
      : undefined;
    const stalled = new Map<Check, string>();
    const watch = async (consumer: Consumer): Promise<Check> => {
      switch (consumer.kind) {
        case 'archive':
          return watchArchiving(primary, accept);
        case 'subscriber':
          return watchSubscriber(primary, consumer.slot, accept);
        case 'virtual-ip':
          return () => whyVirtualIpIsUnused(sessions, cluster, primary.node);
        case 'failover-manager':
          return () => whyRepmgrIsBehind(sessions, cluster, primary.node, consumer.daemons);
      }
    };
    for (const consumer of consumers) stalled.set(await watch(consumer), '');
    const allAdvanced = async (): Promise<boolean> => {
      for (const check of stalled.keys()) {
        const reason = await check();
        if (reason === undefined) stalled.delete(check);
        else stalled.set(check, reason);
      }
      return stalled.size === 0;
    };
    await waitUntil(allAdvanced, { timeoutMs, pollMs: 250 }, ctx);
    return [...stalled.values(), ...(gap === undefined || isAcknowledged(archiveGap, accept) ? [] : [gap])];
  },
});
