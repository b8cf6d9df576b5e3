import type { ArtifactSpec } from '../../../core/index.js';
import { packageNames, sudoers } from './access.js';
import { defaultReleaseDir } from './package/file-commands.js';
import type { InstalledHostSettings } from './settings.js';

const placeholder = 'ANYVERSION';

/**
 * Returns sudoers rules that permit the commands of `sudoers` for releases that are not published yet. They are
 * regular expressions, which require sudo 1.9.10; a wildcard would also match additional arguments. Only apt and
 * standalone binaries have commands that follow from the version alone.
 */
export function anyReleaseRules(
  login: string,
  host: Pick<InstalledHostSettings, 'service' | 'package' | 'user'>,
  artifacts: Readonly<Record<string, ArtifactSpec>>,
): string[] {
  const { package: installer } = host;
  if (installer.kind !== 'apt' && installer.kind !== 'file') return [];
  const [artifact, versionPattern] =
    installer.kind === 'apt'
      ? [
          { packages: Object.fromEntries(packageNames(artifacts).map((name) => [name, placeholder])) },
          '[0-9][0-9A-Za-z.+~:-]*',
        ]
      : [{ path: defaultReleaseDir(installer.path, placeholder) }, '[0-9][0-9.]*'];
  return sudoers(login, host, { [placeholder]: artifact })
    .split('\n')
    .flatMap((rule) => {
      const [, prefix = '', args = ''] = /^(\S+ \S+ NOPASSWD: \S+) (.*)$/.exec(rule) ?? [];
      if (!args.includes(placeholder)) return [];
      // A regular expression needs no sudoers escapes, except for `#`.
      const literal = args.replace(/\\+([^#])/g, '$1').replace(/[.*+?(){}|[\]^$]/g, '\\$&');
      return [`${prefix} ^${literal.replaceAll(placeholder, versionPattern)}$`];
    });
}

/** Checks the output of `sudo -V`. sudo-rs has no regular expressions. */
export function supportsRegExpRules(sudoVersion: string): boolean {
  const version = /^Sudo version ([\d.]+)/.exec(sudoVersion)?.[1];
  return version !== undefined && version.localeCompare('1.9.10', 'en', { numeric: true }) >= 0;
}
