import type { EffectContext, NodeHost, ToolRun } from '../../../core/index.js';
import { type Given, variableOf } from './given.js';

/** What runs a program of etcd, with the arguments that come before its own. */
export type Program = Pick<ToolRun, 'artifact' | 'executable' | 'args'>;

/** By a shell: it was not found, or is no program; and by `from-package.sh`. */
const notRun = [126, 127, 44];

/** Nothing can have a directory there: etcd reads and checks all its settings, finds that out, and ends. */
const noDirectory = '/dev/null/rollgate';
const readAll = 'failed to list data directory';
const harmless = { 'data-dir': noDirectory, 'log-outputs': ['stderr'], 'enable-log-rotation': false };

/**
 * Why a program of etcd does not start with these settings; `undefined`: it takes them all. It touches neither data nor
 * network: `startEtcdOrProxyV2` in https://github.com/etcd-io/etcd/blob/main/server/etcdmain/etcd.go looks into the data
 * directory before it does anything else.
 * @throws HOST_UNKNOWN, or an Error saying why it could not be tried
 */
export async function settingsRefused(
  host: NodeHost,
  program: Program,
  given: Given,
  ctx: EffectContext,
): Promise<string | undefined> {
  const tried = given.file ? byFile(given, given.file) : byFlags(given);
  const tool = { ...program, ...tried, args: [...program.args, ...tried.args], timeoutMs: 60_000 };
  const { code, stdout, stderr } = await host.exec.run(tool, ctx);
  if (notRun.includes(code)) throw new Error(`could not run the etcd binary: ${stderr.trim().slice(-500)}`);
  const said = `${stdout}\n${stderr}`;
  return said.includes(readAll) ? undefined : (reasonIn(said) ?? `etcd exited with code ${code}`);
}

/** Of the last flag of that name counts, and a variable may not be given beside its flag. */
const byFlags = ({ args, env }: Given) => ({
  args: [...args, ...Object.entries(harmless).map(([name, value]) => `--${name}=${String(value)}`)],
  env: Object.fromEntries(Object.entries(env).filter(([name]) => !harmlessNames.includes(name))),
});
const harmlessNames = Object.keys(harmless).map(variableOf);

/** With a file flags are read and do not count, and variables are not read. */
const byFile = ({ args }: Given, file: NonNullable<Given['file']>) => ({
  args: [...args, '--config-file=/dev/stdin'],
  input: JSON.stringify({ ...file, ...harmless }),
});

/** A flag that it does not know is said as it is; everything else is in a line of its log. */
function reasonIn(said: string): string | undefined {
  const lines = said.split('\n').filter((line) => line.trim() !== '');
  const flag = lines.find((line) => /^(flag |invalid )/.test(line));
  if (flag !== undefined) return flag;
  const quoted = lines
    .map((line) => /"error": ?("(?:[^"\\]|\\.)*")/.exec(line)?.[1])
    .findLast((found) => found !== undefined);
  return quoted === undefined ? lines.at(-1)?.slice(0, 500) : (JSON.parse(quoted) as string);
}
