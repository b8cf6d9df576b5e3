import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { inCheckout } from '../../lab/checkout.js';
import {
  versionMismatch as otherRelease,
  version,
  workerIdentity,
} from '../../adapters/temporal/worker-identity.js';
import { sourceDirectories } from '../../lab/source-directories.js';
import { releasedVersions, releases } from './release.js';

function changedSince(commit: string): string {
  const args = ['diff', '--name-only', commit, '--', ...sourceDirectories, ':!*.md'];
  return execFileSync('git', args, { cwd: inCheckout(), encoding: 'utf8' });
}

// The candidate was never released, so its version remains available.
it.each(releases.filter((release) => release !== 'd07e0bda'))(
  'a worker of %s is reported as mismatched, unless it runs the same code',
  (release) => {
    const released = releasedVersions[release];
    if (released === version) expect(changedSince(release), 'increment the version').toBe('');
    else expect(otherRelease(`1@host rollgate/${released}`)).toContain(released);
  },
);

it('a worker of this version is not', () => {
  expect(otherRelease(workerIdentity())).toBeUndefined();
});

it('the changelog starts with this version', () => {
  expect(/^## (\S+)/m.exec(readFileSync(inCheckout('CHANGELOG.md'), 'utf8'))?.[1]).toBe(version);
});
