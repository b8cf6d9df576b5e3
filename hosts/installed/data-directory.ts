import type { LaunchSpec } from '../../core/index.js';
import type { DataDirectoryFacts } from '../../core/ports/node/data.js';
import { program } from '../../shell/load-script.js';
import { outputLines } from '../../shell/output.js';
import { placeTaken, requireSuffix } from '../paths.js';
import { change } from './data-files.js';
import type { Machine } from './machine.js';
import { requireStopped } from './service/run.js';
import { must, unknownHost } from './unknown.js';

const asidePlace = program(import.meta.url, './aside-place.sh');
const moveAside = program(import.meta.url, './move-aside.sh');
const measure = program(import.meta.url, './data-facts.sh');
const absent = 44;
const taken = 46;

/** The entry of the data directory that holds the record; empty: it is elsewhere. */
const recordInside = ({ dataDir, record }: Machine): string =>
  record?.startsWith(`${dataDir}/`) ? (record.slice(dataDir.length + 1).split('/')[0] ?? '') : '';

/** For the node's user alone, as database servers require of it. */
export function makeDataDirectory(machine: Machine): Promise<void> {
  const path = machine.dataDir;
  const script = '[ -d "$1" ] || { mkdir -m 700 "$1" && flush "${1%/*}/" && note "$line"; }';
  return change(machine, { action: 'make-data', detail: { path } }, script, [path]);
}

/**
 * A link, a mount point, a directory in one of root's and one that holds the record stay where they are, and lose their contents.
 * An empty one is left alone. @returns where the data is now. @throws HOST_PATH_REFUSED
 */
export async function moveDataAside(
  machine: Machine,
  { suffix, stays }: { readonly suffix: string; readonly stays: string | undefined },
  launch: LaunchSpec,
): Promise<string> {
  requireSuffix(machine, suffix);
  const { dataDir } = machine;
  const record = recordInside(machine);
  const said = (await machine.queryAsOwner(`inspect ${dataDir}`, asidePlace, [dataDir, record])).trim();
  const [how = '', ...path] = said.split(' ');
  const to = `${path.join(' ')}.${suffix}`;
  await requireStopped(machine, launch, 'move the data directory');
  const args = [dataDir, to, stays === undefined ? how : 'contents', record, stays ?? ''];
  const refusals = { [taken]: placeTaken(machine, to) };
  await change(machine, { action: 'move-data-aside', detail: { to }, refusals }, moveAside, args);
  return to;
}

/** Returns undefined if the directory does not exist. */
export async function dataFacts(machine: Machine, below = ''): Promise<DataDirectoryFacts | undefined> {
  const path = below === '' ? machine.dataDir : `${machine.dataDir}/${below}`;
  const answer = await machine.asOwner(measure, [path, recordInside(machine)], 600_000);
  if (answer.code === absent) return undefined;
  const action = `determine the size of ${path}`;
  const [bytes, freeBytes, entries] = outputLines(must(machine, action, answer).stdout).map(Number);
  if (bytes === undefined || freeBytes === undefined) throw unknownHost(machine.node, `could not ${action}`);
  return { path, bytes, freeBytes, empty: entries === 0 };
}
