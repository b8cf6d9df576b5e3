import type { EffectContext } from '../../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import type { Server } from './primary.js';
import { scalar, yieldsRows } from './query.js';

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

export const archiveWait = { timeoutMs: 60_000, pollMs: 250 };

interface ArchiveTest {
  readonly segment: string;
  readonly status: () => Promise<'archived' | 'failed' | 'waiting'>;
}

/** Completes a WAL segment, which an idle server would not do. */
export async function startArchiveTest(primary: Pick<Server, 'withClient'>): Promise<ArchiveTest> {
  const read = (statement: string) => primary.withClient((client) => scalar<string>(client, statement));
  const archiverHas = (condition: string, value: unknown) =>
    primary.withClient((client) =>
      yieldsRows(client, `SELECT FROM pg_stat_archiver WHERE ${condition}`, [value]),
    );
  const failures = await read('SELECT failed_count::text FROM pg_stat_archiver');
  const segment = await read("SELECT pg_walfile_name(pg_create_restore_point('rollgate'))");
  await read('SELECT pg_switch_wal()');
  return {
    segment: segment ?? '',
    async status() {
      if (await archiverHas('last_archived_wal >= $1 COLLATE "C"', segment)) return 'archived';
      // The archiver pauses after three failed attempts.
      return (await archiverHas('failed_count >= $1::bigint + 3', failures)) ? 'failed' : 'waiting';
    },
  };
}

export async function testArchiving(
  primary: Pick<Server, 'withClient'>,
  ctx: EffectContext,
): Promise<{ segment: string; isArchived: boolean }> {
  const { segment, status } = await startArchiveTest(primary);
  await waitUntil(async () => (await status()) !== 'waiting', archiveWait, ctx);
  return { segment, isArchived: (await status()) === 'archived' };
}
