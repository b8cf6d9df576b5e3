import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { inCheckout } from '../checkout.js';
import type { Part } from './parts.js';

/** The exit code of an environment's script on a host that cannot run containers. */
const unsupportedHost = 69;

export const canRunHere = ({ environment }: Part): boolean =>
  !environment ||
  spawnSync(inCheckout(environment[0]), ['--check'], { stdio: 'inherit' }).status !== unsupportedHost;

type Command = readonly [string, ...string[]];

/** Wraps a command in the script that starts the part's hosts, from the checkout at `root`. */
export const inEnvironment = ({ environment }: Part, command: Command, root: string): Command =>
  environment ? [join(root, environment[0]), ...environment.slice(1), ...command] : command;

export function vitestCommand(part: Part, files: readonly string[], root: string): Command {
  const vitest = join(root, 'node_modules/vitest/vitest.mjs');
  const project = `--project=${part.repeatIn ?? '!full-saga'}`;
  return inEnvironment(part, [process.execPath, vitest, 'run', project, ...files], root);
}
