import { chmod, copyFile, mkdir, readdir, readlink, stat, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { ClusterSpec } from '../../core/index.js';
import { digestDirectory } from '../../hosts/artifact-digest.js';
import { withCondaPackage } from '../conda-forge.js';
import { keepArtifact, type KeptArtifact } from '../kept-artifact.js';

export const sampleVersions = ['13.23', '14.23', '15.18', '16.14', '17.5', '17.10', '18.4'] as const;
export type SampleVersion = (typeof sampleVersions)[number];

export const majorOfSample = (version: SampleVersion): number => Number.parseInt(version, 10);

/**
 * PostgreSQL of a version as an artifact that any user can execute: taken once from conda-forge and kept in this user's
 * directory below the temporary one, digested again whenever it is used.
 *
 * @param home where its programs will be, for an artifact that is made for another machine: they look for their other
 * files there alone, wherever they have been copied to
 */
export function preparePostgres(
  version: SampleVersion,
  home?: string,
  say: (line: string) => void = (line) => console.error(line),
): Promise<KeptArtifact> {
  const name = `postgresql-${version}${home === undefined ? '' : home.replaceAll('/', '-')}`;
  return keepArtifact(name, async (to, kept) => {
    const directory = join(dirname(to), 'package');
    await withCondaPackage(`postgresql=${version}`, { directory, home: home ?? kept }, say, () =>
      copyTree(directory, to, isNeeded),
    );
  });
}

/** Its programs, and what these load and read: not those of other packages, manuals, or what one compiles with. */
const isNeeded = (path: string): boolean =>
  /^(bin|lib|share)$/.test(path) ||
  /^bin\/(initdb|pg|postgres|psql|vacuumdb)/.test(path) ||
  /^lib\/[^/]+\.(so[.\d]*|dylib)$/.test(path) ||
  /^share\/(?!doc|gtk-doc|icu|info$|info\/|keyutils|licenses|locale|man|terminfo)/.test(path);

/** Everybody may read and enter, only the owner may write. */
async function copyTree(
  from: string,
  to: string,
  isWanted: (path: string) => boolean,
  inside = '',
): Promise<void> {
  await mkdir(join(to, inside));
  await chmod(join(to, inside), 0o755);
  for (const entry of await readdir(join(from, inside), { withFileTypes: true })) {
    const path = join(inside, entry.name);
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

/** It says its version, and what settings it reads. */
const speaks = `#!/bin/sh
[ "$1" != --version ] || exec echo "postgres (PostgreSQL) 17.10"
case "$*" in *" -C "*) exit ;; esac
`;

/** Ways in which a release can be bad although its digest is right, and every rehearsal goes well. */
export const brokenPrograms = {
  /** As a server that loads a library, once it serves, which the host does not have. */
  dies: `${speaks}echo "postgres: error while loading shared libraries: libicuuc.so.60" >&2\nexit 127\n`,
  /** It lives and never answers. */
  hangs: `${speaks}exec sleep 600\n`,
} as const;

/** The same cluster with a 17.10 that is broken: declared with its true digest, so that only running it tells. */
export async function withBrokenTarget(
  cluster: ClusterSpec,
  directory: string,
  how: keyof typeof brokenPrograms,
): Promise<ClusterSpec> {
  const path = join(directory, `broken-17.10-${how}`);
  await mkdir(join(path, 'bin'), { recursive: true });
  const program = join(path, 'bin', 'postgres');
  await writeFile(program, brokenPrograms[how]);
  await chmod(program, 0o755);
  const artifact = { path, sha256: await digestDirectory(path) };
  return { ...cluster, artifacts: { ...cluster.artifacts, '17.10': artifact } };
}

/** @returns the path of `pg_dump` of 18, which reads the definitions of all versions here */
export async function samplePgDump(): Promise<string> {
  return join((await preparePostgres('18.4')).directory, 'bin', 'pg_dump');
}
