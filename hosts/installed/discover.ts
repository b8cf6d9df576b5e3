import { type ArtifactSpec, type EffectContext, listed, type NodeSpec } from '../../core/index.js';
import type { FoundProcess } from '../../core/ports/discovery.js';
import { program } from '../../shell/load-script.js';
import type { Reach } from '../../shell/settings.js';
import { digestOf } from '../artifact-digest.js';
import { createMachines } from './machine.js';
import { digestThere } from './package/directory.js';
import { programsThere } from './package/file.js';
import { usualPlace } from './package/file-commands.js';
import { versionIn } from './package/package.js';
import type { InstalledHostSettings } from './settings.js';
import { must } from './unknown.js';

/** How a node is run on its machine, as far as that shows. */
export interface FoundHost {
  readonly host: Partial<InstalledHostSettings>;
  readonly artifacts: Readonly<Record<string, ArtifactSpec>>;
  readonly decide: readonly string[];
}

/** What `uname -m` says, as makers of programs in Go call it. */
const makersNames: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64' };

const look = program(import.meta.url, './find-host.sh');

/** Looks only. @throws HOST_UNKNOWN when the machine cannot be asked */
export async function lookAtMachine(
  at: Reach,
  node: {
    readonly id: string;
    readonly version?: string;
    /** The version that the cluster is to go to. */
    readonly to?: string | undefined;
    readonly process: FoundProcess;
  },
  ctx: EffectContext,
): Promise<FoundHost> {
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
  const machine = createMachines()(spec);
  const args = [
    process.pid === undefined ? '' : String(process.pid),
    process.program,
    process.file,
    process.dataDir ?? '',
    process.supervised ? 'supervised' : '',
    ...(process.dataDirBy ?? ['', '']),
    node.to ?? '',
  ];
  const answer = must(machine, 'inspect the server process', await machine.asLogin(look, args, ctx));
  const lines = answer.stdout.toString('utf8').split('\n');
  const all = (key: string): string[] =>
    lines.flatMap((l) =>
      l.startsWith(`${key} `) && l.length > key.length + 1 ? [l.slice(key.length + 1)] : [],
    );
  const one = (key: string): string | undefined => all(key)[0];

  const decide: string[] = [];
  const [unit, link] = [one('unit'), one('link')];
  const name = one('package') ?? one('rpm');
  const file = one('file');
  const dataDir = one('data');
  if (all('running').length > 1) {
    decide.push(
      `${all('running').length} ${process.program} processes are running on this host, so check that these settings describe the right one`,
    );
  }
  const [patroni, blind] = [one('patroni'), one('blind')];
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
  const artifacts: Record<string, ArtifactSpec> = {};
  if (link !== undefined) {
    for (const path of all('version')) {
      const version = versionIn(path.split('/').at(-1) ?? '');
      const sha256 = version === undefined ? undefined : await digestThere(machine, path, ctx);
      if (version !== undefined && sha256 !== undefined) artifacts[version] = { path, sha256 };
    }
  } else if (name !== undefined) {
    for (const version of [...all('available'), ...all('installed')]) {
      const upstream = versionIn(version);
      // What is installed counts, then the newest build of each version.
      if (upstream !== undefined && (artifacts[upstream] === undefined || version === one('installed'))) {
        // What needs exactly this version goes with it.
        const packages = [name, ...all('bound')].map((each) => [each, version] as const);
        artifacts[upstream] = { packages: Object.fromEntries(packages) };
      }
    }
  } else if (file !== undefined) {
    // A run keeps it there, and puts there what it gets from the makers.
    const sha256 = digestOf(await programsThere(machine, file, ctx));
    if (node.version !== undefined)
      artifacts[node.version] = { path: usualPlace(file, node.version), sha256 };
    for (const path of all('kept')) {
      const version = versionIn(path.split('/').at(-1) ?? '');
      if (version !== undefined) artifacts[version] ??= { path };
    }
    if (node.to !== undefined) artifacts[node.to] ??= { path: usualPlace(file, node.to) };
  } else {
    decide.push('could not detect how the server binary was installed: set host.package');
  }
  if (node.to !== undefined && artifacts[node.to] === undefined)
    decide.push(
      `version ${node.to} is not available on this host (available versions: ${listed(Object.keys(artifacts)) || 'none'})`,
    );
  const arch = one('arch') ?? '';
  const from = process.releases?.replaceAll('{arch}', makersNames[arch] ?? arch);
  return {
    host: {
      kind: 'installed',
      machine: at,
      ...(unit !== undefined && { service: { kind: 'systemd', unit } }),
      ...(link !== undefined && { package: { kind: 'directory', link } }),
      ...(link === undefined &&
        name !== undefined && { package: { kind: one('rpm') === undefined ? 'apt' : 'dnf', name } }),
      ...(file !== undefined && {
        package: { kind: 'file', path: file, ...(from !== undefined && { from }) },
      }),
      ...(dataDir !== undefined && { dataDir }),
      ...(one('user') !== undefined && { user: one('user') }),
      ...(one('apart') !== undefined && { record: `${one('apart') ?? ''}/.rollgate` }),
    },
    artifacts,
    decide,
  };
}
