import { basename, dirname } from 'node:path';
import type { EffectContext, ModeRecord } from '../../core/index.js';
import { program } from '../../shell/load-script.js';
import { isSameMode, modeText, notUnderstood, parseMode } from '../mode-file.js';
import { besides, change, escaped, removeFile, writeFile } from './data-files.js';
import type { Machine } from './machine.js';
import { must } from './unknown.js';

const read = program(import.meta.url, './read-mode.sh');

const placeOf = (machine: Machine) => ({ ...machine, mode: besides(machine).mode });

/** `undefined`: the record of the node has no mode file. @throws FORMAT_UNKNOWN, HOST_UNKNOWN */
export async function readMode(machine: Machine, ctx: EffectContext): Promise<ModeRecord | undefined> {
  const place = placeOf(machine);
  const answer = await machine.asOwner(read, [place.mode, machine.dataDir], ctx);
  if (answer.code === 44) return undefined;
  if (answer.code === 45) throw notUnderstood(place, 'not a readable regular file');
  const text = must(machine, "read rollgate's state file (.rollgate-mode.json)", answer).stdout.toString(
    'utf8',
  );
  return parseMode(place, () => JSON.parse(text) as unknown);
}

/** Same again is no change: the record keeps the time at which the checkpoint was reached first. */
export async function changeMode(
  machine: Machine,
  record: ModeRecord | undefined,
  ctx: EffectContext,
): Promise<void> {
  const place = placeOf(machine);
  const present = await readMode(machine, ctx);
  const wanted = record && parseMode(place, () => record);
  if (present && wanted ? isSameMode(present, wanted) : present === wanted) return;
  const detail = { mode: wanted?.mode ?? 'standalone', checkpoint: wanted?.checkpoint ?? null };
  const args = [dirname(place.mode), basename(place.mode), wanted ? escaped(modeText(wanted)) : ''];
  await change(machine, { action: 'mode', detail }, wanted ? writeFile : removeFile, args, ctx);
}
