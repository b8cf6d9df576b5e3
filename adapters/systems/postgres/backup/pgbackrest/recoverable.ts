import { RollgateError } from '../../../../../core/index.js';
import type { Member } from '../../clone/members.js';
import { testArchiving } from '../../server/test-archiving.js';
import { type ListedBackup, readInfo, runCommand, type Stanza } from './stanza.js';

/**
 * Archives the current WAL segment, and returns the backups, oldest first, whose repository has all WAL up to it.
 * `pg_stat_archiver` is no proof of that, because `archive-push-queue-max` discards WAL and reports success.
 */
export async function recoverableBackups(stanza: Stanza, primary: Member): Promise<ListedBackup[]> {
  const backups = (await readInfo(stanza)).backups.filter(({ systemId }) => systemId === primary.identity);
  const { segment, isArchived } = await testArchiving(primary, stanza.host.ctx);
  if (!isArchived)
    throw new RollgateError(
      'BACKUP_FAILED',
      `${primary.node} has not archived WAL segment ${segment}`,
      `Check pg_stat_archiver and the server log on ${primary.node}, fix any error, and wait until the backlog is archived.`,
    );
  // The numbers of the segments continue across timelines.
  const perDirectory = 2 ** 32 / Number(primary.settings['wal_segment_size']);
  const numberOf = (name: string) =>
    parseInt(name.slice(8, 16), 16) * perDirectory + parseInt(name.slice(16, 24), 16);
  const lastMissing = new Map<number, number>();
  for (const { repository, archiveId } of backups) {
    if (lastMissing.has(repository)) continue;
    const listing = await runCommand(
      stanza,
      'repo-ls',
      `--repo=${repository}`,
      '--recurse',
      `archive/${stanza.name}/${archiveId}`,
    );
    const archived = new Set(listing.match(/\b[0-9A-F]{24}(?=-)/g)?.map(numberOf));
    let number = numberOf(segment);
    while (archived.has(number)) number--;
    lastMissing.set(repository, number);
  }
  return backups.filter(
    ({ repository, firstSegment }) => numberOf(firstSegment) > (lastMissing.get(repository) ?? Infinity),
  );
}
