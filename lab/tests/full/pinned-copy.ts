import { execFileSync } from 'node:child_process';
import { inCheckout } from '../../checkout.js';
import type { Part } from '../parts.js';
import { inEnvironment } from '../vitest-command.js';

export const git = (...args: string[]): string =>
  execFileSync('git', args, { cwd: inCheckout(), encoding: 'utf8', stdio: 'pipe' }).trim();

export const resolveCommit = (revision: string): string =>
  git('rev-parse', '--verify', '--short=12', '--end-of-options', `${revision}^{commit}`);

/** The copy is a clone, because some tests read the Git history. */
export function checkOut(commit: string, root: string): void {
  git('clone', '--quiet', '--shared', '--no-checkout', '.', root);
  git('-C', root, 'checkout', '--quiet', '--detach', commit);
}

/** Builds the copy and the images of its test hosts, which concurrent files would otherwise race to build. */
export function build(root: string, parts: readonly Part[]): void {
  const environments = new Map(parts.map((part) => [part.environment, inEnvironment(part, ['true'], root)]));
  for (const [command, ...args] of [
    ['npm', 'ci', '--no-audit', '--no-fund', '--prefer-offline', '--loglevel=error'] as const,
    ['npm', 'run', '--silent', 'build'] as const,
    ...environments.values(),
  ]) {
    execFileSync(command, args, { cwd: root, stdio: 'inherit' });
  }
}
