import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cp, mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { digestDirectory } from '../adapters/hosts/artifact-digest.js';
import { withCondaPackage } from './conda-forge.js';
import { cacheArtifact, type CachedArtifact } from './artifact-cache.js';

/** A Go module whose dependencies are all pinned by its go.mod and go.sum. */
export interface GoModule {
  /** The name of the cache entry, to which a hash is appended. */
  readonly name: string;
  /** The module's directory. */
  readonly sources: string;
  /** Maps each binary name to its Go package, such as `.` for the module root. */
  readonly programs: Readonly<Record<string, string>>;
  /** Build tags, which select a release if one source tree provides several. */
  readonly tags?: string;
  /** The name in progress messages, such as `etcd 3.6.16`. */
  readonly label: string;
  /** The expected build time, as text for progress messages. */
  readonly takes: string;
}

/** These flags keep local paths and Git metadata out of the binaries and leave go.mod unchanged. */
const flagsOf = ({ tags }: GoModule): string[] => [
  '-trimpath',
  '-buildvcs=false',
  '-mod=readonly',
  '-ldflags=-s -w',
  ...(tags === undefined ? [] : ['-tags', tags]),
];
const environment = { CGO_ENABLED: '0', GOWORK: 'off' };

/**
 * Builds a module's binaries into the root of an artifact, which is cached until any file of the module
 * changes.
 * @throws Error if the build fails
 */
export async function prepareGoModule(
  module: GoModule,
  onProgress: (line: string) => void = () => undefined,
): Promise<CachedArtifact> {
  const hash = createHash('sha256').update(await digestDirectory(module.sources));
  hash.update(
    JSON.stringify([module.programs, flagsOf(module), environment, process.platform, process.arch]),
  );
  const name = `${module.name}-${hash.digest('hex').slice(0, 12)}`;
  return cacheArtifact(name, (to) => build(module, to, onProgress));
}

async function build(module: GoModule, to: string, onProgress: (line: string) => void): Promise<void> {
  const { label, takes, programs, sources } = module;
  const binary = await findGo(onProgress);
  const started = performance.now();
  const seconds = () => Math.round((performance.now() - started) / 1000);
  onProgress(
    `Building ${label} with Go, which takes ${takes}. The result is cached in ${dirname(dirname(to))}`,
  );
  const timer = setInterval(() => onProgress(`Still building ${label} (${seconds()} s elapsed)`), 15_000);
  try {
    await mkdir(to, { mode: 0o755 });
    for (const [program, path] of Object.entries(programs)) {
      await go(binary, label, ['build', ...flagsOf(module), '-o', join(to, program), path], sources);
    }
    onProgress(`Built ${label} in ${seconds()} s`);
  } finally {
    clearInterval(timer);
  }
}

/** Builds binaries of a published module, such as `example.org/tool/cmd/tool`, with the dependencies that it pins. */
export const installGoPackages = (name: string, version: string, ...packages: string[]) =>
  cacheArtifact(`${name}-${version}`, async (to) => {
    await mkdir(to, { mode: 0o755 });
    const args = ['install', '-trimpath', '-ldflags=-s -w', ...packages.map((path) => `${path}@${version}`)];
    await go(await findGo(console.error), name, args, to, { GOBIN: to });
  });

function go(binary: string, label: string, args: readonly string[], cwd: string, env = {}): Promise<void> {
  return new Promise((resolve, reject) => {
    const child = spawn(binary, args, {
      cwd,
      // By default, the Go of conda-forge does not download the newer toolchain that a module requires.
      env: { GOTOOLCHAIN: 'auto', ...process.env, ...environment, ...env },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    let stderr = '';
    child.stderr.on('data', (chunk: Buffer) => (stderr = (stderr + chunk.toString()).slice(-2000)));
    child.once('error', reject);
    child.once('close', (code) => {
      if (code === 0) resolve();
      else
        reject(new Error(`${label} could not be built: "go ${args.join(' ')}" in ${cwd} failed:\n${stderr}`));
    });
  });
}

const goVersion = '1.26.3';

/** Prefers the `go` on PATH. From 1.21 on, it downloads a newer toolchain if a module needs one. */
async function findGo(onProgress: (line: string) => void): Promise<string> {
  const { status, stdout } = spawnSync('go', ['version'], { encoding: 'utf8' });
  if (status === 0 && Number(/go1\.(\d+)/.exec(stdout)?.[1]) >= 21) return 'go';
  const cached = await cacheArtifact(`go-${goVersion}`, (to, home) => {
    const directory = join(dirname(to), 'package');
    return withCondaPackage(`go-nocgo=${goVersion}`, { directory, home }, onProgress, async () => {
      await cp(join(directory, 'go'), join(to, 'go'), { recursive: true, dereference: true });
      await cp(join(directory, 'bin/go'), join(to, 'go/bin/go'), { dereference: true });
    });
  });
  return join(cached.directory, 'go/bin/go');
}
