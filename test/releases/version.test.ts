import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { inCheckout } from '../../lab/checkout.js';
import {
  versionMismatch as otherRelease,
  version,
  workerIdentity,
} from '../../adapters/temporal/worker-identity.js';
import { releasedVersions, releases } from './release.js';

it.each(releases)('a worker of %s is reported as mismatched', (release) => {
  expect(otherRelease(`1@host rollgate/${releasedVersions[release]}`)).toContain(releasedVersions[release]);
});

it('a worker of this version is not', () => {
  expect(otherRelease(workerIdentity())).toBeUndefined();
});

it('the changelog starts with this version', () => {
  expect(/^## (\S+)/m.exec(readFileSync(inCheckout('CHANGELOG.md'), 'utf8'))?.[1]).toBe(version);
});
