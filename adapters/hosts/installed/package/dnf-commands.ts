import type { PackageArtifact } from '../../../../core/index.js';
import { asPattern, nameMatches, type RootCommand, withLegacy } from '../root-command.js';

/*
 * These commands also appear in the sudoers rules, so like `access.ts`, this module must not load the host
 * implementation. See https://dnf.readthedocs.io/en/latest/command_ref.html.
 */

export const exactRpms = ({ packages }: PackageArtifact): string[] =>
  Object.entries(packages)
    .map(([name, version]) => `${name}-${version}`)
    .sort();

/** Builds a dnf command that ignores version locks and excludes, and preserves dnf's existing cache. */
const dnf = (command: string, ...args: readonly string[]): readonly string[] => [
  'dnf',
  command,
  '-y',
  '--disableplugin=versionlock',
  '--disableexcludes=main',
  '--setopt=install_weak_deps=False',
  '--setopt=keepcache=True',
  ...args,
];

/** Tests an installation without changing or downloading anything. */
export const tryRpms = (artifact: PackageArtifact): readonly string[] =>
  dnf('install', '--cacheonly', '--setopt=tsflags=test', ...exactRpms(artifact));

/** Packages and their dependencies stay in this directory until dnf has verified their signatures. */
const downloadDir = '/var/cache/rollgate/fetched';

/** Without `--downloaddir`, dnf would skip `file://` repositories. */
export const fetchRpms = (command: 'install' | 'reinstall', artifact: PackageArtifact): readonly string[] =>
  dnf(command, '--refresh', '--downloadonly', `--downloaddir=${downloadDir}`, ...exactRpms(artifact));

/** rollgate has its own cache, because dnf ignores a download once no repository provides the package. */
export const rpmCacheDir = (artifact: PackageArtifact): string =>
  `/var/cache/rollgate/${exactRpms(artifact)[0] ?? ''}`;

export const architectures = '(noarch|x86_64|x86_64_v2|i686|aarch64|ppc64le|s390x|riscv64)';

/** Moves the packages that {@link fetchRpms} downloaded into rollgate's cache. */
export function cacheRpms(artifact: PackageArtifact): readonly RootCommand[] {
  // File names do not include the epoch.
  const names = exactRpms(artifact).map((rpm) => rpm.replace(/-\d+:/, '-'));
  const move = ['-exec', 'mv', '-t', rpmCacheDir(artifact), '{}', '+'];
  const byName = nameMatches(`(${names.map(asPattern).join('|')}).${architectures}.rpm`);
  const globs = names.flatMap((name) => ['-o', '-name', `${name}.*.rpm`]).slice(1);
  return [
    ['mkdir', '-p', rpmCacheDir(artifact)],
    withLegacy(['find', downloadDir, ...byName, ...move], ['find', downloadDir, '(', ...globs, ')', ...move]),
  ];
}

/**
 * Rebuilds packages that no repository provides from their installed files. Missing files, such as manual
 * pages, are skipped. See https://rpmrebuild.sourceforge.net.
 */
export const rebuildRpms = (artifact: PackageArtifact): readonly RootCommand[] =>
  Object.keys(artifact.packages)
    .sort()
    .map((name) => [
      // With `env`, the sudo permission can be checked before rpmrebuild is installed.
      'env',
      'rpmrebuild',
      '--batch',
      '--notest-install',
      '--comment-missing=yes',
      `--directory=${rpmCacheDir(artifact)}`,
      name,
    ]);

export const installRpmrebuild = dnf('install', 'rpmrebuild');

/**
 * Installs the cached packages over any version, including the duplicates from an interrupted installation.
 */
export function installCachedRpms(artifact: PackageArtifact, ...test: readonly '--test'[]): RootCommand {
  const rpm = ['rpm', '-U', ...test, '--oldpackage', '--replacepkgs', '--replacefiles'];
  const install = ['-exec', ...rpm, '{}', '+'];
  return withLegacy(
    ['find', rpmCacheDir(artifact), ...nameMatches('.+rpm'), ...install],
    ['find', rpmCacheDir(artifact), '-name', '*.rpm', ...install],
  );
}

/** A lock names a version, so it must be recreated after an installation. That must work without repositories. */
export const lockCommands = (names: readonly string[]): readonly RootCommand[] =>
  names.flatMap((name) =>
    ['delete', 'add'].map((change) =>
      withLegacy(
        ['dnf', 'versionlock', '--setopt=reposdir=/dev/null', change, name],
        ['dnf', 'versionlock', '--disablerepo=*', change, name],
      ),
    ),
  );
