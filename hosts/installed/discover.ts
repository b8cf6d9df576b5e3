import { basename } from 'node:path';
import { type ArtifactSpec, type EffectContext, listed, type NodeSpec } from '../../core/index.js';
import type { DiscoveredProcess } from '../../core/ports/discovery.js';
import { loadScript } from '../../shell/load-script.js';
import { taggedValues } from '../../shell/output.js';
import type { HostConnection } from '../../shell/settings.js';
import { digestEntries } from '../artifact-digest.js';
import { createNodeBinder, type InstalledNode } from './node.js';
import { digestOnHost } from './package/directory.js';
import { listBinaries } from './package/file.js';
import { defaultReleaseDir } from './package/file-commands.js';
import { extractVersion } from './package/installer.js';
import type { InstalledHostSettings, PackageSettings } from './settings.js';

/**
 * The detected host settings and versions of a node. `decide` lists the items that an operator must review.
 */
export interface FoundHost {
  readonly host: Partial<InstalledHostSettings>;
  readonly artifacts: Readonly<Record<string, ArtifactSpec>>;
  readonly decide: readonly string[];
}

/** Maps the output of `uname -m` to the architecture names in Go release archives. */
const goArchitectures: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64' };

const findHostScript = loadScript(import.meta.url, './find-host.sh');

interface DiscoveredNode {
  readonly id: string;
  readonly version?: string;
  /** The target version of the upgrade. */
  readonly to?: string | undefined;
  readonly process: DiscoveredProcess;
}

/** Returns the non-empty values that `find-host.sh` printed for a key. */
type HostFacts = (key: string) => string[];

/**
 * Detects the service, installer and data directory of a running node for `rollgate discover`. Placeholders
 * stand in for these settings while the host is queried. This function is read-only.
 * @throws HOST_UNKNOWN if the host cannot be queried.
 */
export async function discoverHost(
  connection: HostConnection,
  node: DiscoveredNode,
  ctx: EffectContext,
): Promise<FoundHost> {
  const { process } = node;
  const settings: InstalledHostSettings = {
    kind: 'installed',
    machine: connection,
    dataDir: process.dataDir ?? '/unknown',
    user: 'root',
    service: { kind: 'systemd', unit: 'unknown' },
    package: { kind: 'apt', name: 'unknown' },
  };
  const spec: NodeSpec = { id: node.id, group: 'default', address: 'unknown:1', host: settings };
  const host = createNodeBinder()(spec, ctx);
  // An empty argument means unknown. To find the data directory, the script uses `file`, which the server
  // keeps open there, and `dataDirBy`, the option and environment variable that set it.
  const args = [
    process.pid === undefined ? '' : String(process.pid),
    process.program,
    process.file,
    process.dataDir ?? '',
    process.supervised ? 'supervised' : '',
    ...(process.dataDirBy ?? ['', '']),
    node.to ?? '',
  ];
  const output = await host.query('inspect the server process', findHostScript, args);
  const facts: HostFacts = (key) => taggedValues(output, key).filter(Boolean);
  const installer = detectInstaller(facts, process);
  const artifacts = installer ? await findArtifacts(host, installer, facts, node) : {};
  const decide = reviewItems(facts, process);
  if (!installer) decide.push('could not detect how the server binary was installed: set host.package');
  if (node.to !== undefined && artifacts[node.to] === undefined)
    decide.push(
      `version ${node.to} is not available on this host (available versions: ${listed(Object.keys(artifacts)) || 'none'})`,
    );
  // `apart` is the data directory if its parent is not writable. The state directory (`record`) then goes
  // inside.
  const [unit, dataDir, user, stateParent] = ['unit', 'data', 'user', 'apart'].map((key) => facts(key)[0]);
  const detected: FoundHost['host'] = {
    kind: 'installed',
    machine: connection,
    ...(unit !== undefined && { service: { kind: 'systemd', unit } }),
    ...(installer && { package: installer }),
    ...(dataDir !== undefined && { dataDir }),
    ...(user !== undefined && { user }),
    ...(stateParent !== undefined && { record: `${stateParent}/.rollgate` }),
  };
  return { host: detected, artifacts, decide };
}

/**
 * Chooses the installer from the origin of the server binary: a symbolic link to a version directory
 * (`link`), a Debian `package`, an `rpm`, or a standalone `file`. `releases` is the URL template of the
 * upstream archives.
 */
function detectInstaller(facts: HostFacts, { releases }: DiscoveredProcess): PackageSettings | undefined {
  const [link, deb, rpm, path] = ['link', 'package', 'rpm', 'file'].map((key) => facts(key)[0]);
  if (link !== undefined) return { kind: 'directory', link };
  if (deb !== undefined) return { kind: 'apt', name: deb };
  if (rpm !== undefined) return { kind: 'dnf', name: rpm };
  if (path === undefined) return undefined;
  const [arch = ''] = facts('arch');
  const from = releases?.replaceAll('{arch}', goArchitectures[arch] ?? arch);
  return { kind: 'file', path, ...(from !== undefined && { from }) };
}

/** Lists the findings about the server process that an operator must review. */
function reviewItems(facts: HostFacts, process: DiscoveredProcess): string[] {
  const items: string[] = [];
  if (facts('running').length > 1) {
    items.push(
      `${facts('running').length} ${process.program} processes are running on this host, so check that these settings describe the right one`,
    );
  }
  // `blind` is the name of the SSH user if that user lacks sudo.
  const [patroni, unprivilegedUser, unit, dataDir] = ['patroni', 'blind', 'unit', 'data'].map(
    (key) => facts(key)[0],
  );
  if (patroni !== undefined) {
    items.push(
      `Patroni manages this node (${patroni}), so run discover with the Patroni REST API URL instead, such as http://db-1:8008`,
    );
  } else if (unit === undefined) {
    items.push(
      'the server was not started by systemd: set host.service, and restart the server through that service',
    );
  }
  if (dataDir === undefined) {
    const reason =
      unprivilegedUser === undefined
        ? ''
        : ` because ${unprivilegedUser} cannot use sudo to inspect other users' processes`;
    items.push(`could not detect the data directory${reason}: set host.dataDir`);
  }
  return items;
}

/** Lists the versions that are installed on the host or available to it. */
async function findArtifacts(
  host: InstalledNode,
  installer: PackageSettings,
  facts: HostFacts,
  node: DiscoveredNode,
): Promise<FoundHost['artifacts']> {
  const artifacts: Record<string, ArtifactSpec> = {};
  if (installer.kind === 'directory') {
    // `version` lists the installation directories next to the target of the link.
    for (const path of facts('version')) {
      const version = extractVersion(basename(path));
      const sha256 = version === undefined ? undefined : await digestOnHost(host, path);
      if (version !== undefined && sha256 !== undefined) artifacts[version] = { path, sha256 };
    }
  } else if ('name' in installer) {
    for (const version of [...facts('available'), ...facts('installed')]) {
      const upstream = extractVersion(version);
      // For each version, prefer the installed build, and otherwise the newest build.
      if (
        upstream !== undefined &&
        (artifacts[upstream] === undefined || version === facts('installed')[0])
      ) {
        // Include the packages that require exactly this version.
        const packages = [installer.name, ...facts('bound')].map((name) => [name, version] as const);
        artifacts[upstream] = { packages: Object.fromEntries(packages) };
      }
    }
  } else if (installer.kind === 'file') {
    const file = installer.path;
    // A run saves the installed binaries, and downloads new releases, into the default directories.
    const sha256 = digestEntries(await listBinaries(host, file));
    if (node.version !== undefined)
      artifacts[node.version] = { path: defaultReleaseDir(file, node.version), sha256 };
    // `kept` lists the releases that are already in /var/cache/rollgate.
    for (const path of facts('kept')) {
      const version = extractVersion(basename(path));
      if (version !== undefined) artifacts[version] ??= { path };
    }
    if (node.to !== undefined) artifacts[node.to] ??= { path: defaultReleaseDir(file, node.to) };
  }
  return artifacts;
}
