import type { ArtifactSpec, PackageArtifact } from '../../../../core/index.js';
import { loadScript } from '../../../shell/load-script.js';
import { outputLines, taggedValues } from '../../../shell/output.js';
import { sha256Hex } from '../../artifact-digest.js';
import { type ArtifactState, unavailable } from '../../verify-artifact.js';
import type { InstalledNode } from '../node.js';
import { requireSuccess } from '../errors.js';
import {
  exactPackages,
  fetchCommand,
  fetchCommands,
  installCommand,
  repairCommand,
  restoreCommand,
} from '../access.js';
import { checkPermissions } from '../permissions.js';
import type { PackageSettings } from '../settings.js';
import { checkAvailability, repackInstaller } from './apt-availability.js';
import {
  checkDependents,
  notDeclared,
  notFetched,
  notInstalled,
  notOffered,
  declareRemedy,
  wrongVersion,
} from './exact-packages.js';
import { runInstaller, type Installer } from './installer.js';

const listDependents = `${loadScript(import.meta.url, './deb-dependents.sh')}\ndeb_dependents "$1"`;
const simulateScript = loadScript(import.meta.url, './apt-simulate.sh');
const versionsScript = loadScript(import.meta.url, './apt-versions.sh');
const fetchScript = loadScript(import.meta.url, './apt-fetch.sh');
const installScript = loadScript(import.meta.url, './apt-install.sh');
const notInstallableCode = 44;

/** Extracts the upstream version, such as `17.10` from `1:17.10-1.pgdg12+1`. */
const upstreamVersion = (version: string): string | undefined =>
  /^(?:\d+:)?(\d+(?:\.\d+){0,3})/.exec(version.trim())?.[1];

/** See https://manpages.debian.org/bookworm/apt/apt-get.8.en.html. */
export const apt = (host: InstalledNode, { name }: Extract<PackageSettings, { kind: 'apt' }>): Installer => ({
  async installed() {
    // The script prints nothing if the package is not installed.
    const script = `dpkg-query -W -f '\${db:Status-Status} \${Version}\\n' "$1" 2>/dev/null | sed -n 's/^installed //p'`;
    return upstreamVersion(await host.query('query the installed version', script, [name]));
  },

  async listVersions() {
    const parse = (output: string): string[] =>
      taggedValues(output, 'available').flatMap((exact) => upstreamVersion(exact) ?? []);
    const { code, stdout, stderr } = await host.asLogin(versionsScript, [name, 'fresh'], 120_000);
    const versions = parse(stdout.toString('utf8'));
    // If a repository is unreachable, `apt-get update` prints a warning but exits with 0.
    const warning = /Failed to fetch .*/.exec(stderr)?.[0];
    if (code === 0 && warning === undefined) return { versions };
    const action = `list the available versions of ${name}`;
    const existing = parse(await host.query(action, versionsScript, [name, 'existing'], 120_000));
    return { versions: [...versions, ...existing], refreshError: warning ?? stderr.trim() };
  },

  inspect: (version, artifact) => inspect(host, name, version, artifact),

  async fetch(version, artifact) {
    // The script downloads a new version, or saves the `installed` one for a rollback, with dpkg-repack if no
    // repository provides it anymore.
    const state = await inspect(host, name, version, artifact);
    if (artifact.packages === undefined || (state.kind === 'ok' && state.fetch === undefined)) return;
    const args = [
      String(await isInstalled(host, artifact)),
      Object.keys(artifact.packages).sort().join(' '),
      (await repackInstaller(host)).join(' '),
    ];
    const { code, output } = await runInstaller(host, fetchScript, [...args, ...fetchCommand(artifact)]);
    if (code === 0) return;
    throw notFetched(host, exactPackages(artifact), output);
  },

  async install(version, artifact, ensureStopped) {
    if (artifact?.packages === undefined) throw notDeclared(host.node, version);
    if (await isInstalled(host, artifact)) return;
    // The script uses the repair and restore commands only if apt fails.
    await ensureStopped();
    const args = [
      repairCommand.join(' '),
      restoreCommand(artifact).join(' '),
      exactPackages(artifact).join(' '),
      (await repackInstaller(host)).join(' '),
      ...installCommand(artifact),
    ];
    const { output } = await runInstaller(host, installScript, args);
    if (await isInstalled(host, artifact)) return;
    throw notInstalled(host, exactPackages(artifact), output);
  },
});

async function inspect(
  host: InstalledNode,
  name: string,
  version: string,
  declared: ArtifactSpec | undefined,
): Promise<ArtifactState> {
  const artifact = declared?.packages === undefined ? await findPackages(host, name, version) : declared;
  if (artifact === undefined) return notOffered(name, version, 'apt-cache madison');
  const wanted = exactPackages(artifact);
  const listedVersion = upstreamVersion(artifact.packages[name] ?? '');
  if (listedVersion !== version) return wrongVersion(name, version, listedVersion);
  const dependents = await host.query(`list the packages that depend on ${name}`, listDependents, [name]);
  const incomplete = checkDependents(name, outputLines(dependents), artifact);
  if (incomplete) return incomplete;
  const result = await host.asLogin(simulateScript, wanted, 120_000);
  if (result.code === notInstallableCode) {
    return unavailable(
      `apt cannot install ${wanted.join(' ')} on the host: ${result.stderr}`,
      'Add a repository that provides these packages to the host, or correct the package versions in spec.artifacts',
    );
  }
  const action = `check the availability of ${wanted.join(' ')}`;
  const output = requireSuccess(host, action, result).stdout.toString();
  const lines = outputLines(output);
  const kilobytes = (key: string): number[] => taggedValues(output, key).map(Number);
  const needed = kilobytes('size').reduce((sum, size) => sum + size, 0);
  const free = Math.min(...kilobytes('free'));
  if (free < needed) {
    const problem = `installing ${wanted.join(' ')} requires ${needed} kB in /usr and /var, but only ${free} kB is free`;
    return unavailable(problem, 'Free up disk space on the host, for example with "apt-get clean"');
  }
  // apt prints each package's URI in quotes, such as `'http://…'`. Only `file:` and `copy:` are local.
  const sources = {
    installed: await isInstalled(host, artifact),
    cached: lines.includes('cached'),
    remote: lines.includes('outdated-lists') || lines.some((line) => /^'(?!file:|copy:)/.test(line)),
    withdrawn: lines.flatMap((line) => /^Reinstallation of (\S+) is not possible/.exec(line)?.[1] ?? []),
  };
  // The sudoers rules are generated from the declared versions, so they may not cover a detected one.
  if (artifact !== declared) {
    const commands = [installCommand(artifact), ...(sources.remote ? fetchCommands(artifact) : [])];
    const denied = await checkPermissions(host, commands);
    if (denied.length > 0) return { kind: 'undeclared', remedy: declareRemedy(version, artifact) };
  }
  const availability = await checkAvailability(host, artifact, sources);
  if (availability.kind !== 'on-host' && availability.kind !== 'needs-staging') return availability;
  const sums = lines.filter((line) => line.startsWith('sum ')).join('\n');
  return {
    kind: 'ok',
    sha256: sha256Hex(sums),
    ...(artifact !== declared && { packages: artifact.packages }),
    ...(availability.kind === 'needs-staging' && { fetch: true }),
  };
}

async function findPackages(
  host: InstalledNode,
  name: string,
  version: string,
): Promise<PackageArtifact | undefined> {
  const action = `list the available versions of ${name}`;
  for (const lists of ['existing', 'fresh']) {
    const output = await host.query(action, versionsScript, [name, lists], 120_000);
    const exact = taggedValues(output, 'available').find(
      (candidate) => upstreamVersion(candidate) === version,
    );
    const names = [name, ...taggedValues(output, 'dependent')];
    if (exact !== undefined) return { packages: Object.fromEntries(names.map((pkg) => [pkg, exact])) };
  }
  return undefined;
}

async function isInstalled(host: InstalledNode, artifact: PackageArtifact): Promise<boolean> {
  const script = `dpkg-query -W -f '\${db:Status-Status} \${Package}=\${Version}\\n' "$@" 2>/dev/null || true`;
  const output = await host.query('list the installed packages', script, Object.keys(artifact.packages));
  return exactPackages(artifact).every((spec) => taggedValues(output, 'installed').includes(spec));
}
