import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { withCondaPackage } from '../../../lab/conda-forge.js';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-conda-'));
  vi.stubEnv('PATH', directory);
  vi.stubEnv('XDG_CACHE_HOME', directory);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  vi.unstubAllGlobals();
  await rm(directory, { recursive: true, force: true });
});

const install = () => {
  const there = join(directory, 'package');
  return withCondaPackage(
    'tzdata',
    { directory: there, home: there },
    () => undefined,
    () => expect.unreachable(),
  );
};

test('discards a micromamba download with the wrong checksum', async () => {
  vi.stubGlobal('fetch', () => Promise.resolve(new Response('#!/bin/sh\nexit 0\n')));
  await expect(install()).rejects.toThrow(/has the SHA-256 [0-9a-f]{64}, not [0-9a-f]{64}$/);
  expect(await readdir(directory)).toEqual([]);
});

test('explains how to install micromamba if the download fails', async () => {
  vi.stubGlobal('fetch', () => Promise.reject(new TypeError('fetch failed')));
  await expect(install()).rejects.toThrow(
    /is not on the PATH, and https.* \(fetch failed\)\. Install it: http/,
  );
});
