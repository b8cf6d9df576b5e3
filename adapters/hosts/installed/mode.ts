import { basename, dirname } from 'node:path';
import type { ModeRecord } from '../../../core/index.js';
import { loadScript } from '../../shell/load-script.js';
import { modeChange, invalidModeFile, parseMode } from '../records/mode-file.js';
import { applyFileChange, statePaths } from './data-files.js';
import type { InstalledNode } from './node.js';
import { requireSuccess } from './errors.js';

const readScript = loadScript(import.meta.url, './read-mode.sh');
const absentCode = 44;
const unreadableCode = 45;

const modeLocation = (host: InstalledNode) => ({ ...host, mode: statePaths(host).mode });

export async function readMode(host: InstalledNode): Promise<ModeRecord | undefined> {
  const location = modeLocation(host);
  const result = await host.asOwner(readScript, [location.mode, host.dataDir]);
  if (result.code === absentCode) return undefined;
  if (result.code === unreadableCode) throw invalidModeFile(location, 'not a readable regular file');
  const { stdout } = requireSuccess(host, "read rollgate's state file (.rollgate-mode.json)", result);
  return parseMode(location, stdout.toString());
}

/**
 * An undefined `record` removes the file.
 * @throws FORMAT_UNKNOWN if the existing mode file is not recognized.
 */
export async function changeMode(host: InstalledNode, record: ModeRecord | undefined): Promise<void> {
  const location = modeLocation(host);
  const change = modeChange(location, await readMode(host), record);
  if (change) await applyFileChange(host, dirname(location.mode), basename(location.mode), change);
}
