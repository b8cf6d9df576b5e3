import type { ArtifactSpec, PackageArtifact } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import { outputLines } from '../../../shell/output.js';
import { sha256Hex } from '../../artifact-digest.js';
import { type ArtifactState, unavailable } from '../../verify-artifact.js';
import { requireSuccess } from '../errors.js';
import type { InstalledNode } from '../node.js';
import { choosePermitted, checkPermissions } from '../permissions.js';
import type { RootCommand } from '../root-command.js';
import type { PackageSettings } from '../settings.js';
import {
  exactRpms,
  fetchRpms,
  installRpmrebuild,
  cacheRpms,
  rpmCacheDir,
  lockCommands,
  rebuildRpms,
  installCachedRpms,
  tryRpms,
} from './dnf-commands.js';
import { undeclaredDependencies, unsupportedDnf } from './dnf-checks.js';
import {
  checkDependents,
  notDeclared,
  notFetched,
  notInstalled,
  notOffered,
  declareRemedy,
  wrongVersion,
} from './exact-packages.js';
import { installAsRoot, runInstaller, type Installer } from './installer.js';

const siblingsScript = loadScript(import.meta.url, './rpm-siblings.sh');
const installScript = loadScript(import.meta.url, './dnf-install.sh');
const listOffered = `${loadScript(import.meta.url, './offered.sh')}\navailable_rpms "$@"`;

/** Extracts the upstream version, such as `17.10` from `1:17.10-1PGDG.rhel9`. */
const upstreamVersion = (exact: string): string => exact.replace(/^\d+:/, '').replace(/-[^-]*$/, '');

/**
 * Creates the installer for RHEL, Rocky Linux and AlmaLinux. It stages packages in rollgate's cache with dnf
 * 4 (https://dnf.readthedocs.io), and installs them from there with rpm.
 */
export const dnf = (host: InstalledNode, { name }: Extract<PackageSettings, { kind: 'dnf' }>): Installer => ({
  async installed() {
    const [exact, ...others] = await listInstalled(host, [name]);
    // An interrupted installation leaves both versions registered.
    return exact === undefined || others.length > 0
      ? undefined
      : upstreamVersion(exact.slice(name.length + 1));
  },

  async listVersions() {
    const result = await host.asLogin(listOffered, [name], dnfTimeoutMs);
    const { stdout, stderr } = requireSuccess(host, `list the available versions of ${name}`, result);
    const versions = outputLines(stdout).map((rpm) => upstreamVersion(rpm.slice(name.length + 1)));
    if (!stderr.includes('outdated-metadata')) return { versions };
    return { versions, refreshError: `"dnf repoquery --refresh ${name}" failed` };
  },

  async inspect(version, artifact) {
    const inspection = await inspect(host, name, version, artifact);
    return inspection.kind === 'to-fetch' ? inspection.state : inspection;
  },

  fetch: (version, artifact) => fetch(host, name, version, artifact),

  async install(version, artifact, ensureStopped) {
    if (artifact?.packages === undefined) throw notDeclared(host.node, version);
    if (await isInstalled(host, artifact)) return;
    await ensureStopped();
    // The cache may have been cleared since the packages were staged.
    if (!(await isCached(host, artifact))) await fetch(host, name, version, artifact);
    const names = Object.keys(artifact.packages).join(' ');
    // `offline` is the third word of the version lock command: the option that disables all repositories, in
    // the form that sudo permits on this host.
    const [restore = [], [, , offline = ''] = []] = await choosePermitted(host, [
      installCachedRpms(artifact),
      ...lockCommands([name]),
    ]);
    const args = [names, offline, ...restore];
    // The exit code is ignored, because restoring a version lock may fail (the risk `hold-lost` in pins.ts).
    const { output } = await runInstaller(host, installScript, args);
    if (await isInstalled(host, artifact)) return;
    throw notInstalled(host, exactRpms(artifact), output);
  },
});

/** Stages a version in the cache: the target for the upgrade, or the installed version for a rollback. */
async function fetch(
  host: InstalledNode,
  name: string,
  version: string,
  artifact: ArtifactSpec,
): Promise<void> {
  if (artifact.packages === undefined) return;
  const inspection = await inspect(host, name, version, artifact);
  if (inspection.kind === 'ok') return;
  const wanted = exactRpms(artifact);
  if (inspection.kind !== 'to-fetch') {
    const reason = inspection.kind === 'missing' ? `${inspection.seen}. ${inspection.remedy}.` : undefined;
    throw notFetched(host, wanted, reason ?? ('reason' in inspection ? inspection.reason : inspection.kind));
  }
  const commands = [...inspection.commands, installCachedRpms(artifact, '--test')];
  const { code, output } = await installAsRoot(host, commands);
  if (code !== 0 || !(await isCached(host, artifact))) throw notFetched(host, wanted, output);
}

/** The state of a version and, if it is not cached yet, the root commands that stage it. */
type Inspection =
  | ArtifactState
  | { readonly kind: 'to-fetch'; readonly state: ArtifactState; readonly commands: readonly RootCommand[] };

/**
 * @param declared The version's exact packages from the cluster file. By default, they are detected on the
 * host.
 */
async function inspect(
  host: InstalledNode,
  name: string,
  version: string,
  declared: ArtifactSpec | undefined,
): Promise<Inspection> {
  const unsupported = await unsupportedDnf(host);
  if (unsupported) return unsupported;
  const artifact = declared?.packages === undefined ? await findPackages(host, name, version) : declared;
  if (artifact === undefined) return notOffered(name, version, 'dnf list --refresh --showduplicates');
  const listedVersion = upstreamVersion(artifact.packages[name] ?? '');
  if (listedVersion !== version) return wrongVersion(name, version, listedVersion);
  const incomplete = checkDependents(name, await listSiblings(host, name), artifact);
  if (incomplete) return incomplete;
  // The sudoers rules are generated from the declared versions, so they may not cover a detected one.
  if (artifact !== declared) {
    const denied = await checkPermissions(host, [installCachedRpms(artifact), tryRpms(artifact)]);
    if (denied.length > 0) return { kind: 'undeclared', remedy: declareRemedy(version, artifact) };
  }
  return planStaging(host, artifact, {
    kind: 'ok',
    sha256: sha256Hex(exactRpms(artifact).join(' ')),
    ...(artifact !== declared && { packages: artifact.packages }),
  });
}

/** Runs a trial installation. If the packages are not staged yet, determines how to download or rebuild them. */
async function planStaging(
  host: InstalledNode,
  artifact: PackageArtifact,
  ok: Extract<ArtifactState, { kind: 'ok' }>,
): Promise<Inspection> {
  const wanted = exactRpms(artifact).join(' ');
  // dnf downloads an installed package only for a reinstallation.
  const subcommand = (await isInstalled(host, artifact)) ? 'reinstall' : 'install';
  const cached = await isCached(host, artifact);
  const [test = []] = await choosePermitted(host, [
    cached ? installCachedRpms(artifact, '--test') : tryRpms(artifact),
  ]);
  const result = await host.asLogin('as_root "$@"', test, dnfTimeoutMs);
  if (result.code === 0 && cached) return ok;
  const output = `${result.stdout.toString('utf8')}${result.stderr}`.trim().slice(-1000);
  if (/^sudo(?:-rs)?: /m.test(output))
    return { kind: 'unknown', reason: `could not run dnf on the host: ${output}` };
  const dependencies = undeclaredDependencies(artifact, result.stdout.toString('utf8'));
  if (dependencies) return dependencies;
  // The trial runs with `--cacheonly`. An error about that option only means that a download is needed.
  const isOffered =
    // For installed packages, query the repositories, which may have dropped them since the last refresh.
    (subcommand === 'install' && (result.code === 0 || /cache-?only/i.test(output))) ||
    (!cached && (await areOffered(host, artifact)));
  // Staging cannot help if the cached packages failed the trial, or if there is nothing to download or
  // rebuild.
  if (cached || (!isOffered && subcommand === 'install')) {
    return unavailable(
      `${wanted} cannot be installed on the host: ${output}`,
      `Fix the reported problem, add a repository that provides these packages, or copy the RPM files to ${rpmCacheDir(artifact)}`,
    );
  }
  const commands = isOffered
    ? [fetchRpms(subcommand, artifact), ...cacheRpms(artifact)]
    : await planRebuild(host, artifact);
  if (commands === undefined) {
    return unavailable(
      `the host's repositories no longer provide the installed packages (${wanted}), and rpmrebuild is not available to rebuild them from the installed files`,
      `Enable EPEL on the host so that the run can install rpmrebuild. On Rocky Linux and AlmaLinux, run "dnf install epel-release". For RHEL, see https://docs.fedoraproject.org/en-US/epel/. Alternatively, copy the RPM files to ${rpmCacheDir(artifact)}`,
    );
  }
  const [denied] = await checkPermissions(host, commands);
  if (!denied) return { kind: 'to-fetch', state: { ...ok, fetch: true }, commands };
  return unavailable(
    `${wanted} must first be ${isOffered ? 'downloaded' : 'rebuilt from the installed files'}, but ${denied.message}`,
    `${denied.remedy.replace(/\.$/, '')}. Alternatively, copy the RPM files to ${rpmCacheDir(artifact)}`,
  );
}

/** Returns undefined if rpmrebuild is unavailable. */
async function planRebuild(
  host: InstalledNode,
  artifact: PackageArtifact,
): Promise<readonly RootCommand[] | undefined> {
  const script = 'command -v rpmrebuild || dnf repoquery -q rpmrebuild';
  const tool = (await host.asLogin(script, [], dnfTimeoutMs)).stdout.toString('utf8').trim();
  if (tool === '') return undefined;
  // A path means that rpmrebuild is installed. Other output is the name of an available package.
  return [...(tool.startsWith('/') ? [] : [installRpmrebuild]), ...rebuildRpms(artifact)];
}

const dnfTimeoutMs = 120_000;

async function isCached(host: InstalledNode, artifact: PackageArtifact): Promise<boolean> {
  const script =
    'place=$1; shift; for name; do find "$place" -name "$name.*.rpm" 2>/dev/null | grep -q . || exit; done';
  // File names omit the epoch, such as `1:` in `name-1:17.10-1`.
  const files = exactRpms(artifact).map((rpm) => rpm.replace(/-\d+:/, '-'));
  return (await host.asLogin(script, [rpmCacheDir(artifact), ...files])).code === 0;
}

/** Queries the repositories for the packages, because the host's cached metadata may be outdated. */
async function areOffered(host: InstalledNode, artifact: PackageArtifact): Promise<boolean> {
  const names = Object.keys(artifact.packages);
  const result = await host.asLogin(listOffered, names, dnfTimeoutMs);
  const lines = result.stdout.toString('utf8').split('\n');
  // dnf omits an epoch of 0.
  return exactRpms(artifact).every((rpm) => lines.includes(rpm.replace(/-0:/, '-')));
}

async function findPackages(
  host: InstalledNode,
  name: string,
  version: string,
): Promise<PackageArtifact | undefined> {
  const [installed = ''] = await listInstalled(host, [name]);
  const output = await host.query(`list the available versions of ${name}`, listOffered, [name], 60_000);
  // Prefer the installed build, and otherwise the newest build.
  const exact = [installed, ...outputLines(output)]
    .map((line) => line.slice(name.length + 1))
    .find((item) => upstreamVersion(item) === version);
  if (exact === undefined) return undefined;
  const names = await listSiblings(host, name);
  return { packages: Object.fromEntries(names.map((item) => [item, exact])) };
}

async function listSiblings(host: InstalledNode, name: string): Promise<string[]> {
  const action = `list the packages that must match the version of ${name}`;
  return (await host.query(action, `${siblingsScript}\nrpm_siblings "$1"`, [name])).trim().split('\n');
}

async function listInstalled(host: InstalledNode, names: readonly string[]): Promise<string[]> {
  const script = `rpm -qa --qf '%{NAME}=%{EVR}\\n' "$@" | sed 's/=0:/=/' | sort -u`;
  return outputLines(await host.query('list the installed packages', script, names));
}

async function isInstalled(host: InstalledNode, { packages }: PackageArtifact): Promise<boolean> {
  const installed = await listInstalled(host, Object.keys(packages));
  const wanted = Object.entries(packages).map(([name, version]) => `${name}=${version.replace(/^0:/, '')}`);
  return installed.length === wanted.length && wanted.every((rpm) => installed.includes(rpm));
}
