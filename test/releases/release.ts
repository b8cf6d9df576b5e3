import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { version } from '../../adapters/temporal/worker-identity.js';
import { inCheckout } from '../../lab/checkout.js';

/**
 * Released commits. Each folder holds files that were written for that release or by it. Never change them.
 * `d07e0bda` is only a candidate for 1.0.0, so the recording of the final commit replaces its folder.
 */
export const releases = ['7a41f3c', '4537821', '7f9897c1', '1a2bcf69', 'd07e0bda'] as const;
/** Releases whose plugins, adapters and stored data are supported too, not only their user files. */
export const fullReleases = releases.slice(1);
export type Release = (typeof releases)[number];

/** The version in each release's `package.json`. */
export const releasedVersions: Record<Release, string> = {
  '7a41f3c': '0.1.0',
  '4537821': '0.1.0',
  '7f9897c1': '0.1.0',
  '1a2bcf69': '0.2.0',
  d07e0bda: '1.0.0',
};

/** The full releases whose workers differ from this one. Just after a release, that excludes the latest. */
export const earlierReleases = fullReleases.filter((release) => releasedVersions[release] !== version);

export const ofRelease = (release: Release, ...path: string[]): string =>
  inCheckout('test/releases', release, ...path);

/** Unpacks records that contain symbolic links or binary files. */
export function extract(archive: string, directory: string): void {
  execFileSync('tar', ['-xzf', archive, '-C', directory]);
}

export const readJson = (path: string): unknown => {
  const content = readFileSync(path);
  return JSON.parse((path.endsWith('.gz') ? gunzipSync(content) : content).toString('utf8'));
};
