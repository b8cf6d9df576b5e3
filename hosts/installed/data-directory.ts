import type { EffectContext, LaunchSpec } from '../../core/index.js';
import { program } from '../../shell/load-script.js';
import { placeTaken, requireSuffix } from '../local/data-directory.js';
import { change } from './data-files.js';
import type { Machine } from './machine.js';
import { requireStopped } from './service/run.js';
import { must } from './unknown.js';

const asidePlace = program(import.meta.url, './aside-place.sh');
const moveAside = program(import.meta.url, './move-aside.sh');
const taken = 46;

/** The entry of the data directory that holds the record; empty: it is elsewhere. */
export const recordInside = ({ dataDir, record }: Machine): string =>
  record?.startsWith(`${dataDir}/`) ? (record.slice(dataDir.length + 1).split('/')[0] ?? '') : '';

/** For the node's user alone, as database servers require of it. */
export function makeDataDirectory(machine: Machine, ctx: EffectContext): Promise<void> {
  const path = machine.dataDir;
  const script = '[ -d "$1" ] || { mkdir -m 700 "$1" && flush "${1%/*}/" && note "$line"; }';
  return change(machine, { action: 'make-data', detail: { path } }, script, [path], ctx);
}

/**
 * A link, a mount point, a directory in one of root's and one that holds the record stay where they are, and lose their contents.
 * An empty one is left alone. @returns where the data is now. @throws HOST_PATH_REFUSED
 */
export async function moveDataAside(
  machine: Machine,
  { suffix, stays }: { readonly suffix: string; readonly stays: string | undefined },
  launch: LaunchSpec,
  ctx: EffectContext,
): Promise<string> {
  requireSuffix(machine, suffix);
  const { dataDir } = machine;
  const record = recordInside(machine);
  const answer = await machine.asOwner(asidePlace, [dataDir, record], ctx);
  const said = must(machine, `inspect ${dataDir}`, answer).stdout.toString('utf8').trim();
  const [how = '', ...path] = said.split(' ');
  const to = `${path.join(' ')}.${suffix}`;
  await requireStopped(machine, launch, 'move the data directory', ctx);
  const args = [dataDir, to, stays === undefined ? how : 'contents', record, stays ?? ''];
  const refusals = { [taken]: placeTaken(machine, to) };
  await change(machine, { action: 'move-data-aside', detail: { to }, refusals }, moveAside, args, ctx);
  return to;
}
