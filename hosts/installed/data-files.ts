import { basename } from 'node:path';
import { type EffectContext, RollgateError } from '../../core/index.js';
import { program } from '../../shell/load-script.js';
import type { Answer } from '../../shell/shell.js';
import type { LockFile } from '../run-lock.js';
import { contentDiffers, effectOvertaken, overtaken } from '../local/last-step.js';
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
    token: `${path}.rollgate-token`,
    journal: `${path}.rollgate-journal`,
    mode: `${path}.rollgate-mode.json`,
    holder: `${path}.rollgate-run`,
    /** What is stopped on the machine for the time of a run. */
    timers: `${path}.rollgate-timers`,
  };
}

/** For `printf %b`, which every shell has built in: text of any length and content. */
export const escaped = (content: string | Buffer): string =>
  [...Buffer.from(content)]
    .map((byte) =>
      /[A-Za-z0-9 _./:,={}"-]/.test(String.fromCharCode(byte))
        ? String.fromCharCode(byte)
        : `\\0${byte.toString(8).padStart(3, '0')}`,
    )
    .join('');

const claim = program(import.meta.url, './claim.sh');
const changing = program(import.meta.url, './change.sh');
export const removeFile = 'file=$1/$2; rm -f "$file" && flush "${file%/*}" && note "$line"';
export const writeFile = program(import.meta.url, './write-file.sh');
const swap = program(import.meta.url, './swap-holder.sh');

/** What stands before a script of whoever logs in that changes something; its arguments are {@link loginClaims}. */
export const asOwnerClaims = program(import.meta.url, './as-owner-claims.sh');

const claimArguments = (machine: Machine, { token }: EffectContext): string[] => [
  besides(machine).token,
  token === undefined ? '' : String(token),
];

export const loginClaims = (machine: Machine, ctx: EffectContext): string[] => [
  claim,
  ...claimArguments(machine, ctx),
];

/** @throws EFFECT_OVERTAKEN when a newer effect has begun */
export function requireLatest(machine: Machine, ctx: EffectContext, answer: Answer): void {
  if (answer.code === overtaken) throw effectOvertaken(machine.node, ctx);
}

/** @throws EFFECT_OVERTAKEN, HOST_UNKNOWN */
function mustChange(machine: Machine, what: string, ctx: EffectContext, answer: Answer): Answer {
  requireLatest(machine, ctx, answer);
  return must(machine, what, answer);
}

/** Describes each journal action for error messages. */
const actionText = {
  'make-data': 'create the data directory',
  'move-data-aside': 'move the data directory',
  mode: 'update the mode file',
  write: 'write a file in the data directory',
  remove: 'remove a file from the data directory',
  start: 'record the server start in the .rollgate-journal file',
  stop: 'stop the server',
} as const;

interface Change {
  readonly action: keyof typeof actionText;
  readonly detail: Readonly<Record<string, string | number | null>>;
  /** What exit codes of the script mean. */
  readonly refusals?: Readonly<Record<number, RollgateError>>;
}

/** Change something with the node's data: `$1` to `$n` are `args`, `$line` is for `note`. */
export async function change(
  machine: Machine,
  { action, detail, refusals }: Change,
  script: string,
  args: readonly string[],
  ctx: EffectContext,
): Promise<void> {
  const line = escaped(JSON.stringify({ at: new Date().toISOString(), runId: ctx.runId, action, detail }));
  const words = [...claimArguments(machine, ctx), besides(machine).journal, line, ...args];
  const answer = await machine.asOwner(`${changing}\n${script}`, words, ctx);
  const refusal = refusals?.[answer.code];
  if (refusal) throw refusal;
  mustChange(machine, actionText[action], ctx, answer);
}

export async function claimNode(machine: Machine, ctx: EffectContext): Promise<void> {
  const answer = await machine.asOwner(claim, claimArguments(machine, ctx), ctx);
  mustChange(machine, 'check whether a newer operation superseded this one', ctx, answer);
}

export async function readDataFile(
  machine: Machine,
  path: string,
  ctx: EffectContext,
): Promise<Buffer | undefined> {
  requirePlain(machine, path);
  const script = `[ -d "$1" ] || exit ${noDirectory}; [ -e "$1/$2" ] || exit ${absent}; cat "$1/$2"`;
  const answer = await machine.asOwner(script, [machine.dataDir, path], ctx);
  if (answer.code === absent) return undefined;
  if (answer.code === noDirectory) {
    throw unknownHost(
      machine.node,
      `data directory ${machine.dataDir} does not exist or is not accessible to user ${machine.user}`,
    );
  }
  return must(machine, `read ${path}`, answer).stdout;
}

/** As a whole, flushed, and for those who may read the data directory. */
export async function writeDataFile(
  machine: Machine,
  path: string,
  content: string | Buffer,
  ctx: EffectContext,
): Promise<void> {
  if ((await readDataFile(machine, path, ctx))?.equals(Buffer.from(content)) === true) return;
  const args = [machine.dataDir, path, escaped(content)];
  await change(machine, { action: 'write', detail: { path } }, writeFile, args, ctx);
}

export async function removeDataFile(machine: Machine, path: string, ctx: EffectContext): Promise<void> {
  if ((await readDataFile(machine, path, ctx)) === undefined) return;
  await change(machine, { action: 'remove', detail: { path } }, removeFile, [machine.dataDir, path], ctx);
}

function requirePlain({ node, dataDir }: Machine, path: string): void {
  const parts = path.split('/');
  if (!path.includes('\0') && parts.every((p) => p !== '' && p !== '.' && p !== '..')) return;
  throw new RollgateError(
    'HOST_PATH_REFUSED',
    `node ${node}: ${JSON.stringify(path)} is not a normalized relative path inside ${dataDir}`,
    'Specify a regular file by its path relative to the data directory.',
  );
}

/** The file that says which run works on the data; `undefined`: none does. */
async function readHolder(machine: Machine, ctx: EffectContext): Promise<string | undefined> {
  const script = `cd "\${2%/*}/" || exit 1; [ -e "$1" ] || exit ${absent}; cat "$1"`;
  const answer = await machine.asOwner(script, [besides(machine).holder, machine.dataDir], ctx);
  if (answer.code === absent) return undefined;
  return must(machine, "read rollgate's lock file (.rollgate-run)", answer).stdout.toString('utf8');
}

export function lockFileOf(machine: Machine, ctx: EffectContext): LockFile {
  const { holder, token } = besides(machine);
  return {
    node: machine.node,
    path: holder,
    read: () => readHolder(machine, ctx),
    async swap(expected = '', content = '') {
      const answer = await machine.asOwner(swap, [holder, token, escaped(expected), escaped(content)], ctx);
      if (answer.code === contentDiffers) return false;
      must(machine, `update lock file ${holder}`, answer);
      return true;
    },
    unknown: (reason, cause) => unknownHost(machine.node, reason, cause),
  };
}

export const journalPath = (machine: Machine): string => besides(machine).journal;
