import { execFile } from 'node:child_process';
import { chmod, mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { pathWithout } from '../../support/machines/stub-host.js';
import type { CachedArtifact } from '../../../lab/artifact-cache.js';
import { digestDirectory } from '../../../adapters/hosts/artifact-digest.js';

let directory: string;
beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'rollgate-go-module-'));
  await chmod(directory, 0o755);
  await mkdir(join(directory, 'sources'));
  await writeFile(join(directory, 'sources', 'go.mod'), 'module rollgate/says\n\ngo 1.27\n');
  await writeMain('println("one")');
  // Cache the built artifacts in the temporary directory.
  vi.stubEnv('ROLLGATE_PROGRAMS', directory);
});
afterEach(async () => {
  vi.unstubAllEnvs();
  await rm(directory, { recursive: true, force: true });
});

const writeMain = (statement: string) =>
  writeFile(join(directory, 'sources', 'main.go'), `package main\n\nfunc main() { ${statement} }\n`);

/** Prepares the module as a new process would, with only the on-disk cache. */
async function prepare(said: string[] = []): Promise<CachedArtifact> {
  vi.resetModules();
  const { prepareGoModule } = await import('../../../lab/go-module.js');
  const sources = join(directory, 'sources');
  const module = { name: 'says', sources, programs: { says: '.' }, label: 'says', takes: 'some seconds' };
  return prepareGoModule(module, (line) => said.push(line));
}

async function kept(): Promise<string[]> {
  const [own] = (await readdir(directory)).filter((name) => name.startsWith('rollgate-dev-'));
  return own === undefined ? [] : readdir(join(directory, own));
}

const output = async ({ directory: artifact }: CachedArtifact) =>
  (await promisify(execFile)(join(artifact, 'says'))).stderr;

test('builds a module once, logs the build, and rebuilds when the sources change', async () => {
  const said: string[] = [];
  const first = await prepare(said);
  expect(said).toHaveLength(2);
  expect(said[0]).toMatch(/^Building says .*some seconds.*\/rollgate-dev-\d+$/);
  expect(said[1]).toMatch(/^Built says in \d+ s$/);
  expect(await digestDirectory(first.directory)).toBe(first.sha256);
  expect(await output(first)).toBe('one\n');

  const quiet: string[] = [];
  expect(await prepare(quiet)).toEqual(first);
  expect(quiet).toEqual([]);

  await writeMain('println("two")');
  const second = await prepare();
  expect(second.directory).not.toBe(first.directory);
  expect(await output(second)).toBe('two\n');
  expect(await output(first)).toBe('one\n');
});

test('concurrent builds produce one artifact, and a corrupt artifact is rebuilt', async () => {
  const [one, two] = await Promise.all([prepare(), prepare()]);
  expect(one).toEqual(two);
  expect(await kept()).toHaveLength(1);

  await writeFile(join(one.directory, 'says'), 'no program');
  expect(await prepare()).toEqual(one);
  expect(await output(one)).toBe('one\n');
  expect(await kept()).toHaveLength(1);
});

test('without Go on PATH, Go is installed from conda-forge', async () => {
  vi.stubEnv('PATH', pathWithout(['go'], join(directory, 'path')));
  vi.stubEnv('GOROOT', undefined);
  expect(await output(await prepare())).toBe('one\n');
  expect(await kept()).toContainEqual(/^go-1/);
});

test('a build error is reported with its reason', async () => {
  await writeMain('nothing()');
  await expect(prepare()).rejects.toThrow('undefined: nothing');
  expect(await kept()).toEqual([]);

  await writeMain('println("one")');
  expect(await output(await prepare())).toBe('one\n');
});
