import { z } from 'zod';
import { RollgateError } from '../../../../../core/index.js';
import type { StoredBackup } from '../../../../../core/ports/backup-tool.js';
import type { ShortScript } from '../../server/job.js';
import { type BackupHost, runOnHost } from '../backup-host.js';
import type { PgBackRestSettings } from '../settings.js';
import { type Invocation, parseArchiveCommand, variableOf } from './archive-command.js';

export interface Stanza extends Invocation {
  readonly name: string;
  readonly host: BackupHost;
}

/** The cluster file takes precedence over the archive command, and that over the server's environment. */
export async function locateStanza(
  host: BackupHost,
  archiver: string,
  declared: Pick<PgBackRestSettings, 'stanza' | 'config' | 'executable'>,
): Promise<Stanza> {
  const parsed = parseArchiveCommand(archiver);
  const output = await runOnHost(host, 'read the environment of the server', {
    script: "env | sed -n '/^PGBACKREST_/p'",
    args: [],
    env: { ...parsed.env, ...(declared.config !== undefined && { PGBACKREST_CONFIG: declared.config }) },
  });
  const env = { ...parsed.env };
  for (const [, variable = '', value = ''] of output.matchAll(/^(\w+)=(.*)/gm)) env[variable] = value;
  const name = declared.stanza ?? env['PGBACKREST_STANZA'];
  if (name !== undefined) return { name, host, env, executable: declared.executable ?? parsed.executable };
  throw new RollgateError(
    'BACKUP_FAILED',
    `archive_command on ${host.node.id} names no pgBackRest stanza`,
    'If the command calls pgBackRest through a script or a variable, set settings.backup.stanza.',
  );
}

/** Returns the first dedicated repository host in a database host's options, and how pgBackRest is called there. */
export function repositoryIn(options: Readonly<Record<string, string>>) {
  const [key] = Object.keys(options)
    .filter((name) => /^PGBACKREST_REPO\d*_HOST$/.test(name))
    .sort();
  if (key === undefined) return undefined;
  const env = ['CONFIG', 'CONFIG_PATH', 'CONFIG_INCLUDE_PATH'].flatMap((name) => {
    const value = options[`${key}_${name}`];
    return value === undefined ? [] : [[variableOf(name), value] as const];
  });
  return {
    address: options[key] ?? '',
    user: options[`${key}_USER`] ?? 'pgbackrest',
    executable: options[`${key}_CMD`] ?? 'pgbackrest',
    env: Object.fromEntries(env),
  };
}

/** Returns a script that runs a command, and repeats it for up to `lockSeconds` while another one holds its lock. */
export const commandOf = (
  { executable, name, env }: Stanza,
  args: readonly string[],
  lockSeconds = 20,
): ShortScript => ({
  script: `left=$1; shift; until "$@"; do code=$?; [ $code = 50 ] && [ $left -gt 0 ] || exit $code; left=$((left - 2)); sleep 2; done`,
  args: [
    String(lockSeconds),
    executable,
    `--stanza=${name}`,
    '--log-level-console=off',
    '--log-level-stderr=warn',
    ...args,
  ],
  env,
});

export const runCommand = (stanza: Stanza, command: string, ...args: string[]): Promise<string> =>
  runOnHost(stanza.host, `run pgbackrest ${command}`, commandOf(stanza, [command, ...args]));

const Database = z.object({ id: z.number(), 'repo-key': z.number().default(1) });
const Status = z.object({ code: z.number(), message: z.string() });

/** https://pgbackrest.org/command.html#command-info */
const Info = z.object({
  status: Status.extend({ lock: z.object({ backup: z.object({ held: z.boolean() }) }).optional() }),
  repo: z.array(z.object({ key: z.number(), status: Status })).default([]),
  db: z.array(Database.extend({ 'system-id': z.string(), version: z.string() })),
  backup: z.array(
    z.object({
      label: z.string(),
      database: Database,
      archive: z.object({ start: z.string().nullable() }),
      timestamp: z.object({ stop: z.number() }),
    }),
  ),
});

export interface ListedBackup extends Required<StoredBackup> {
  readonly systemId: string;
  readonly repository: number;
  readonly archiveId: string;
  readonly firstSegment: string;
}

interface StanzaInfo {
  /** For each repository, the system identifier whose WAL it accepts, or `undefined` if it lacks the stanza. */
  readonly owners: readonly (string | undefined)[];
  /** The online backups, oldest first. */
  readonly backups: readonly ListedBackup[];
  readonly isRunning: boolean;
}

/** `info` exits with 0 even if it cannot read a repository. */
const unreadableStatus = 99;

export async function readInfo(stanza: Stanza): Promise<StanzaInfo> {
  // A system identifier exceeds the precision of a JavaScript number.
  const text = (await runCommand(stanza, 'info', '--output=json')).replace(/("system-id":)(\d+)/g, '$1"$2"');
  const [info] = z.tuple([Info]).parse(JSON.parse(text));
  const failed = [...info.repo, info].find(({ status }) => status.code === unreadableStatus);
  if (failed)
    throw new RollgateError(
      'BACKUP_FAILED',
      `pgBackRest on ${stanza.host.node.id} could not read stanza ${stanza.name}: ${failed.status.message}`,
      'Make sure that the host can access every repository.',
    );
  const historyOf = (key: number) =>
    info.db.filter((db) => db['repo-key'] === key).sort((a, b) => a.id - b.id);
  return {
    owners: info.repo.map(({ key }) => historyOf(key).at(-1)?.['system-id']),
    isRunning: info.status.lock?.backup.held === true,
    backups: info.backup.flatMap(({ label, database, archive, timestamp }) => {
      const db = historyOf(database['repo-key']).find(({ id }) => id === database.id);
      if (!db || archive.start === null) return [];
      return {
        label,
        // pgBackRest truncates the time to seconds.
        finishedAt: new Date((timestamp.stop + 1) * 1000).toISOString(),
        systemId: db['system-id'],
        repository: db['repo-key'],
        archiveId: `${db.version}-${db.id}`,
        firstSegment: archive.start,
      };
    }),
  };
}
