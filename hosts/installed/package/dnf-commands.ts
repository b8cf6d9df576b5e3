import type { PackageArtifact } from '../../../core/index.js';
import { asPattern, nameMatches, type RootCommand, withLegacy } from '../root-command.js';

/*
 * What a run does as root where dnf installs packages, https://dnf.readthedocs.io/en/latest/command_ref.html. Loads no
 * implementation, like `access.ts`.
 */

/** `postgresql17-server-17.10-1PGDG.rhel9` */
export const exactRpms = ({ packages }: PackageArtifact): string[] =>
  Object.entries(packages)
    .map(([name, version]) => `${name}-${version}`)
    .sort();

/** What is locked or kept out of updates is changed all the same, and what dnf has fetched for others stays in its cache. */
const dnf = (command: string, ...words: readonly string[]): readonly string[] => [
  'dnf',
  command,
  '-y',
  '--disableplugin=versionlock',
  '--disableexcludes=main',
  '--setopt=install_weak_deps=False',
  '--setopt=keepcache=True',
  ...words,
];

/** Changes nothing, and downloads nothing. */
export const tryRpms = (artifact: PackageArtifact): readonly string[] =>
  dnf('install', '--cacheonly', '--setopt=tsflags=test', ...exactRpms(artifact));

/** Where packages lie until dnf has looked at their signatures, beside others that they need. */
const fetched = '/var/cache/rollgate/fetched';

/** Of repositories as they are now. Without a directory dnf leaves those of `file://` where they are. */
export const fetchRpms = (command: 'install' | 'reinstall', artifact: PackageArtifact): readonly string[] =>
  dnf(command, '--refresh', '--downloadonly', `--downloaddir=${fetched}`, ...exactRpms(artifact));

/** Where they are kept: dnf forgets what it has fetched as soon as no repository offers it. */
export const keptRpms = (artifact: PackageArtifact): string =>
  `/var/cache/rollgate/${exactRpms(artifact)[0] ?? ''}`;

export const architectures = '(noarch|x86_64|x86_64_v2|i686|aarch64|ppc64le|s390x|riscv64)';

/** After {@link fetchRpms}. */
export function keepRpms(artifact: PackageArtifact): readonly RootCommand[] {
  // The epoch is not in the name of a file.
  const names = exactRpms(artifact).map((one) => one.replace(/-\d+:/, '-'));
  const move = ['-exec', 'mv', '-t', keptRpms(artifact), '{}', '+'];
  const globs = names.flatMap((name) => ['-o', '-name', `${name}.*.rpm`]).slice(1);
  return [
    ['mkdir', '-p', keptRpms(artifact)],
    withLegacy(
      ['find', fetched, ...nameMatches(`(${names.map(asPattern).join('|')}).${architectures}.rpm`), ...move],
      ['find', fetched, '(', ...globs, ')', ...move],
    ),
  ];
}

/**
 * Makes them anew of their installed files where no repository has them any more, without those that are missing, such as manuals:
 * https://rpmrebuild.sourceforge.net
 */
export const remakeRpms = (artifact: PackageArtifact): readonly RootCommand[] =>
  Object.keys(artifact.packages)
    .sort()
    .map((name) => [
      // By `env` the right to it can be tried where it is not installed yet.
      'env',
      'rpmrebuild',
      '--batch',
      '--notest-install',
      '--comment-missing=yes',
      `--directory=${keptRpms(artifact)}`,
      name,
    ]);

export const installRemaker = dnf('install', 'rpmrebuild');

/** Installs those that were kept, whichever version is there, or both where an installation was cut off. */
export function restoreRpms(artifact: PackageArtifact, ...test: readonly '--test'[]): RootCommand {
  const install = [
    '-exec',
    'rpm',
    '-U',
    ...test,
    '--oldpackage',
    '--replacepkgs',
    '--replacefiles',
    '{}',
    '+',
  ];
  return withLegacy(
    ['find', keptRpms(artifact), ...nameMatches('.+rpm'), ...install],
    ['find', keptRpms(artifact), '-name', '*.rpm', ...install],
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
