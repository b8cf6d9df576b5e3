import {
  type EffectContext,
  type NodeHost,
  type NodeSpec,
  RollgateError,
  type ToolResult,
} from '../../../core/index.js';
import { DataDirectory } from '../../data-directory.js';
import { type Job, runJob, runScript, type ShortScript } from '../server/job.js';

/** The machine of one node, for the time of one effect. */
export interface Machine {
  readonly id: string;
  readonly spec: NodeSpec;
  readonly host: NodeHost;
  readonly dataDir: string;
  readonly ctx: EffectContext;
}

export const machineOf = (host: NodeHost, ctx: EffectContext): Machine => ({
  id: host.node.id,
  spec: host.node,
  host,
  ctx,
  dataDir: (DataDirectory.parse(host.node.host) ?? '').replace(/\/+$/, ''),
});

/** The last words of a program, in one line. */
export const wordsOf = (stderr: string): string =>
  stderr
    .trim()
    .replaceAll(/\s*\n\s*/g, '; ')
    .slice(-1000);

/** The output of a script that has to end well. @param what it is for, after "could not". @throws SYSTEM_REFUSED */
export async function outputOf(machine: Machine, what: string, script: ShortScript): Promise<string> {
  const result = await runOn(machine, script);
  if (result.code === 0) return result.stdout;
  throw failedOn(machine.id, what, result);
}

/** Like {@link outputOf}, but first checks the fencing token, so that a superseded attempt changes nothing. */
export async function changeHost(machine: Machine, what: string, script: ShortScript): Promise<string> {
  await machine.host.lock.claim(machine.ctx);
  return outputOf(machine, what, script);
}

/** Runs a script whose exit code the caller interprets. */
export const runOn = ({ host, ctx }: Machine, script: ShortScript): Promise<ToolResult> =>
  runScript(host, script, ctx);

export type CloneJob = Omit<Job, 'directory'>;

/** Runs a background job, whose script receives the data directory as its first argument. */
export const runCloneJob = (
  { host, dataDir, ctx }: Machine,
  directory: string,
  job: CloneJob,
): Promise<ToolResult> => runJob(host, { ...job, directory, args: [dataDir, ...job.args] }, ctx);

export const failedOn = (id: string, what: string, { code, stderr }: ToolResult): RollgateError =>
  new RollgateError(
    'SYSTEM_REFUSED',
    `could not ${what} on ${id}: ${wordsOf(stderr) || `exit code ${code}`}`,
    `Fix the error on the host of ${id}, then retry.`,
  );

export const linesOf = (text: string): string[] => text.split('\n').filter((line) => line !== '');

/** Those of `words` for which a command of the shell, with one of them in `$each`, fails. */
export const failing = async (machine: Machine, test: string, words: readonly string[]): Promise<string[]> =>
  words.length === 0
    ? []
    : linesOf(
        await outputOf(machine, 'check the required files', {
          script: `for each; do ${test} || printf '%s\\n' "$each"; done`,
          args: words,
        }),
      );

/** The text of a file; empty where there is none. */
export const textOf = (machine: Machine, path: string): Promise<string> =>
  outputOf(machine, `read ${path}`, { script: '[ ! -e "$1" ] || cat "$1"', args: [path] });

export const realPath = async (machine: Machine, path: string): Promise<string> =>
  (
    await outputOf(machine, `resolve the path ${path}`, { script: 'readlink -m "$1"', args: [path] })
  ).trimEnd();

export const isBelow = (directory: string, path: string): boolean => path.startsWith(`${directory}/`);
