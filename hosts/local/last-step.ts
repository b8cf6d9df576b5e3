import { spawn } from 'node:child_process';
import { constants } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { type EffectContext, messageOf, RollgateError } from '../../core/index.js';
import { environment } from '../../shell/environment.js';
import { program } from '../../shell/load-script.js';
import { type Layout, unknownState } from './layout.js';
import { processFacts, type ProcessFacts } from './running-process.js';

/**
 * Each effect has a token that only grows ({@link EffectContext.token}). The latest lies beside the node's data, and
 * whatever is changed there is changed by a short-lived program that compares the two first, under a lock. So a worker
 * that was frozen in the middle of an effect, and wakes up when another one has gone on, changes nothing.
 */

/** The exit code of what comes too late. */
export const overtaken = 75;
const unreadable = 74;
/** The exit code of a compare-and-swap that has found other content. */
export const contentDiffers = 44;

const script = program(import.meta.url, './last-step.sh');
const ifUnchanged = program(import.meta.url, './if-unchanged.sh');
const startScript = program(import.meta.url, './start.sh');

/** Neither option follows a link at the destination: -T of GNU and BusyBox, -h of BSD. */
const move = ['mv', process.platform === 'darwin' ? '-fh' : '-fT'];

export const startArguments = (
  { token }: Pick<Layout, 'token'>,
  ctx: EffectContext,
  argv: readonly string[],
): string[] => ['-c', startScript, 'rollgate', token, String(ctx.token ?? ''), ...argv];

export interface LastStep {
  /** From now on no older effect changes anything on this host. */
  claim(): Promise<void>;
  /** Put a file or link in the place of another, on the same disk. */
  move(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
  /** Nothing when the process has gone by itself. @throws HOST_UNKNOWN when we may not */
  signal(target: ProcessFacts, signal: string): Promise<void>;
}

/** Every method throws EFFECT_OVERTAKEN, and HOST_UNKNOWN when the token cannot be compared. */
export function lastStep(layout: Layout, ctx: EffectContext): LastStep {
  const run = async (...argv: string[]): Promise<string | undefined> => {
    ctx.signal.throwIfAborted();
    const args = ['-c', script, 'rollgate', String(ctx.token ?? ''), ...argv];
    const { code, stderr } = await (ctx.token === undefined
      ? runShell(args, [])
      : withToken(layout, (files) => runShell(args, files)));
    if (code === 0) return undefined;
    if (code === overtaken) throw effectOvertaken(layout.node, ctx);
    if (code === unreadable)
      throw unknownState(layout, `could not check whether a newer operation superseded this one: ${stderr}`);
    return stderr === '' ? `${argv[0] ?? ''} failed with exit code ${String(code)}` : stderr;
  };
  const must = async (...argv: string[]): Promise<void> => {
    const failure = await run(...argv);
    if (failure !== undefined) throw unknownState(layout, failure);
  };
  return {
    claim: () => must('true'),
    move: (from, to) => must(...move, from, to),
    remove: (path) => must('rm', '-f', path),
    async signal(target, signal) {
      const failure = await run('kill', '-s', signal.replace('SIG', ''), String(target.pid));
      if (failure === undefined || (await processFacts(target.pid))?.token !== target.token) return;
      throw new RollgateError(
        'HOST_UNKNOWN',
        `node ${layout.node}: the worker could not send a signal to process ${target.pid} (${failure})`,
        'Run the worker as root or as the user that owns the server process.',
      );
    },
  };
}

/**
 * Atomically renames `replacement` to `path`, or removes `path` if there is no replacement. The fencing token is not
 * advanced, so a run that fails to lock a node does not supersede the run that has the lock.
 * @returns false if `path` does not have the expected content
 */
export async function replaceIfUnchanged(
  layout: Layout,
  path: string,
  expected: string,
  replacement: string | undefined,
): Promise<boolean> {
  const command = replacement === undefined ? ['rm', '-f', path] : [...move, replacement, path];
  const args = ['-c', ifUnchanged, 'rollgate', path, expected, ...command];
  const { code, stderr } = await withToken(layout, (files) => runShell(args, files));
  if (code === 0 || code === contentDiffers) return code === 0;
  throw unknownState(layout, `could not update ${path} (exit code ${code}): ${stderr}`);
}

/**
 * The data may belong to the servers' user, whose links must not lead us anywhere.
 * @throws HOST_UNKNOWN when it cannot be opened, or is a link
 */
async function withToken<T>(layout: Layout, body: (files: readonly number[]) => Promise<T>): Promise<T> {
  const { O_RDWR, O_CREAT, O_NOFOLLOW, O_WRONLY } = constants;
  const files: FileHandle[] = [];
  try {
    files.push(await open(layout.token, O_RDWR | O_CREAT | O_NOFOLLOW, 0o644));
    files.push(await open(layout.token, O_WRONLY | O_NOFOLLOW));
    const [one, other] = await Promise.all(files.map((file) => file.stat()));
    if (one?.ino !== other?.ino) throw new Error('the file was replaced while it was being opened');
    return await body(files.map((file) => file.fd));
  } catch (error) {
    throw error instanceof RollgateError
      ? error
      : unknownState(
          layout,
          `could not open rollgate's state file ${layout.token}: ${messageOf(error)}`,
          error,
        );
  } finally {
    await Promise.all(files.map((file) => file.close()));
  }
}

const runShell = (
  args: readonly string[],
  files: readonly number[],
): Promise<{ code: number | string; stderr: string }> =>
  new Promise((done) => {
    const stdio = ['ignore', 'ignore', 'pipe', ...files] as const;
    const child = spawn('/bin/sh', args, { env: environment({}), stdio: [...stdio] });
    let stderr = '';
    child.stderr?.on('data', (chunk: Buffer) => (stderr += chunk.toString()));
    child.once('error', (error) => done({ code: messageOf(error), stderr }));
    child.once('close', (code, signal) => done({ code: code ?? signal ?? '', stderr: stderr.trim() }));
  });

/** What an effect ends with when a newer one has begun. */
export const effectOvertaken = (node: string, { token = 0 }: EffectContext): RollgateError =>
  new RollgateError(
    'EFFECT_OVERTAKEN',
    `an operation on ${node} that was scheduled at ${new Date(token).toISOString()} was superseded by a newer operation`,
    'No action is needed. The outdated change was not applied, and the run continues with the newer operation.',
  );
