import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { inCheckout } from '../checkout.js';
import { installCondaBinary } from '../conda-forge.js';
import { cacheDirectory, isRunnable } from '../find-binary.js';
import { scriptDirectories } from '../source-directories.js';

/* The linters of `npm run lint` that are not npm packages: ShellCheck for scripts and actionlint for GitHub workflows. */

async function install(name: string, version: string): Promise<string> {
  const binary = join(cacheDirectory(), `${name}-${version}`);
  if (!(await isRunnable(binary)))
    await installCondaBinary(`${name}=${version}`, name, binary, console.error);
  return binary;
}

function lint(binary: string, options: readonly string[], pathspecs: readonly string[]): void {
  const cwd = inCheckout();
  const files = execFileSync('git', ['ls-files', '-co', '--exclude-standard', ...pathspecs], {
    cwd,
    encoding: 'utf8',
  });
  const { error, status } = spawnSync(binary, [...options, ...files.trimEnd().split('\n')], {
    cwd,
    stdio: 'inherit',
  });
  if (error) throw error;
  if (status !== 0) process.exitCode = 1;
}

const shellcheck = await install('shellcheck', '0.11.0');
lint(
  shellcheck,
  [],
  scriptDirectories.map((directory) => `${directory}/*.sh`),
);
// These scripts do not run on database hosts, so they may use Bash.
lint(
  shellcheck,
  ['--norc', '--shell=bash', '--severity=warning'],
  ['.ci/run', 'client/*.sh', 'lab/*.sh', 'test/support/*.sh'],
);
lint(await install('actionlint', '1.7.12'), [`-shellcheck=${shellcheck}`], ['.github/workflows']);
