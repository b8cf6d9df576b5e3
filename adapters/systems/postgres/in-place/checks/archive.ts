import { listed, type Obstacle } from '../../../../../core/index.js';
import type { Member, Members } from '../../clone/members.js';
import type { Findings } from '../../scratch/restore.js';
import { yieldsRows } from '../../server/query.js';
import { archivingWorks } from '../../server/test-archiving.js';
import { archiverOf } from '../../server/archiver.js';
import { isPgBackRest } from '../../backup/pgbackrest/archive-command.js';

/*
 * After `pg_upgrade`, a cluster has a new system identifier and starts again on timeline 1. In a shared archive, its
 * timeline history files would overwrite those of the old cluster, and recovery of either cluster could follow
 * a timeline of the other. Archive commands may contain credentials, so no message includes one.
 */

const doesNothing = (command: string): boolean =>
  /^((\/usr)?\/bin\/)?(true|false|:|cd \.|exit [01]|)$/.test(command.trim());

/** The server runs these commands in its data directory, where the file PG_VERSION contains the major version. */
const separatesVersions = (command: string): boolean =>
  isPgBackRest(command) || /(cat\s+|<\s*)PG_VERSION\b/.test(command);

function sharedArchiveSettings(member: Member): string[] {
  const { node, settings } = member;
  const commands = {
    [settings['archive_library'] ? 'archive_library' : 'archive_command']: archiverOf(member),
    restore_command: settings['restore_command'] ?? '',
    archive_cleanup_command: settings['archive_cleanup_command'] ?? '',
  };
  return Object.entries(commands).flatMap(([name, command]) =>
    doesNothing(command) || separatesVersions(command) ? [] : [`${name} on ${node}`],
  );
}

export async function checkArchive({ primary, replicas }: Members, hasBackupTool = false): Promise<Findings> {
  const obstacles: Obstacle[] = [];
  const shared = [primary, ...replicas].flatMap(sharedArchiveSettings);
  if (shared.length > 0)
    obstacles.push({
      code: 'PG_SAME_ARCHIVE',
      message: `both versions would use the same WAL archive (${listed(shared)}). Their timelines would collide, which can make existing backups unrecoverable and prevent replicas from starting`,
      remedy:
        'Include $(cat PG_VERSION) in the archive path of these commands, as in /archive/$(cat PG_VERSION)/%f, and make the path for the current version lead to the existing archive. Acknowledge the risk only if the commands already separate the major versions.',
      acceptAs: 'same-archive',
    });
  const archiver = archiverOf(primary);
  if (
    primary.settings['archive_mode'] !== 'off' &&
    !(await primary.withClient((client) => yieldsRows(client, archivingWorks)))
  )
    obstacles.push({
      code: 'PG_ARCHIVE_BEHIND',
      node: primary.node,
      message: `WAL archiving on ${primary.node} is failing or more than a minute behind, and the new version cannot archive the WAL of the old one`,
      remedy:
        'Check pg_stat_archiver and the server log, fix archive_command, and wait until the backlog is archived.',
    });
  const notes =
    isPgBackRest(archiver) && !hasBackupTool
      ? [
          'pgBackRest rejects the WAL of the new version until you update pg1-path and run pgbackrest stanza-upgrade. Do so immediately after the cutover, because WAL accumulates on the primary until then. To automate this, set settings.backup.tool to pgbackrest',
        ]
      : [];
  return { obstacles, notes };
}
