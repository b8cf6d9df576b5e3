import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { ToolRun } from '../../core/index.js';
import type { HostContext } from '../../adapters/systems/postgres/clone/host-context.js';
import { listKeptFiles } from '../../adapters/systems/postgres/clone/kept-files.js';

/** Returns the contents of the files that rollgate lists as kept for a local data directory, by relative path. */
export async function readKeptFiles(dataDir: string): Promise<Record<string, string>> {
  const run = ({ args }: ToolRun) => ({ code: 0, stdout: execFileSync('sh', args, { encoding: 'utf8' }) });
  const tasks = await listKeptFiles({ dataDir, host: { exec: { run } } } as unknown as HostContext);
  const files: Record<string, string> = {};
  for (const { command } of tasks) {
    const [, directory = ''] = command.split("'");
    for (const name of readdirSync(directory, { recursive: true, encoding: 'utf8' })) {
      const path = join(directory, name);
      if (statSync(path).isFile()) files[name] = readFileSync(path, 'utf8');
    }
  }
  return files;
}
