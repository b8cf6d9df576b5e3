import type { ToolRun } from '../../core/index.js';
import type { ToolResult } from '../../core/ports/node/exec.js';
import { program } from '../../shell/load-script.js';
import type { Machine } from './machine.js';
import { placeNow } from './package/file.js';

const tryBinary = program(import.meta.url, './try-program.sh');
const runScript = program(import.meta.url, './run-tool.sh');

/** Runs a tool as the owner of the data. The host enforces the timeout, so it applies even if the connection is lost. */
export async function runTool(machine: Machine, tool: ToolRun): Promise<ToolResult> {
  const { artifact, executable, args, timeoutMs, input = '', env = {} } = tool;
  const binary = artifact === '' ? executable : `${await placeNow(machine, artifact)}/${executable}`;
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  const seconds = String(Math.ceil(timeoutMs / 1000));
  const words = [machine.dataDir, seconds, input, ...variables, '--', binary, ...args];
  const answer = await machine.asOwner(runScript, words, timeoutMs + 3000);
  return { ...answer, stdout: answer.stdout.toString() };
}

/** Runs a binary of an installation directory, if it exists there, and returns the reason if it fails. */
export async function whyToolFails(machine: Machine, tool: ToolRun): Promise<string | undefined> {
  const { code, stderr } = await machine.asOwner(tryBinary, [tool.artifact, tool.executable, ...tool.args]);
  return code === 0 ? undefined : `exit code ${code}: ${stderr}`;
}
