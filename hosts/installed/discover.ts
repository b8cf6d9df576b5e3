import { basename } from 'node:path';
import { type ArtifactSpec, type EffectContext, listed, type NodeSpec } from '../../core/index.js';
import type { FoundProcess } from '../../core/ports/discovery.js';
import { program } from '../../shell/load-script.js';
import { taggedValues } from '../../shell/output.js';
import type { Reach } from '../../shell/settings.js';
import { digestOf } from '../artifact-digest.js';
import { createMachines, type Machine } from './machine.js';
import { digestThere } from './package/directory.js';
import { programsThere } from './package/file.js';
import { usualPlace } from './package/file-commands.js';
import { versionIn } from './package/package.js';
import type { InstalledHostSettings, PackageSettings } from './settings.js';

/** How a node is run on its machine, as far as that shows. */
export interface FoundHost {
  readonly host: Partial<InstalledHostSettings>;
  readonly artifacts: Readonly<Record<string, ArtifactSpec>>;
  readonly decide: readonly string[];
}

/** What `uname -m` says, as makers of programs in Go call it. */
const makersNames: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64' };

const look = program(import.meta.url, './find-host.sh');

interface DiscoveredNode {
  readonly id: string;
  readonly version?: string;
  /** The version that the cluster is to go to. */
  readonly to?: string | undefined;
  readonly process: FoundProcess;
}

/** Returns the non-empty values that `find-host.sh` printed for a key. */
type HostFacts = (key: string) => string[];

/** Looks only. @throws HOST_UNKNOWN when the machine cannot be asked */
export async function lookAtMachine(at: Reach, node: DiscoveredNode, ctx: EffectContext): Promise<FoundHost> {
  const { process } = node;
  const settings: InstalledHostSettings = {
    kind: 'installed',
    machine: at,
    dataDir: process.dataDir ?? '/unknown',
    user: 'root',
    service: { kind: 'systemd', unit: 'unknown' },
    package: { kind: 'apt', name: 'unknown' },
  };
  const spec: NodeSpec = { id: node.id, group: 'default', address: 'unknown:1', host: settings };
  const machine = createMachines()(spec, ctx);
  const args = [
    process.pid === undefined ? '' : String(process.pid),
    process.program,
    process.file,
    process.dataDir ?? '',
    process.supervised ? 'supervised' : '',
    ...(process.dataDirBy ?? ['', '']),
    node.to ?? '',
  ];
  const output = await machine.query('inspect the server process', look, args);
  const facts: HostFacts = (key) => taggedValues(output, key).filter(Boolean);
  const installer = detectInstaller(facts, process);
  const artifacts = installer ? await findArtifacts(machine, installer, facts, node) : {};
  const decide = reviewItems(facts, process);
  if (!installer) decide.push('could not detect how the server binary was installed: set host.package');
  if (node.to !== undefined && artifacts[node.to] === undefined)
    decide.push(
      `version ${node.to} is not available on this host (available versions: ${listed(Object.keys(artifacts)) || 'none'})`,
    );
  const [unit, dataDir, user, apart] = ['unit', 'data', 'user', 'apart'].map((key) => facts(key)[0]);
  const host: FoundHost['host'] = {
    kind: 'installed',
    machine: at,
    ...(unit !== undefined && { service: { kind: 'systemd', unit } }),
    ...(installer && { package: installer }),
    ...(dataDir !== undefined && { dataDir }),
    ...(user !== undefined && { user }),
    ...(apart !== undefined && { record: `${apart}/.rollgate` }),
  };
  return { host, artifacts, decide };
}

function detectInstaller(facts: HostFacts, { releases }: FoundProcess): PackageSettings | undefined {
  const [link, deb, rpm, path] = ['link', 'package', 'rpm', 'file'].map((key) => facts(key)[0]);
  if (link !== undefined) return { kind: 'directory', link };
  if (deb !== undefined) return { kind: 'apt', name: deb };
  if (rpm !== undefined) return { kind: 'dnf', name: rpm };
  if (path === undefined) return undefined;
  const [arch = ''] = facts('arch');
  const from = releases?.replaceAll('{arch}', makersNames[arch] ?? arch);
  return { kind: 'file', path, ...(from !== undefined && { from }) };
}

/** Lists the findings about the server process that an operator must review. */
function reviewItems(facts: HostFacts, process: FoundProcess): string[] {
  const decide: string[] = [];
  if (facts('running').length > 1) {
    decide.push(
      `${facts('running').length} ${process.program} processes are running on this host, so check that these settings describe the right one`,
    );
  }
  const [patroni, blind, unit, dataDir] = ['patroni', 'blind', 'unit', 'data'].map((key) => facts(key)[0]);
  if (patroni !== undefined) {
    decide.push(
      `Patroni manages this node (${patroni}), so run discover with the Patroni REST API URL instead, such as http://db-1:8008`,
    );
  } else if (unit === undefined) {
    decide.push(
      'the server was not started by systemd: set host.service, and restart the server through that service',
    );
  }
  if (dataDir === undefined) {
    const why =
      blind === undefined ? '' : ` because ${blind} cannot use sudo to inspect other users' processes`;
    decide.push(`could not detect the data directory${why}: set host.dataDir`);
  }
  return decide;
}

/** Lists the versions that are installed on the host or available to it. */
async function findArtifacts(
  machine: Machine,
  installer: PackageSettings,
  facts: HostFacts,
  node: DiscoveredNode,
): Promise<FoundHost['artifacts']> {
  const artifacts: Record<string, ArtifactSpec> = {};
  if (installer.kind === 'directory') {
    for (const path of facts('version')) {
      const version = versionIn(basename(path));
      const sha256 = version === undefined ? undefined : await digestThere(machine, path);
      if (version !== undefined && sha256 !== undefined) artifacts[version] = { path, sha256 };
    }
  } else if ('name' in installer) {
    for (const version of [...facts('available'), ...facts('installed')]) {
      const upstream = versionIn(version);
      // What is installed counts, then the newest build of each version.
      if (
        upstream !== undefined &&
        (artifacts[upstream] === undefined || version === facts('installed')[0])
      ) {
        // What needs exactly this version goes with it.
        const packages = [installer.name, ...facts('bound')].map((each) => [each, version] as const);
        artifacts[upstream] = { packages: Object.fromEntries(packages) };
      }
    }
  } else if (installer.kind === 'file') {
    const file = installer.path;
    // A run keeps it there, and puts there what it gets from the makers.
    const sha256 = digestOf(await programsThere(machine, file));
    if (node.version !== undefined)
      artifacts[node.version] = { path: usualPlace(file, node.version), sha256 };
    for (const path of facts('kept')) {
      const version = versionIn(basename(path));
      if (version !== undefined) artifacts[version] ??= { path };
    }
    if (node.to !== undefined) artifacts[node.to] ??= { path: usualPlace(file, node.to) };
  }
  return artifacts;
}
