import { basename, dirname } from 'node:path';
import type { ModeRecord } from '../../core/index.js';
import { program } from '../../shell/load-script.js';
import { modeChange, notUnderstood, parseMode } from '../records/mode-file.js';
import { applyFileChange, besides } from './data-files.js';
import type { Machine } from './machine.js';
import { must } from './unknown.js';

/* Stores the mode file on an installed host. It records a node's progress in forming or joining a cluster. */

const readScript = program(import.meta.url, './read-mode.sh');
const absentCode = 44;
const unreadableCode = 45;

const modeLocation = (host: Machine) => ({ ...host, mode: besides(host).mode });

/**
 * Returns undefined if the node has no mode file.
 * @throws FORMAT_UNKNOWN, HOST_UNKNOWN
 */
export async function readMode(host: Machine): Promise<ModeRecord | undefined> {
  const location = modeLocation(host);
  const result = await host.asOwner(readScript, [location.mode, host.dataDir]);
  if (result.code === absentCode) return undefined;
  if (result.code === unreadableCode) throw notUnderstood(location, 'not a readable regular file');
  const { stdout } = must(host, "read rollgate's state file (.rollgate-mode.json)", result);
  return parseMode(location, stdout.toString());
}

/** @throws FORMAT_UNKNOWN if the existing mode file is not recognized. */
export async function changeMode(host: Machine, record: ModeRecord | undefined): Promise<void> {
  const location = modeLocation(host);
  const change = modeChange(location, await readMode(host), record);
  if (change) await applyFileChange(host, dirname(location.mode), basename(location.mode), change);
}
