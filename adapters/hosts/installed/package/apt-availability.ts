import type { PackageArtifact } from '../../../../core/index.js';
import { outputLines } from '../../../shell/output.js';
import { type ArtifactState, unavailable } from '../../verify-artifact.js';
import { exactPackages, fetchCommands, installRepack, cacheCommands, repackCommands } from '../access.js';
import type { InstalledNode } from '../node.js';
import { loadScript } from '../../../shell/load-script.js';
import { choosePermitted, checkPermissions } from '../permissions.js';
import { withLegacy } from '../root-command.js';
import { requireSuccess } from '../errors.js';

const listWithdrawn = loadScript(import.meta.url, './apt-withdrawn.sh');
const canRepack = loadScript(import.meta.url, './can-repack.sh');

export interface PackageSources {
  readonly installed: boolean;
  /** True if all packages are in rollgate's rollback cache. */
  readonly cached: boolean;
  /** True if the packages would have to be downloaded. */
  readonly remote: boolean;
  /** The installed packages that no repository provides anymore. */
  readonly withdrawn: readonly string[];
}

/** An `ArtifactState` explains why the packages are unavailable. */
type Availability = { kind: 'on-host' } | { kind: 'needs-staging' } | ArtifactState;

/**
 * Determines whether packages are on the host, or can be staged there before a node is changed. A run needs
 * the target packages for the upgrade, and the installed packages for a rollback, even if their repository
 * drops them.
 */
export async function checkAvailability(
  host: InstalledNode,
  artifact: PackageArtifact,
  { installed, cached, remote, withdrawn }: PackageSources,
): Promise<Availability> {
  if (installed ? cached : !remote) return { kind: 'on-host' };
  const missing = installed ? await confirmWithdrawn(host, artifact, withdrawn) : withdrawn;
  if (missing.length > 0) return checkRepack(host, artifact, missing);
  const commands = installed ? cacheCommands(artifact) : fetchCommands(artifact);
  const [denied] = await checkPermissions(host, commands);
  if (!denied) return { kind: 'needs-staging' };
  // The packages cannot be cached, but their local source is sufficient for this run.
  if (!remote && withdrawn.length === 0) return { kind: 'on-host' };
  const wanted = exactPackages(artifact).join(' ');
  return unavailable(
    `${wanted} must be downloaded first, but ${denied.message}`,
    `Install the sudoers rules from "rollgate host-access" so that the run can download the packages, or download them on the host with "apt-get install --download-only --reinstall --allow-downgrades ${wanted}"`,
  );
}

/**
 * Returns the packages that no repository provides. The host's package lists may be outdated, so the
 * repositories are queried if dpkg-repack is not available as a fallback.
 * @param withdrawn The result according to the host's package lists.
 */
async function confirmWithdrawn(
  host: InstalledNode,
  artifact: PackageArtifact,
  withdrawn: readonly string[],
): Promise<readonly string[]> {
  if ((await host.asLogin(canRepack, [], 120_000)).code === 0) return withdrawn;
  const result = await host.asLogin(listWithdrawn, exactPackages(artifact), 120_000);
  // If the repositories are unreachable, rely on the host's package lists.
  if (result.code !== 0 && withdrawn.length > 0) return withdrawn;
  return outputLines(requireSuccess(host, 'query the package repositories', result).stdout);
}

/**
 * Checks that withdrawn packages can be rebuilt from their installed files. See
 * https://manpages.debian.org/bookworm/dpkg-repack/dpkg-repack.1.en.html.
 */
async function checkRepack(
  host: InstalledNode,
  artifact: PackageArtifact,
  withdrawn: readonly string[],
): Promise<Availability> {
  const problem = `the host's repositories no longer provide the installed version of ${withdrawn.join(' and ')}`;
  const check = await host.asLogin(canRepack, [], 120_000);
  if (check.code !== 0) {
    const [first = ''] = exactPackages(artifact).filter(
      (spec) => withdrawn.includes(spec.replace(/=.*/, '')) || withdrawn.includes(spec),
    );
    const remedy = `Install dpkg-repack on the host so that the run can rebuild the packages from the installed files. Alternatively, copy each .deb file into its own directory, such as /var/cache/rollgate/${first}`;
    // Omit apt's long notice that this is only a simulation.
    const errors = [...new Set(check.stderr.split('\n').filter((line) => line.startsWith('E: ')))];
    const reason = errors.length > 0 ? errors.join(' ') : check.stderr;
    return unavailable(`${problem}, and apt cannot install dpkg-repack: ${reason}`, remedy);
  }
  const setup =
    check.stdout.toString('utf8').trim() === 'installable'
      ? [await repackInstaller(host), ['apt-get', 'update']]
      : [];
  const [denied] = await checkPermissions(host, [...setup, ...repackCommands(artifact)]);
  if (!denied) return { kind: 'needs-staging' };
  return unavailable(`${problem}, and ${denied.message}`, denied.remedy.replace(/\.$/, ''));
}

/**
 * Returns the command that installs dpkg-repack. Sudoers files from earlier releases permit only a legacy
 * form. That form does not suspend needrestart, which could restart the database, so it is used only if apt
 * is known to have no such hook.
 */
export async function repackInstaller(host: InstalledNode): Promise<readonly string[]> {
  const { code, stdout } = await host.asLogin('! command -v dpkg-repack && apt-config dump', []);
  if (code !== 0 || stdout.includes('needrestart')) return installRepack;
  const legacy = ['apt-get', 'install', '-y', '--no-install-recommends', 'dpkg-repack'];
  const [command = installRepack] = await choosePermitted(host, [withLegacy(installRepack, legacy)]);
  return command;
}
