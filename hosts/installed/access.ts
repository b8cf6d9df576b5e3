import type { ArtifactSpec, PackageArtifact } from '../../core/index.js';
import {
  fetchRpms,
  installRemaker,
  keepRpms,
  lockCommands,
  remakeRpms,
  restoreRpms,
  tryRpms,
} from './package/dnf-commands.js';
import { getRelease, keepPrograms, putPrograms } from './package/file-commands.js';
import type { RootCommand } from './root-command.js';
import type { InstalledHostSettings, PackageSettings } from './settings.js';

/*
 * What a run does on a machine as root. Loads no implementation, so that the file for sudo can be printed anywhere.
 */

/**
 * What runs unattended upgrades: it is stopped for the time of a run, https://manpages.debian.org/bookworm/unattended-upgrades/ and
 * https://dnf.readthedocs.io/en/latest/automatic.html.
 */
export const timersOf = ({ kind }: PackageSettings): readonly string[] => {
  if (kind === 'apt') return ['apt-daily.timer', 'apt-daily-upgrade.timer'];
  return kind === 'dnf' ? ['dnf-automatic.timer', 'dnf-automatic-install.timer'] : [];
};

export const exactPackages = ({ packages }: PackageArtifact): string[] =>
  Object.entries(packages)
    .map(([name, version]) => `${name}=${version}`)
    .sort();

const noninteractive = ['env', 'DEBIAN_FRONTEND=noninteractive'];
/** Without `NEEDRESTART_SUSPEND`, Ubuntu's needrestart restarts services after any installation, the database included. */
const aptInstall = [...noninteractive, 'NEEDRESTART_SUSPEND=1', 'apt-get', 'install', '-y', '--no-remove'];
const exactVersionsOnly = ['--allow-downgrades', '--allow-change-held-packages', '--no-install-recommends'];
const waitForLock = ['-o', 'DPkg::Lock::Timeout=300'];

/** Nothing is removed, configuration files stay as they are, and no other service is restarted for it. */
export const installCommand = (artifact: PackageArtifact): readonly string[] => [
  ...aptInstall,
  ...exactVersionsOnly,
  '-o',
  'Dpkg::Options::=--force-confold',
  ...waitForLock,
  ...exactPackages(artifact),
];

/** What gets packages there without installing them. */
export const fetchCommand = (artifact: PackageArtifact): readonly string[] => [
  ...noninteractive,
  'apt-get',
  'install',
  '-y',
  '--download-only',
  '--no-remove',
  '--reinstall',
  ...exactVersionsOnly,
  ...waitForLock,
  ...exactPackages(artifact),
];

/** What a run needs beside {@link rootCommands} where the packages of the target do not lie there yet. */
export const fetchCommands = (artifact: PackageArtifact): readonly RootCommand[] => [
  fetchCommand(artifact),
  ['apt-get', 'update'],
];

/** What goes on with an installation that was cut off. */
export const repairCommand = ['dpkg', '--configure', '-a', '--force-confold'] as const;

/** Where packages are kept that no repository has any more; `keep.sh` has it, too. */
const keptAt = (one: string): string => `/var/cache/rollgate/${one}`;

/** What installs packages that were kept, in whichever order they need. */
export const restoreCommand = (artifact: PackageArtifact): readonly string[] => [
  'dpkg',
  '--force-confold',
  '-i',
  '-R',
  ...exactPackages(artifact).map(keptAt),
];

/** What a run needs beside {@link rootCommands} to keep these packages as a repository has them. */
export const keepCommands = (artifact: PackageArtifact): readonly RootCommand[] => [
  ...exactPackages(artifact).flatMap((one) => [
    ['mkdir', '-p', keptAt(one)],
    ['env', '-C', keptAt(one), 'apt-get', 'download', one],
  ]),
  ['apt-get', 'update'],
  restoreCommand(artifact),
];

/** The same where no repository has them any more. */
export const repackCommands = (artifact: PackageArtifact): readonly RootCommand[] => [
  ...exactPackages(artifact).flatMap((one) => [
    ['mkdir', '-p', keptAt(one)],
    // A node may be down while it waits for this.
    ['env', '-C', keptAt(one), 'DPKG_DEB_COMPRESSOR_TYPE=none', 'dpkg-repack', one.replace(/=.*/, '')],
  ]),
  restoreCommand(artifact),
];

export const installRepack = [
  ...aptInstall,
  '--no-install-recommends',
  ...waitForLock,
  'dpkg-repack',
] as const;

export const packageNames = (artifacts: Readonly<Record<string, ArtifactSpec>>): string[] => [
  ...new Set(Object.values(artifacts).flatMap(({ packages }) => Object.keys(packages ?? {}))),
];

/** What a run needs beside {@link rootCommands} where these packages are held. */
export const holdCommands = ({ kind }: PackageSettings, names: readonly string[]): readonly RootCommand[] =>
  kind === 'dnf' ? lockCommands(names) : names.map((name) => ['apt-mark', 'hold', name]);

/** What a link is made as, before it takes the place of the former one. */
export const newLink = (link: string): string => `${link}.rollgate-new`;

/** Exactly these, for the versions that the cluster file declares. */
export function rootCommands(
  { service, package: installer }: Pick<InstalledHostSettings, 'service' | 'package'>,
  artifacts: Readonly<Record<string, ArtifactSpec>>,
): readonly RootCommand[] {
  const commands: (readonly string[])[] = [];
  if (service.kind === 'systemd') {
    const { unit } = service;
    commands.push(['systemctl', 'start', '--no-block', unit]);
    commands.push(['systemctl', 'stop', '--no-block', unit], ['systemctl', 'reset-failed', unit]);
  }
  for (const timer of timersOf(installer))
    commands.push(['systemctl', 'stop', timer], ['systemctl', 'start', timer]);
  if (installer.kind === 'dnf') {
    for (const { packages } of Object.values(artifacts)) {
      if (packages)
        commands.push(restoreRpms({ packages }), restoreRpms({ packages }, '--test'), tryRpms({ packages }));
    }
  }
  if (installer.kind === 'apt') {
    commands.push(repairCommand);
    for (const { packages } of Object.values(artifacts)) {
      if (packages) commands.push(installCommand({ packages }));
    }
  }
  if (installer.kind === 'directory') {
    const { link } = installer;
    for (const { path } of Object.values(artifacts)) {
      if (path !== undefined) commands.push(['ln', '-sfn', path, newLink(link)]);
    }
    commands.push(['mv', '-fT', newLink(link), link]);
  }
  if (installer.kind === 'file') {
    for (const { path } of Object.values(artifacts)) {
      if (path !== undefined)
        commands.push(putPrograms(installer.path, path), ...keepPrograms(installer.path, path));
    }
  }
  return commands;
}

/** Of a user who is not root, as `visudo` checks it: https://www.sudo.ws/docs/man/sudoers.man/ */
export function sudoers(
  login: string,
  settings: Pick<InstalledHostSettings, 'service' | 'package' | 'user'>,
  artifacts: Readonly<Record<string, ArtifactSpec>>,
): string {
  // Arguments are patterns for sudo, and what is special in its file is escaped once more.
  const escaped = (word: string): string => word.replace(/[\\*?[\]]/g, '\\$&').replace(/[\\,:=# ]/g, '\\$&');
  const { package: installer } = settings;
  const ofEach = Object.entries(artifacts).flatMap(([version, { path, packages }]) => {
    if (installer.kind === 'file' && installer.from !== undefined && path !== undefined)
      return getRelease(installer.from, version, path);
    if (!packages) return [];
    const artifact = { packages };
    if (installer.kind === 'dnf')
      return [
        fetchRpms('install', artifact),
        fetchRpms('reinstall', artifact),
        ...keepRpms(artifact),
        installRemaker,
        ...remakeRpms(artifact),
      ];
    return [...fetchCommands(artifact), ...keepCommands(artifact), ...repackCommands(artifact)];
  });
  const besides = [...ofEach, ...(installer.kind === 'apt' ? [installRepack] : [])];
  const held = holdCommands(installer, packageNames(artifacts));
  const commands = [
    ...rootCommands(settings, artifacts),
    ...('name' in installer ? [...besides, ...held] : ofEach),
  ];
  const root = [...new Map(commands.map((command) => [command.join(' '), command])).values()].map(
    ([program = '', ...args]) =>
      `${login} ALL=(root) NOPASSWD: /usr/bin/${[program, ...args.map(escaped)].join(' ')}`,
  );
  const warning = `# These rules can be equivalent to root access: package scripts run as root and may write to files that ${settings.user} controls.`;
  const asOwner = `${login} ALL=(${settings.user}) NOPASSWD: ALL`;
  const unportable = new Set(commands.flat().filter((word) => /[\\*?[\]\s]/.test(word)));
  const notes = [...unportable].map(
    (word) =>
      `# sudo-rs cannot match ${JSON.stringify(word)}. On hosts with sudo-rs, use a path or URL without spaces or wildcards.`,
  );
  return [...('name' in installer ? [warning] : []), ...notes, asOwner, ...root, ''].join('\n');
}

/** What `routes.ts` needs. A run also works without it. sudo-rs permits a wildcard only as the last argument. */
export const routeRule = (login: string): string =>
  `# The next rule is equivalent to root access: it permits changing any route and attaching BPF programs.\n${login} ALL=(root) NOPASSWD: /usr/sbin/ip route change *\n`;
