import { execFileSync } from 'node:child_process';
import {
  chmod,
  copyFile,
  mkdir,
  readdir,
  readlink,
  stat,
  symlink,
  writeFile,
  readFile,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { ClusterSpec } from '../../core/index.js';
import { digestDirectory } from '../../adapters/hosts/artifact-digest.js';
import { withCondaPackage } from '../conda-forge.js';
import { cacheArtifact, type CachedArtifact } from '../artifact-cache.js';
import { prepareDebianPackages } from '../debian.js';

export const sampleVersions = ['13.23', '14.23', '15.18', '16.14', '17.5', '17.10', '18.4'] as const;
/** The result of {@link debianVersion}. */
type DebianVersion = string & { readonly origin: 'debian' };
export type SampleVersion = (typeof sampleVersions)[number] | DebianVersion;

/** The suites that have newer releases than conda-forge. */
const debianSuites: Readonly<Record<number, string>> = { 17: 'trixie', 18: 'sid', 19: 'sid experimental' };

const debianRoot = (major: number): Promise<string> =>
  prepareDebianPackages(debianSuites[major] ?? 'sid', [
    `postgresql-${major}`,
    `postgresql-client-${major}`,
    ...(major < 19 ? [`postgresql-${major}-wal2json`, `postgresql-${major}-pgvector`] : []),
  ]);

/** Returns Debian's current release of a major version. Versions 17 and 18 include wal2json and pgvector. */
export async function debianVersion(major: 17 | 18 | 19): Promise<DebianVersion> {
  const binary = join(await debianRoot(major), `usr/lib/postgresql/${major}/bin/postgres`);
  return execFileSync(binary, ['--version'], { encoding: 'utf8' })
    .split(' ')[2]
    ?.replace(/rc\d$/, '.0') as DebianVersion;
}

/** The binaries find their support files relative to their real path, so Debian's layout is kept below `usr`. */
async function copyFromDebian(major: number, to: string): Promise<void> {
  await copyTree(await debianRoot(major), to, (path) => path.startsWith('usr'));
  for (const name of ['bin', 'lib']) await symlink(`usr/lib/postgresql/${major}/${name}`, join(to, name));
  await symlink(`usr/share/postgresql/${major}`, join(to, 'share'));
  // rollgate accepts only release numbers, so a release candidate is relabeled as the first release.
  for (const name of await readdir(join(to, 'bin'))) {
    const content = await readFile(join(to, 'bin', name), 'latin1');
    await writeFile(
      join(to, 'bin', name),
      content.replaceAll(/(?<=\d\d)rc\d(?= \(Debian)/g, '.0 '),
      'latin1',
    );
  }
}

export const majorOfSample = (version: SampleVersion): number => Number.parseInt(version, 10);

/**
 * Downloads PostgreSQL from conda-forge or Debian unless it is cached. Any user can execute the resulting binaries.
 * @param home the installation path, if the artifact is for another host. The binaries look for their support
 * files only under this path.
 */
export function preparePostgres(
  version: SampleVersion,
  home?: string,
  onProgress: (line: string) => void = (line) => console.error(line),
): Promise<CachedArtifact> {
  const name = `postgresql-${version}${home === undefined ? '' : home.replaceAll('/', '-')}`;
  return cacheArtifact(name, async (to, cached) => {
    if (!sampleVersions.some((known) => known === version) && majorOfSample(version) in debianSuites)
      return copyFromDebian(majorOfSample(version), to);
    const directory = join(dirname(to), 'package');
    await withCondaPackage(`postgresql=${version}`, { directory, home: home ?? cached }, onProgress, () =>
      copyTree(directory, to, isNeeded),
    );
  });
}

/** Returns PostgreSQL 17.10 with pgvector. Debian's version 17 can be too recent for `pg_upgrade` of its version 18. */
export const preparePostgresWithPgvector = (): Promise<CachedArtifact> =>
  cacheArtifact('postgresql-17.10-pgvector-0.8.0', (to, home) => {
    const directory = join(dirname(to), 'package');
    return withCondaPackage('postgresql=17.10 pgvector=0.8.0', { directory, home }, console.error, () =>
      copyTree(directory, to, isNeeded),
    );
  });

/** Selects PostgreSQL's binaries and runtime files, and excludes other binaries, manuals and headers. */
const isNeeded = (path: string): boolean =>
  /^(bin|lib|share)$/.test(path) ||
  /^bin\/(initdb|pg|postgres|psql|vacuumdb)/.test(path) ||
  /^lib\/[^/]+\.(so[.\d]*|dylib)$/.test(path) ||
  /^share\/(?!doc|gtk-doc|icu|info$|info\/|keyutils|licenses|locale|man|terminfo)/.test(path);

/** Copies the selected files, making them readable by all users and writable only by the owner. */
async function copyTree(
  from: string,
  to: string,
  isWanted: (path: string) => boolean,
  subdirectory = '',
): Promise<void> {
  await mkdir(join(to, subdirectory));
  await chmod(join(to, subdirectory), 0o755);
  for (const entry of await readdir(join(from, subdirectory), { withFileTypes: true })) {
    const path = join(subdirectory, entry.name);
    if (!isWanted(path)) continue;
    const [source, target] = [join(from, path), join(to, path)];
    if (entry.isDirectory()) {
      await copyTree(from, to, isWanted, path);
    } else if (entry.isSymbolicLink()) {
      await symlink(await readlink(source), target);
    } else {
      await copyFile(source, target);
      await chmod(target, ((await stat(source)).mode & 0o100) === 0 ? 0o644 : 0o755);
    }
  }
}

/** The start of a fake `postgres` that passes the preflight checks (`--version` and `-C`). */
const preflightStub = `#!/bin/sh
[ "$1" != --version ] || exec echo "postgres (PostgreSQL) 17.10"
case "$*" in *" -C "*) exit ;; esac
`;

/** Fake `postgres` binaries that pass the digest and preflight checks but fail to start. */
export const brokenBinaries = {
  /** Exits like a server that lacks a shared library. */
  dies: `${preflightStub}echo "postgres: error while loading shared libraries: libicuuc.so.60" >&2\nexit 127\n`,
  /** Keeps running but never accepts connections. */
  hangs: `${preflightStub}exec sleep 600\n`,
} as const;

/**
 * Returns the cluster spec with a broken 17.10 artifact. Its digest is valid, so it fails only at startup.
 */
export async function withBrokenTarget(
  cluster: ClusterSpec,
  directory: string,
  failure: keyof typeof brokenBinaries,
): Promise<ClusterSpec> {
  const path = join(directory, `broken-17.10-${failure}`);
  await mkdir(join(path, 'bin'), { recursive: true });
  const binary = join(path, 'bin', 'postgres');
  await writeFile(binary, brokenBinaries[failure]);
  await chmod(binary, 0o755);
  const artifact = { path, sha256: await digestDirectory(path) };
  return { ...cluster, artifacts: { ...cluster.artifacts, '17.10': artifact } };
}

/** Returns the path of `pg_dump`, which can also dump the schema of earlier versions. */
export async function samplePgDump(version: SampleVersion = '18.4'): Promise<string> {
  return join((await preparePostgres(version)).directory, 'bin', 'pg_dump');
}
