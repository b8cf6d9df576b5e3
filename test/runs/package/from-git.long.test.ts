import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { install, succeed, testInstalledPackage } from './installed.js';

const root = inCheckout();

/** Installed from a git address, where npm builds it: the files of the checkout as they are now. */
const elsewhere = realpathSync(mkdtempSync(join(tmpdir(), 'rollgate-from-git-')));
async function installFromGit(): Promise<void> {
  const repository = join(elsewhere, 'repository');
  const git = (...argv: string[]) =>
    succeed('git', ['--git-dir', repository, '--work-tree', root, ...argv], elsewhere);
  await git('init', '--quiet');
  await git('add', root);
  await git('-c', 'user.name=t', '-c', 'user.email=t@localhost', 'commit', '--quiet', '-m', 'today');
  // Not `npm pack`: that leaves its clone in npm's cache.
  await install(`git+file://${repository}`, elsewhere);
}
afterAll(() => rmSync(elsewhere, { recursive: true, force: true }));

beforeAll(installFromGit);

describe('installed from a git address', () => testInstalledPackage(elsewhere));
