import type { ArtifactSpec, Obstacle } from '../../../../core/index.js';
import { outputLines } from '../../../shell/output.js';
import { holdCommands, packageNames } from '../access.js';
import { loadScript } from '../../../shell/load-script.js';
import type { InstalledNode } from '../node.js';
import { checkPermissions } from '../permissions.js';

const versionLockScript = loadScript(import.meta.url, './locked.sh');

export async function findPinned(host: InstalledNode, names: readonly string[]): Promise<string[]> {
  const script =
    host.package.kind === 'dnf' ? `${versionLockScript}\nversion_locked_rpms "$@"` : 'apt-mark showhold';
  const pinned = outputLines(await host.query('list the held packages', script, names));
  return names.filter((name) => pinned.includes(name));
}

/**
 * Checks that the SSH user can pin packages again after an upgrade. apt releases the hold on a package that
 * it installs, and a dnf lock names the old version. Without a new pin, the next system upgrade could change
 * the server.
 */
export async function packagePinObstacles(
  host: InstalledNode,
  artifacts: Readonly<Record<string, ArtifactSpec>>,
): Promise<Obstacle[]> {
  const { package: installer } = host;
  // Only the apt and dnf installers have a package `name`.
  const names = 'name' in installer ? packageNames(artifacts) : [];
  if (names.length === 0) return [];
  const listCommand = installer.kind === 'dnf' ? 'dnf versionlock list' : 'apt-mark showhold';
  const held = await findPinned(host, names);
  const missing = held.length === 0 ? [] : await checkPermissions(host, holdCommands(installer, held));
  return missing.map((o) => ({
    ...o,
    message: `the package hold on ${held.join(', ')} (see "${listCommand}") would be lost in the upgrade, because ${o.message}`,
    acceptAs: 'hold-lost',
  }));
}
