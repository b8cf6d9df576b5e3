import type { Obstacle } from '../../../../../core/index.js';
import { compareVersions } from '../../../../../core/plan/version-path.js';
import type { BackupFindings } from '../../../../../core/ports/backup-tool.js';
import { type HostContext, runUnchecked } from '../../clone/host-context.js';
import { isPgBackRest, parseArchiveCommand } from './archive-command.js';

/** The first release that supports each PostgreSQL version. https://pgbackrest.org/release.html */
const minimumPgBackRest: Readonly<Record<string, string>> = {
  14: '2.34',
  15: '2.39',
  16: '2.46',
  17: '2.53.1',
  18: '2.55.0',
  // The 2.59 releases were made for the betas, between which the WAL format changed.
  19: '2.60.0',
};

/** An outdated pgBackRest would fail only after the point of no return, and could not take the new base backup. */
export async function checkPgBackRest(
  host: HostContext,
  archiver: string,
  to: string,
): Promise<BackupFindings> {
  const minimum = minimumPgBackRest[to];
  if (!isPgBackRest(archiver) || minimum === undefined) return { obstacles: [], notes: [] };
  const { executable } = parseArchiveCommand(archiver);
  const { stdout } = await runUnchecked(host, { script: '"$1" version', args: [executable] });
  const version = /pgBackRest ([\d.]+)/.exec(stdout)?.[1];
  const requirement = `PostgreSQL ${to} requires pgBackRest ${minimum} or later`;
  if (version === undefined)
    return { obstacles: [], notes: [`${requirement}, and the version on ${host.id} could not be checked`] };
  const outdated: Obstacle = {
    code: 'PG_UPGRADE_SOURCE',
    cause: 'pgbackrest',
    node: host.id,
    message: `${requirement}, but ${host.id} has ${version}, so WAL archiving and backups would fail`,
    remedy: 'Upgrade pgBackRest on all database and repository hosts first.',
  };
  return { obstacles: compareVersions(version, minimum) < 0 ? [outdated] : [], notes: [] };
}
