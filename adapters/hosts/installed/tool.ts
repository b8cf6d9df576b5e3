import type { ToolRun } from '../../../core/index.js';
import type { ToolResult } from '../../../core/ports/node/exec.js';
import { loadScript } from '../../shell/load-script.js';
import type { InstalledNode } from './node.js';
import { locateRelease } from './package/file.js';

const tryBinary = loadScript(import.meta.url, './try-binary.sh');
const runScript = loadScript(import.meta.url, './run-tool.sh');

/** Runs a tool as the owner of the data. The host enforces the timeout, so it applies even if the connection is lost. */
export async function runTool(host: InstalledNode, tool: ToolRun): Promise<ToolResult> {
  const { artifact, executable, args, timeoutMs, input = '', env = {} } = tool;
  const binary = artifact === '' ? executable : `${await locateRelease(host, artifact)}/${executable}`;
  const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
  const seconds = String(Math.ceil(timeoutMs / 1000));
  const scriptArgs = [host.dataDir, seconds, input, ...variables, '--', binary, ...args];
  // The margin lets the host's timeout expire first, which returns an exit code instead of closing the shell.
  const result = await host.asOwner(runScript, scriptArgs, timeoutMs + 3000);
  return { ...result, stdout: result.stdout.toString() };
}

export async function whyToolFails(host: InstalledNode, tool: ToolRun): Promise<string | undefined> {
  const { code, stderr } = await host.asOwner(tryBinary, [tool.artifact, tool.executable, ...tool.args]);
  return code === 0 ? undefined : `exit code ${code}: ${stderr}`;
}
