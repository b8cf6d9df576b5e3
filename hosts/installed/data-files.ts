import { basename } from 'node:path';
import { RollgateError } from '../../core/index.js';
import { program } from '../../shell/load-script.js';
import type { Answer } from '../../shell/shell.js';
import { isNormalizedRelative } from '../paths.js';
import { throwIfSuperseded, tokenArgument } from '../records/fencing-token.js';
import { dataFileChange, type FileChange } from '../records/file-change.js';
import { type CommonAction, formatJournalLine, type JournalEntry } from '../records/journal.js';
import { recordPaths } from '../records/paths.js';
import { contentDiffers, type LockFile } from '../records/run-lock.js';
import type { Machine } from './machine.js';
import { must, unknownHost } from './unknown.js';

/*
 * Everything that lies with a node's data is read and changed as the user whom it belongs to, by fixed scripts. Each change
 * compares the token of its effect with the latest first, under a lock (EffectContext.token).
 */

const absent = 44;
const noDirectory = 43;

/** Beside the data directory, where its owner may write there. */
export function besides({ dataDir, record }: Pick<Machine, 'dataDir' | 'record'>) {
  const path = record === undefined ? dataDir : `${record}/${basename(dataDir)}`;
  return {
    ...recordPaths(path),
    journal: `${path}.rollgate-journal`,

    /** What is stopped on the machine for the time of a run. */
    timers: `${path}.rollgate-timers`,
  };
}

/** For `printf %b`, which every shell has built in: text of any length and content. */
const escaped = (content: string | Buffer): string =>
  [...Buffer.from(content)]
    .map((byte) =>
      /[A-Za-z0-9 _./:,={}"-]/.test(String.fromCharCode(byte))
        ? String.fromCharCode(byte)
        : `\\0${byte.toString(8).padStart(3, '0')}`,
    )
    .join('');

const claim = program(import.meta.url, './claim.sh');
const changing = program(import.meta.url, './change.sh');
const removeFile = 'file=$1/$2; rm -f "$file" && flush "${file%/*}" && note "$line"';
const writeFile = program(import.meta.url, './write-file.sh');
const readFirstBytes = program(import.meta.url, './read-head.sh');
const swap = program(import.meta.url, './swap-holder.sh');

/** What stands before a script of whoever logs in that changes something; its arguments are {@link loginClaims}. */
export const asOwnerClaims = program(import.meta.url, './as-owner-claims.sh');

const claimArguments = (machine: Machine): string[] => [besides(machine).token, tokenArgument(machine.ctx)];

export const loginClaims = (machine: Machine): string[] => [claim, ...claimArguments(machine)];

/** Passes on the result of a script that checks the fencing token. @throws EFFECT_OVERTAKEN */
export function requireLatest({ node, ctx }: Machine, answer: Answer): Answer {
  throwIfSuperseded(node, ctx, answer.code);
  return answer;
}

/** Describes each journal action for error messages. */
const actionText: Record<CommonAction, string> = {
  'make-data': 'create the data directory',
  'move-data-aside': 'move the data directory',
  mode: 'update the mode file',
  write: 'write a file in the data directory',
  remove: 'remove a file from the data directory',
  start: 'record the server start in the .rollgate-journal file',
  stop: 'stop the server',
};

interface Change extends JournalEntry<CommonAction> {
  /** What exit codes of the script mean. */
  readonly refusals?: Readonly<Record<number, RollgateError>>;
}

/** Change something with the node's data: `$1` to `$n` are `args`, `$line` is for `note`. */
export async function change(
  machine: Machine,
  entry: Change,
  script: string,
  args: readonly string[],
): Promise<void> {
  const line = escaped(formatJournalLine(entry, machine.ctx.runId, new Date()));
  const words = [...claimArguments(machine), besides(machine).journal, line, ...args];
  const answer = await machine.asOwner(`${changing}\n${script}`, words);
  const refusal = entry.refusals?.[answer.code];
  if (refusal) throw refusal;
  must(machine, actionText[entry.action], requireLatest(machine, answer));
}

export async function claimNode(machine: Machine): Promise<void> {
  const answer = await machine.asOwner(claim, claimArguments(machine));
  must(machine, 'check whether a newer operation superseded this one', requireLatest(machine, answer));
}

export async function readDataFile(machine: Machine, path: string): Promise<Buffer | undefined> {
  requirePlain(machine, path);
  const script = `[ -d "$1" ] || exit ${noDirectory}; [ -e "$1/$2" ] || exit ${absent}; cat "$1/$2"`;
  const answer = await machine.asOwner(script, [machine.dataDir, path]);
  if (answer.code === absent) return undefined;
  if (answer.code === noDirectory) {
    throw unknownHost(
      machine.node,
      `data directory ${machine.dataDir} does not exist or is not accessible to user ${machine.user}`,
    );
  }
  return must(machine, `read ${path}`, answer).stdout;
}

export async function readHead(
  machine: Machine,
  { directory, suffix, bytes }: { directory: string; suffix: string; bytes: number },
): Promise<Buffer | undefined> {
  const answer = await machine.asOwner(readFirstBytes, [machine.dataDir, directory, suffix, String(bytes)]);
  return answer.code === absent ? undefined : must(machine, `read the latest ${suffix} file`, answer).stdout;
}

/** Replaces a file in the data directory, or removes it if `content` is undefined. */
export async function setDataFile(
  machine: Machine,
  path: string,
  content: FileChange['content'],
): Promise<void> {
  const needed = dataFileChange(path, await readDataFile(machine, path), content);
  if (needed) await applyFileChange(machine, machine.dataDir, path, needed);
}

/** The permissions of the file follow those of `directory`. */
export function applyFileChange(
  machine: Machine,
  directory: string,
  path: string,
  { content, ...entry }: FileChange,
): Promise<void> {
  return content === undefined
    ? change(machine, entry, removeFile, [directory, path])
    : change(machine, entry, writeFile, [directory, path, escaped(content)]);
}

function requirePlain({ node, dataDir }: Machine, path: string): void {
  if (isNormalizedRelative(path)) return;
  throw new RollgateError(
    'HOST_PATH_REFUSED',
    `node ${node}: ${JSON.stringify(path)} is not a normalized relative path inside ${dataDir}`,
    'Specify a regular file by its path relative to the data directory.',
  );
}

/** The file that says which run works on the data; `undefined`: none does. */
async function readHolder(machine: Machine): Promise<string | undefined> {
  const script = `cd "\${2%/*}/" || exit 1; [ -e "$1" ] || exit ${absent}; cat "$1"`;
  const answer = await machine.asOwner(script, [besides(machine).holder, machine.dataDir]);
  if (answer.code === absent) return undefined;
  return must(machine, "read rollgate's lock file (.rollgate-run)", answer).stdout.toString('utf8');
}

export function lockFileOf(machine: Machine): LockFile {
  const { holder, token } = besides(machine);
  return {
    node: machine.node,
    path: holder,
    read: () => readHolder(machine),
    async swap(expected = '', content = '') {
      const answer = await machine.asOwner(swap, [holder, token, escaped(expected), escaped(content)]);
      if (answer.code === contentDiffers) return false;
      must(machine, `update lock file ${holder}`, answer);
      return true;
    },
    unknown: (reason, cause) => unknownHost(machine.node, reason, cause),
  };
}
