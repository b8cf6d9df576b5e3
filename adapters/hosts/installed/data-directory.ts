import type { LaunchSpec } from '../../../core/index.js';
import type { DataDirectoryFacts } from '../../../core/ports/node/data.js';
import { loadScript } from '../../shell/load-script.js';
import { outputLines } from '../../shell/output.js';
import { targetExistsError, requireSuffix } from '../paths.js';
import { applyChange } from './data-files.js';
import type { InstalledNode } from './node.js';
import { requireStopped } from './service/process.js';
import { requireSuccess, unknownHost } from './errors.js';

const planMoveScript = loadScript(import.meta.url, './plan-move-aside.sh');
const moveScript = loadScript(import.meta.url, './move-aside.sh');
const measureScript = loadScript(import.meta.url, './data-facts.sh');
const absentCode = 44;
const targetExistsCode = 46;

/** Returns the entry of the data directory that holds rollgate's state files, or '' if they are elsewhere. */
const stateDirEntry = ({ dataDir, record }: InstalledNode): string =>
  record?.startsWith(`${dataDir}/`) ? (record.slice(dataDir.length + 1).split('/')[0] ?? '') : '';

/** Database servers require mode 0700. */
export function makeDataDirectory(host: InstalledNode): Promise<void> {
  const path = host.dataDir;
  const script = '[ -d "$1" ] || { mkdir -m 700 "$1" && flush "${1%/*}/" && record_change; }';
  return applyChange(host, { action: 'make-data', detail: { path } }, script, [path]);
}

/**
 * Moves the data of a stopped node aside, and returns its new path. Only the contents are moved if the
 * directory is a link or a mount point, has an unwritable parent, holds rollgate's state files, or must keep
 * the file `stays`. An empty directory is left unchanged.
 * @throws HOST_PATH_REFUSED
 */
export async function moveDataAside(
  host: InstalledNode,
  { suffix, stays: startBlocker }: { readonly suffix: string; readonly stays: string | undefined },
  launch: LaunchSpec,
): Promise<string> {
  requireSuffix(host, suffix);
  const { dataDir } = host;
  const stateDir = stateDirEntry(host);
  const output = (await host.queryAsOwner(`inspect ${dataDir}`, planMoveScript, [dataDir, stateDir])).trim();
  // The script prints `whole PATH` (rename the directory) or `contents PATH` (move its entries).
  const [method = '', ...path] = output.split(' ');
  const to = `${path.join(' ')}.${suffix}`;
  await requireStopped(host, launch, 'move the data directory');
  // A file whose presence keeps the service from starting must remain in place.
  const args = [dataDir, to, startBlocker === undefined ? method : 'contents', stateDir, startBlocker ?? ''];
  const errorsByExitCode = { [targetExistsCode]: targetExistsError(host, to) };
  await applyChange(host, { action: 'move-data-aside', detail: { to }, errorsByExitCode }, moveScript, args);
  return to;
}

/** Returns undefined if the directory does not exist. */
export async function inspectDataDirectory(
  host: InstalledNode,
  subdirectory = '',
): Promise<DataDirectoryFacts | undefined> {
  const path = subdirectory === '' ? host.dataDir : `${host.dataDir}/${subdirectory}`;
  const result = await host.asOwner(measureScript, [path, stateDirEntry(host)], 600_000);
  if (result.code === absentCode) return undefined;
  const action = `determine the size of ${path}`;
  const [bytes, freeBytes, entries] = outputLines(requireSuccess(host, action, result).stdout).map(Number);
  if (bytes === undefined || freeBytes === undefined) throw unknownHost(host.node, `could not ${action}`);
  return { path, bytes, freeBytes, empty: entries === 0 };
}
