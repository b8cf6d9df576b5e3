import { execFile } from 'node:child_process';
import { chmod, lstat, mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { preparePostgres, sampleVersions } from '../../../../lab/postgres/binaries.js';
import { digestDirectory } from '../../../../adapters/hosts/artifact-digest.js';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-binaries-'));
  await chmod(directory, 0o755);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(directory, { recursive: true, force: true });
});

test.each(sampleVersions)('prepares a working PostgreSQL %s with a matching digest', async (version) => {
  const { directory: artifact, sha256 } = await preparePostgres(version);
  expect(await digestDirectory(artifact)).toBe(sha256);
  const nobody = process.getuid?.() === 0 ? { uid: 65534, gid: 65534 } : {};
  const { stdout } = await promisify(execFile)(join(artifact, 'bin', 'postgres'), ['--version'], nobody);
  expect(stdout).toBe(`postgres (PostgreSQL) ${version}\n`);
});

test('concurrent calls produce one artifact, and a corrupt artifact is recreated', async () => {
  vi.stubEnv('ROLLGATE_PROGRAMS', directory);
  const fresh = async () => {
    vi.resetModules();
    return import('../../../../lab/postgres/binaries.js');
  };
  const [one, two] = await Promise.all([
    (await fresh()).preparePostgres('17.5'),
    (await fresh()).preparePostgres('17.5'),
  ]);
  expect(one).toEqual(two);
  expect(one.directory.startsWith(directory)).toBe(true);

  const damaged = join(one.directory, 'bin', 'initdb');
  await writeFile(damaged, 'no program');
  const again = await (await fresh()).preparePostgres('17.5');
  expect(again).toEqual(one);
  expect((await stat(damaged)).size).toBeGreaterThan(1000);
  expect((await lstat(damaged)).mode & 0o777).toBe(0o755);
});
