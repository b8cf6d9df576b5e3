import { basename, dirname } from 'node:path';
import type { ModeRecord } from '../../core/index.js';
import { program } from '../../shell/load-script.js';
import { modeChange, notUnderstood, parseMode } from '../records/mode-file.js';
import { applyFileChange, besides } from './data-files.js';
import type { Machine } from './machine.js';
import { must } from './unknown.js';

const read = program(import.meta.url, './read-mode.sh');

const placeOf = (machine: Machine) => ({ ...machine, mode: besides(machine).mode });

/** `undefined`: the record of the node has no mode file. @throws FORMAT_UNKNOWN, HOST_UNKNOWN */
export async function readMode(machine: Machine): Promise<ModeRecord | undefined> {
  const place = placeOf(machine);
  const answer = await machine.asOwner(read, [place.mode, machine.dataDir]);
  if (answer.code === 44) return undefined;
  if (answer.code === 45) throw notUnderstood(place, 'not a readable regular file');
  const { stdout } = must(machine, "read rollgate's state file (.rollgate-mode.json)", answer);
  return parseMode(place, stdout.toString());
}

/** @throws FORMAT_UNKNOWN if the existing mode file is not recognized. */
export async function changeMode(machine: Machine, record: ModeRecord | undefined): Promise<void> {
  const place = placeOf(machine);
  const change = modeChange(place, await readMode(machine), record);
  if (change) await applyFileChange(machine, dirname(place.mode), basename(place.mode), change);
}
