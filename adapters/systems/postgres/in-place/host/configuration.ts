import { dirname, relative, resolve } from 'node:path';
import { type Obstacle, RollgateError } from '../../../../../core/index.js';
import { loadScript } from '../../../../shell/load-script.js';
import {
  changeHost,
  hostScriptError,
  isBelow,
  realPath,
  runForLines,
  runUnchecked,
  summarizeStderr,
} from '../../clone/host-context.js';
import { autoConf } from '../../upgrade/auto-conf.js';
import { type ConfigLine, isInclude, readConfigLines } from './config-lines.js';
import { configDirs, type UpgradeNode } from './locate.js';
import { isSwitched } from './switch.js';

/*
 * Migrates a node's configuration. The operator's files in the data directory and in Debian's configuration
 * directory are copied, with the old version's paths replaced and removed settings commented out. Files in other
 * places are shared by both versions, so they are never edited and must be valid for both.
 */

const tryScript = loadScript(import.meta.url, './try-config.sh');
const copyScript = loadScript(import.meta.url, './copy-config.sh');
const listLargeFiles = `${loadScript(import.meta.url, '../../clone/data-files.sh')}\ncd "$1" && find_operator_files "$2" -type f ! -size -8192k -print`;
const rejectedCode = 44;

async function readLines({ old, paths }: UpgradeNode): Promise<ConfigLine[]> {
  const files = [paths.oldConfigFile, `${paths.oldData}/${autoConf}`];
  const lines = (await Promise.all(files.map((file) => readConfigLines(old, file)))).flat();
  // An include can reach a directory through a link, and the real location determines whether its files are copied.
  const real = new Map([paths.oldData, dirname(paths.oldConfigFile)].map((path) => [path, path]));
  for (const { file } of lines)
    if (!real.has(dirname(file))) real.set(dirname(file), await realPath(old, dirname(file)));
  return lines.map((line) => ({
    ...line,
    file: line.file.replace(/.*(?=\/)/, (path) => real.get(path) ?? path),
  }));
}

async function whyRejected(
  { old, paths }: UpgradeNode,
  lines: readonly ConfigLine[],
): Promise<string | undefined> {
  const input = lines.flatMap((line) => (isInclude(line) ? [] : `${line.text}\n`)).join('');
  const result = await runUnchecked(old, { script: tryScript, args: [`${paths.newBin}/postgres`], input });
  if (result.code === 0) return undefined;
  if (result.code === rejectedCode) return result.stdout;
  throw hostScriptError(old.id, 'check the configuration', result);
}

/** PostgreSQL reports all unknown names before it applies any value. See `ProcessConfigFileInternal`. */
async function findRemoved(node: UpgradeNode, lines: readonly ConfigLine[]): Promise<ConfigLine[]> {
  const output = (await whyRejected(node, lines))?.toLowerCase() ?? '';
  return lines.filter(({ name }) => output.includes(`unrecognized configuration parameter "${name}"`));
}

const isCopied = (node: UpgradeNode, file: string): boolean =>
  [node.paths.oldData, configDirs(node)[0]].some((root) => root !== '' && isBelow(root, file));

/** Returns each path that changes, as a pattern for both JavaScript and `sed -E`, with its replacement. */
function movedPaths(node: UpgradeNode): { pattern: string; to: string }[] {
  const { paths } = node;
  const moves = new Map([
    [node.old.dataDir, node.new.dataDir],
    [paths.oldData, paths.newData],
    configDirs(node),
    [dirname(paths.oldBin), dirname(paths.serviceBin)],
  ]);
  return [...moves]
    .filter(([from, to]) => from !== to)
    .map(([from, to]) => ({
      pattern: `(^|[^A-Za-z0-9_./-])${from.replaceAll(/[\\.*+?^$(){}|[,]/g, '\\$&')}([^A-Za-z0-9_.-]|$)`,
      to,
    }));
}

const sedReplacement = (text: string): string => text.replaceAll(/[\\&,]/g, '\\$&');

const valueOf = (lines: readonly ConfigLine[], setting: string): string | undefined =>
  lines.findLast(({ name }) => name === setting)?.value;

const logDirectory = ({ paths }: UpgradeNode, lines: readonly ConfigLine[]): string =>
  relative(paths.oldData, resolve(paths.oldData, valueOf(lines, 'log_directory') ?? 'log'));

/** Returns the sed command that a line needs in addition to the replacement of paths, if any. */
function editFor(node: UpgradeNode, line: ConfigLine, lines: readonly ConfigLine[]): string | undefined {
  const { paths, change, startMode } = node;
  if (line.value.startsWith('../')) {
    const base = isInclude(line) ? dirname(line.file) : paths.oldData;
    return `s,'\\.\\./,'${sedReplacement(dirname(base))}/,`;
  }
  if (!startMode) return undefined;
  if (line.name === 'external_pid_file') return `s,/${paths.from}-,/${change.to}-,`;
  // `cluster_name` is the default name of a replica, to which `synchronous_standby_names` may refer.
  const conninfo = valueOf(lines, 'primary_conninfo') ?? '';
  const isOnlyLabel = !change.isSupervised && (conninfo === '' || conninfo.includes('application_name'));
  return line.name === 'cluster_name' && isOnlyLabel ? `s,'${paths.from}/,'${change.to}/,` : undefined;
}

/** Checks the configuration with the new binaries. Read-only. */
export async function inspectConfiguration(
  node: UpgradeNode,
): Promise<{ obstacles: Obstacle[]; notes: string[] }> {
  const { old, paths, change } = node;
  const lines = await readLines(node);
  const removed = await findRemoved(node, lines);
  const hasOldPath = ({ value }: ConfigLine) =>
    movedPaths(node).some(({ pattern }) => new RegExp(pattern).test(value));
  const obstacles: Obstacle[] = lines
    .filter((line) => !isCopied(node, line.file) && (removed.includes(line) || hasOldPath(line)))
    .map((line) => ({
      code: 'HOST_MAJOR_CONFIGURATION',
      node: old.id,
      cause: 'shared-file',
      subject: line.name,
      message: `${line.name} in ${line.file} on ${old.id} ${removed.includes(line) ? `does not exist in PostgreSQL ${change.to}` : 'refers to a path of the old version'}, and both versions read that file`,
      remedy: `Remove line ${line.number} from the file. If the old version needs the setting, use ALTER SYSTEM instead.`,
    }));
  const reason = await whyRejected(
    node,
    lines.filter((line) => !removed.includes(line)),
  );
  if (reason !== undefined) {
    obstacles.push({
      code: 'HOST_MAJOR_CONFIGURATION',
      node: old.id,
      cause: 'value',
      message: `PostgreSQL ${change.to} rejects the configuration of ${old.id}: ${summarizeStderr(reason)}`,
      remedy: 'Change the setting to a value that both versions accept.',
    });
  }
  const large = await runForLines(old, 'list the files in the data directory', {
    script: listLargeFiles,
    args: [paths.oldData, logDirectory(node, lines)],
  });
  const notes = [...new Set(removed.map(({ name }) => name))].map(
    (name) =>
      `The setting ${name} does not exist in PostgreSQL ${change.to}, and is commented out in the new configuration.${change.isSupervised ? ` After the upgrade, also remove it from Patroni's file, or with "patronictl edit-config --pg ${name}=null".` : ''}`,
  );
  if (large.length > 0) {
    notes.push(
      `${paths.oldData} on ${old.id} contains large files that do not belong to PostgreSQL, such as ${large.slice(0, 3).join(', ')}. They are not copied to the new data directory.`,
    );
  }
  return { obstacles, notes };
}

export async function checkConfiguration(node: UpgradeNode): Promise<string[]> {
  if (await isSwitched(node)) return [];
  const { obstacles, notes } = await inspectConfiguration(node);
  const [blocker] = obstacles;
  if (blocker) throw new RollgateError('SYSTEM_REFUSED', blocker.message, blocker.remedy);
  return notes;
}

/** Writes the new version's configuration, replacing an earlier copy. After the switch, it changes nothing. */
export async function copyConfiguration(node: UpgradeNode): Promise<void> {
  if (await isSwitched(node)) return;
  const { old, paths, change } = node;
  const lines = await readLines(node);
  const removed = await findRemoved(node, lines);
  const edits = lines.flatMap((line) => {
    const edit = removed.includes(line)
      ? `s,^,# Not available in PostgreSQL ${change.to}: ,`
      : editFor(node, line, lines);
    return edit === undefined ? [] : `${line.file}:${line.number}${edit}`;
  });
  const pathEdits = movedPaths(node).map(({ pattern, to }) => `s,${pattern},\\1${sedReplacement(to)}\\2,g`);
  await changeHost(old, 'copy the configuration', {
    script: copyScript,
    args: [
      paths.oldData,
      paths.stagedData,
      ...configDirs(node),
      logDirectory(node, lines),
      pathEdits.join('\n'),
      node.stateDir,
    ],
    input: [...new Set(edits)].join('\n'),
  });
}
