import { basename } from 'node:path';
import { type ArtifactSpec, type EffectContext, listed, type NodeSpec } from '../../../core/index.js';
import { newestFirst } from '../../../core/plan/latest-release.js';
import { compareVersions } from '../../../core/plan/version-path.js';
import type { DiscoveredProcess } from '../../../core/ports/discovery.js';
import { loadScript } from '../../shell/load-script.js';
import { taggedValues } from '../../shell/output.js';
import type { ScriptsForHost } from '../../shell/scripts.js';
import type { HostConnection } from '../../shell/settings.js';
import { digestEntries } from '../artifact-digest.js';
import { dataDirHistory, keepingStateFiles } from './major/settings.js';
import { createNodeBinder, type InstalledNode } from './node.js';
import { digestOnHost } from './package/directory.js';
import { listBinaries } from './package/file.js';
import { defaultReleaseDir } from './package/file-commands.js';
import { extractVersion } from './package/installer.js';
import type { InstalledHostSettings, PackageSettings } from './settings.js';

/** `decide` lists the items that an operator must review. */
export interface FoundHost {
  readonly host: Partial<InstalledHostSettings>;
  readonly artifacts: Readonly<Record<string, ArtifactSpec>>;
  readonly decide: readonly string[];
  /** Set if Patroni manages a server that was discovered without the Patroni REST API. */
  readonly isUnderPatroni?: true;
}

/** Maps the output of `uname -m` to the architecture names in Go release archives. */
const goArchitectures: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64' };

const findProcess = loadScript(import.meta.url, './find-process.sh');
const findDataDir = loadScript(import.meta.url, './find-data-dir.sh');
const findStateFiles = loadScript(import.meta.url, './find-state-files.sh');
const findInstallation = loadScript(import.meta.url, './find-installation.sh');

interface DiscoveredNode {
  readonly id: string;
  readonly address?: string;
  readonly version?: string;
  /** The target version of the upgrade, or `latest`. */
  readonly to?: string | undefined;
  readonly process: DiscoveredProcess;
}

const isExactVersion = (to: string | undefined): to is string => to !== undefined && to !== 'latest';

/** Returns the non-empty values that the scripts printed for a key. */
type HostFacts = (key: string) => string[];

/**
 * Placeholders stand in for the service, installer and data directory while the host is queried. This
 * function is read-only.
 * @throws HOST_UNKNOWN if the host cannot be queried.
 */
export async function discoverHost(
  connection: HostConnection,
  node: DiscoveredNode,
  ctx: EffectContext,
  scripts?: ScriptsForHost,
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
  const host = createNodeBinder(scripts)(spec, ctx);
  const facts = await collectFacts(host, node);
  const installer = detectInstaller(facts, process);
  const artifacts = installer ? await findArtifacts(host, installer, facts, node) : {};
  const decide = reviewItems(facts, process);
  if (!installer) decide.push('could not detect how the server binary was installed: set host.package');
  if (isExactVersion(node.to) && artifacts[node.to] === undefined)
    decide.push(
      `version ${node.to} is not available on this host (available versions: ${listed(Object.keys(artifacts)) || 'none'})`,
    );
  const [unit, dataDir, user, stateOf] = ['controlling-unit', 'data-dir', 'user', 'state-of'].map(
    (key) => facts(key)[0],
  );
  const keepsStateInDataDir = dataDir !== undefined && facts('parent-writable').includes('false');
  const detected: FoundHost['host'] = {
    kind: 'installed',
    machine: connection,
    ...(unit !== undefined && { service: { kind: 'systemd', unit } }),
    ...(installer && { package: installer }),
    ...(dataDir !== undefined && { dataDir }),
    ...(user !== undefined && { user }),
    ...(keepsStateInDataDir && { record: `${dataDir}/.rollgate` }),
    // A file that an in-place upgrade has written uses the old location, and both files must share the node's lock.
    ...(dataDir !== undefined && stateOf !== undefined && keepingStateFiles({ dataDir: stateOf }, dataDir)),
  };
  return {
    host: detected,
    artifacts,
    decide,
    ...(facts('patroni-unit').length > 0 && { isUnderPatroni: true }),
  };
}

async function collectFacts(
  host: InstalledNode,
  { process, to, address, version }: DiscoveredNode,
): Promise<HostFacts> {
  const { program: binary, file: openFile, dataDir = '', dataDirBy: optionAndVariable = ['', ''] } = process;
  const processArgs = [
    String(process.pid ?? ''),
    binary,
    String(process.supervised === true),
    process.subcommand ?? '',
    /:(\d+)$/.exec(address ?? '')?.[1] ?? '0',
  ];
  let output = await host.query('inspect the server process', findProcess, processArgs);
  const fact = (key: string): string => taggedValues(output, key)[0] ?? '';
  if (fact('pid') !== '') {
    const hasSudo = String(fact('login-without-sudo') === '');
    const server = [fact('pid'), fact('user'), fact('enclosing-unit')];
    const dataDirArgs = [...server, hasSudo, dataDir, openFile, ...optionAndVariable];
    output += await host.query('find the data directory', findDataDir, dataDirArgs);
    const paths = dataDirHistory(fact('data-dir'), version);
    if (paths.length > 1)
      output += await host.query('find the state files', findStateFiles, [fact('user'), hasSudo, ...paths]);
    const refreshLists = String(to !== undefined);
    const installationArgs = [
      binary,
      fact('executable'),
      fact('exec-start'),
      fact('argv0'),
      refreshLists,
      String(process.isSelfContained === true),
      process.toolPrefix ?? '',
    ];
    output += await host.query('inspect the installation', findInstallation, installationArgs);
  }
  return (key) => taggedValues(output, key).filter(Boolean);
}

function detectInstaller(facts: HostFacts, { releases }: DiscoveredProcess): PackageSettings | undefined {
  const [link, deb, rpm, path] = ['version-link', 'deb', 'rpm', 'standalone-binary'].map(
    (key) => facts(key)[0],
  );
  if (link !== undefined) return { kind: 'directory', link };
  if (deb !== undefined) return { kind: 'apt', name: deb };
  if (rpm !== undefined) return { kind: 'dnf', name: rpm };
  if (path === undefined) return undefined;
  const [arch = ''] = facts('arch');
  const from = releases?.replaceAll('{arch}', goArchitectures[arch] ?? arch);
  const tools = facts('tool').filter((name) => name !== basename(path) && /^\w[\w-]*$/.test(name));
  return { kind: 'file', path, ...(tools.length > 0 && { tools }), ...(from !== undefined && { from }) };
}

function reviewItems(facts: HostFacts, process: DiscoveredProcess): string[] {
  const items: string[] = [];
  if (facts('matching-pid').length > 1) {
    items.push(
      `${facts('matching-pid').length} ${process.program} processes are running on this host, so check that these settings describe the right one`,
    );
  }
  const [patroni, unprivilegedUser] = ['patroni-unit', 'login-without-sudo'].map((key) => facts(key)[0]);
  if (patroni !== undefined) {
    items.push(
      `Patroni manages this node (${patroni}), so run discover with the Patroni REST API URL instead, such as http://db-1:8008`,
    );
  } else if (facts('controlling-unit').length === 0) {
    items.push(
      'the server was not started by systemd: set host.service, and restart the server through that service',
    );
  }
  if (facts('data-dir').length === 0) {
    const reason =
      unprivilegedUser === undefined
        ? ''
        : ` because ${unprivilegedUser} cannot use sudo to inspect other users' processes`;
    items.push(`could not detect the data directory${reason}: set host.dataDir`);
  }
  return items;
}

/** Every listed version needs its own sudo rules, and a vendor's repository can have hundreds of old ones. */
const maxOlderVersions = 3;

function withoutOldVersions(artifacts: FoundHost['artifacts'], { version, to }: DiscoveredNode) {
  const older = newestFirst(Object.keys(artifacts)).filter((v) => compareVersions(v, version ?? '') < 0);
  const omitted = older.slice(maxOlderVersions).filter((v) => v !== to);
  return Object.fromEntries(Object.entries(artifacts).filter(([v]) => !omitted.includes(v)));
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
    for (const path of facts('version-dir')) {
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
        const names = [installer.name, ...facts('same-version-package')];
        artifacts[upstream] = { packages: Object.fromEntries(names.map((name) => [name, version])) };
      }
    }
    return withoutOldVersions(artifacts, node);
  } else if (installer.kind === 'file') {
    const file = installer.path;
    // A run saves the installed binaries, and downloads new releases, into the default directories.
    const sha256 = digestEntries(await listBinaries(host, installer));
    if (node.version !== undefined)
      artifacts[node.version] = { path: defaultReleaseDir(file, node.version), sha256 };
    for (const path of facts('release-dir')) {
      const version = extractVersion(basename(path.replace(/\/(bin|src)$/, '')));
      if (version !== undefined) artifacts[version] ??= { path };
    }
    if (isExactVersion(node.to)) artifacts[node.to] ??= { path: defaultReleaseDir(file, node.to) };
  }
  return artifacts;
}
