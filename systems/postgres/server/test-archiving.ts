import type { EffectContext } from '../../../core/index.js';
import { waitUntil } from '../../../util/poll.js';
import type { Server } from './primary.js';
import { scalar, yieldsRows } from './query.js';

const archiveTimeoutMs = 60_000;

/** Completes a WAL segment, and waits until the server has archived it. */
export async function testArchiving(
  primary: Pick<Server, 'withClient'>,
  ctx: EffectContext,
): Promise<{ segment: string; isArchived: boolean }> {
  const read = (statement: string) => primary.withClient((client) => scalar<string>(client, statement));
  const archiverHas = (condition: string, value: unknown) =>
    primary.withClient((client) =>
      yieldsRows(client, `SELECT FROM pg_stat_archiver WHERE ${condition}`, [value]),
    );
  const failures = await read('SELECT failed_count::text FROM pg_stat_archiver');
  const segment = await read("SELECT pg_walfile_name(pg_create_restore_point('rollgate'))");
  await read('SELECT pg_switch_wal()');
  const isArchived = () => archiverHas('last_archived_wal >= $1 COLLATE "C"', segment);
  // The archiver pauses after three failed attempts.
  const hasEnded = async () =>
    (await isArchived()) || archiverHas('failed_count >= $1::bigint + 3', failures);
  await waitUntil(hasEnded, { timeoutMs: archiveTimeoutMs, pollMs: 250 }, ctx);
  return { segment: segment ?? '', isArchived: await isArchived() };
}
