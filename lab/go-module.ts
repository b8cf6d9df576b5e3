import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cp, mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { digestDirectory } from '../hosts/artifact-digest.js';
import { withCondaPackage } from './conda-forge.js';
import { keepArtifact, type KeptArtifact } from './kept-artifact.js';

/** A Go module whose dependencies are all pinned by its go.mod and go.sum. */
export interface GoModule {
  /** What the kept artifact is called; a hash is added. */
  readonly name: string;
  /** The folder of the module. */
  readonly sources: string;
  /** Name of a program → its package, e.g. `.` for the module itself. */
  readonly programs: Readonly<Record<string, string>>;
  /** Build tags, where one source has several releases. */
  readonly tags?: string;
  /** What it is called on screen, e.g. `etcd 3.6.16`. */
  readonly label: string;
  /** How long the build takes, in words. */
  readonly takes: string;
}

/** Nothing of the machine or the checkout gets into the programs, and go.mod stays as it is. */
const flagsOf = ({ tags }: GoModule): string[] => [
  '-trimpath',
  '-buildvcs=false',
  '-mod=readonly',
  '-ldflags=-s -w',
  ...(tags === undefined ? [] : ['-tags', tags]),
];
const environment = { CGO_ENABLED: '0', GOWORK: 'off' };

/**
 * The programs of a module as an artifact with each of them at its root: built once with Go and kept until a file
 * of the module changes, digested again by every process that uses them.
 *
 * @param say is reported what happens when it takes long
 * @throws Error when the build fails
 */
export async function prepareGoModule(
  module: GoModule,
  say: (line: string) => void = () => undefined,
): Promise<KeptArtifact> {
  const hash = createHash('sha256').update(await digestDirectory(module.sources));
  hash.update(
    JSON.stringify([module.programs, flagsOf(module), environment, process.platform, process.arch]),
  );
  const name = `${module.name}-${hash.digest('hex').slice(0, 12)}`;
  return keepArtifact(name, (to) => build(module, to, say));
}

async function build(module: GoModule, to: string, say: (line: string) => void): Promise<void> {
  const { label, takes, programs, sources } = module;
  const binary = await findGo(say);
  const started = performance.now();
  const seconds = () => Math.round((performance.now() - started) / 1000);
  say(`Building ${label} with Go, which takes ${takes}. The result is cached in ${dirname(dirname(to))}`);
  const timer = setInterval(() => say(`Still building ${label} (${seconds()} s elapsed)`), 15_000);
  try {
    await mkdir(to, { mode: 0o755 });
    for (const [program, path] of Object.entries(programs)) {
      await go(binary, label, ['build', ...flagsOf(module), '-o', join(to, program), path], sources);
    }
    say(`Built ${label} in ${seconds()} s`);
  } finally {
    clearInterval(timer);
  }
}

function go(binary: string, label: string, args: readonly string[], cwd: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const child = spawn(binary, args, {
      cwd,
      env: { ...process.env, ...environment },
      stdio: ['ignore', 'ignore', 'pipe'],
    });
    let said = '';
    child.stderr.on('data', (chunk: Buffer) => (said = (said + chunk.toString()).slice(-2000)));
    child.once('error', reject);
    child.once('close', (code) => {
      if (code === 0) resolve();
      else reject(new Error(`${label} could not be built: "go ${args.join(' ')}" in ${cwd} says\n${said}`));
    });
  });
}

const goVersion = '1.26.3';

/** Prefers the `go` on PATH. From 1.21 on, it downloads a newer toolchain if a module needs one. */
async function findGo(say: (line: string) => void): Promise<string> {
  const { status, stdout } = spawnSync('go', ['version'], { encoding: 'utf8' });
  if (status === 0 && Number(/go1\.(\d+)/.exec(stdout)?.[1]) >= 21) return 'go';
  const kept = await keepArtifact(`go-${goVersion}`, (to, home) => {
    const directory = join(dirname(to), 'package');
    return withCondaPackage(`go-nocgo=${goVersion}`, { directory, home }, say, async () => {
      await cp(join(directory, 'go'), join(to, 'go'), { recursive: true, dereference: true });
      await cp(join(directory, 'bin/go'), join(to, 'go/bin/go'), { dereference: true });
    });
  });
  return join(kept.directory, 'go/bin/go');
}
