import type { HostLookup, LaunchSpec } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import {
  changeHost,
  type CloneJob,
  type HostContext,
  hostScriptError,
  realPath,
  runChecked,
  runCloneJob,
  runForLines,
} from '../clone/host-context.js';
import type { Tablespace } from '../clone/members.js';
import type { CloneDirectory } from '../clone/prerequisites.js';

/*
 * Manages the directories of a new or rebuilt replica. For the data directory /pg, the scripts' working
 * directory `$work_dir` is /pg.rollgate-growth. The steps are, in order:
 *
 *   `saveConfigFiles`       In a rebuild, copies the configuration files and links from /pg to $work_dir/own.
 *   `moveDirectoriesAside`  In a rebuild, renames /pg with a suffix, and leaves an empty /pg.
 *   `stageBaseBackup`       Fills $work_dir/copy, and `<path>.rollgate-growth` for linked WAL and tablespaces.
 *   `installBaseBackup`     Applies $work_dir/own to the backup, and renames its directories into place.
 *   `removeWorkDir`         Removes $work_dir.
 *
 * `discardCopy` undoes `stageBaseBackup`, and keeps $work_dir/own.
 */

const workScript = `data_dir=$1\n${loadScript(import.meta.url, './work.sh')}`;
const inspectScript = loadScript(import.meta.url, './inspect-disks.sh');
const copyScript = loadScript(import.meta.url, './copy.sh');
const installScript = loadScript(import.meta.url, './install-copy.sh');
const saveConfigScript = loadScript(import.meta.url, './save-config.sh');
const killBackupsScript = loadScript(import.meta.url, './kill-backups.sh');
const linksAsideScript = loadScript(import.meta.url, './links-aside.sh');

export interface DiskLayout {
  /**
   * The current location of the configuration files from the node's data directory: that directory or a saved
   * copy.
   */
  readonly configDir: string;
  readonly directories: readonly CloneDirectory[];
}

/**
 * After the configuration directory, the script prints one row for each data, WAL and tablespace directory.
 * The origin `own` means that the node already used the path.
 * @param tablespaces The primary's tablespaces.
 */
export async function inspectDiskLayout(
  hostCtx: HostContext,
  tablespaces: readonly Tablespace[],
): Promise<DiskLayout> {
  const args = [hostCtx.dataDir, ...tablespaces.flatMap((t) => [t.link, t.location])];
  const lines = await runForLines(hostCtx, 'inspect the disks', { script: inspectScript, args });
  const [[, configDir = ''] = [], ...rows] = lines.map((line) => line.split('\t'));
  const directories = rows.map(
    ([, link = '', path = '', origin, status = '', entries, device = '', free]) => {
      const wasInUse = origin === 'own';
      return { link, path, status, device, wasInUse, entries: Number(entries), freeBytes: Number(free) };
    },
  );
  return { configDir, directories };
}

/** All jobs share one directory, so each terminates its predecessor. */
async function runGrowthJob(hostCtx: HostContext, purpose: string, job: CloneJob): Promise<void> {
  const { id, dataDir } = hostCtx;
  const script = `${workScript}\nmkdir -p -m 700 "$work_dir" && printf %s "$work_dir/job"`;
  const create = { script, args: [] };
  const directory = await changeHost(hostCtx, `create a working directory next to ${dataDir}`, create);
  const result = await runCloneJob(hostCtx, directory, job);
  if (result.code !== 0) throw hostScriptError(id, purpose, result);
}

interface Backup extends Pick<DiskLayout, 'directories'> {
  readonly bin: string;
  readonly options: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly tablespaces: readonly Tablespace[];
}

export function stageBaseBackup(
  hostCtx: HostContext,
  { bin, options, env, tablespaces, directories }: Backup,
): Promise<void> {
  const staged = directories
    .filter((p) => p.link !== '.')
    .map(({ link, path }) => ({ link, to: `${path}.rollgate-growth` }));
  const mappings = staged.map(({ link, to }) => {
    const from = tablespaces.find((t) => t.link === link)?.location;
    // The only link that is not a tablespace is `pg_wal`.
    if (from === undefined) return `--waldir=${to}`;
    return `--tablespace-mapping=${[from, to].map((path) => path.replaceAll('=', '\\=')).join('=')}`;
  });
  const args = [bin, ...staged.map((s) => s.to), '--', ...options, ...mappings];
  // With `isIdentifiedByArgs`, a running backup is awaited even if a worker upgrade has changed the script.
  const job = { script: copyScript, args, env, isIdentifiedByArgs: true };
  return runGrowthJob(hostCtx, 'take a base backup', job);
}

export const discardCopy = (hostCtx: HostContext): Promise<void> =>
  runGrowthJob(hostCtx, 'remove the incomplete base backup', {
    script: `${workScript}\ndiscard_backup`,
    args: [],
  });

/** `autoConf` is passed on standard input because it may contain a password. */
export async function installBaseBackup(hostCtx: HostContext, autoConf: Buffer): Promise<void> {
  const install = { script: installScript, args: [], input: autoConf.toString('base64') };
  await changeHost(hostCtx, 'move the base backup into place', install);
}

export async function removeWorkDir(hostCtx: HostContext): Promise<void> {
  const script = `${workScript}\nrm -rf "$work_dir"`;
  await changeHost(hostCtx, 'remove the working directory', { script, args: [] });
}

/**
 * Saves the node's configuration files before a rebuild, so that they can be restored into the base backup.
 */
export const saveConfigFiles = (hostCtx: HostContext): Promise<void> =>
  runGrowthJob(hostCtx, 'save the configuration files', { script: saveConfigScript, args: [] });

/** If Patroni is stopped during a base backup, the WAL streaming process may run indefinitely. */
export async function killBaseBackups(hostCtx: HostContext): Promise<void> {
  await changeHost(hostCtx, 'stop the base backup', { script: killBackupsScript, args: [] });
}

/**
 * Renames the data, WAL and tablespace directories of a stopped node.
 * @returns The new path of the data directory in `kept`, if there was any data.
 */
export async function moveDirectoriesAside(
  hostOf: HostLookup,
  hostCtx: HostContext,
  suffix: string,
  launch: LaunchSpec,
): Promise<{ kept?: string }> {
  const { host, spec, dataDir, ctx } = hostCtx;
  await host.lock.claim(ctx);
  // A local host would rename the symbolic link instead of its target, and the node would be rebuilt on the
  // wrong disk.
  const realDataDir = host.lifecycle.usesServiceConfig ? dataDir : await realPath(hostCtx, dataDir);
  const resolvedHost =
    realDataDir === dataDir ? host : hostOf({ ...spec, host: { ...spec.host, dataDir: realDataDir } });
  // Remove an empty directory, which has no data to keep.
  if (!host.lifecycle.usesServiceConfig)
    await runChecked(hostCtx, `inspect ${realDataDir}`, {
      script: '[ ! -d "$1" ] || rmdir --ignore-fail-on-non-empty "$1"',
      args: [realDataDir],
    });
  const movedPath = await resolvedHost.data.moveAside(suffix, launch, ctx);
  await resolvedHost.data.create(ctx);
  return moveLinksAside(hostCtx, movedPath, suffix);
}

export async function moveLinksAside(
  hostCtx: HostContext,
  movedPath: string,
  suffix: string,
  exceptPath = '',
): Promise<{ kept?: string }> {
  const [kept] = await runForLines(hostCtx, 'move the tablespace and WAL directories aside', {
    script: linksAsideScript,
    args: [movedPath, suffix, exceptPath],
  });
  return kept === undefined ? {} : { kept };
}
