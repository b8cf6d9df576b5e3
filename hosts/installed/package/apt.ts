import type { ArtifactSpec, PackageArtifact } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import { outputLines, taggedValues } from '../../../shell/output.js';
import { sha256Hex } from '../../artifact-digest.js';
import { type ArtifactState, unavailable } from '../../verify-artifact.js';
import type { Machine } from '../machine.js';
import { must } from '../unknown.js';
import {
  exactPackages,
  fetchCommand,
  fetchCommands,
  installCommand,
  repairCommand,
  restoreCommand,
} from '../access.js';
import { missingRights } from '../rights.js';
import type { PackageSettings } from '../settings.js';
import { supplyOf, repackInstaller } from './apt-supply.js';
import {
  checkDependents,
  notDeclared,
  notFetched,
  notInstalled,
  notOffered,
  toDeclare,
  wrongVersion,
} from './exact-packages.js';
import { installing, type Package } from './package.js';

const listDependents = `${program(import.meta.url, './bound-to.sh')}\nbound_to "$1"`;
const look = program(import.meta.url, './apt-look.sh');
const offers = program(import.meta.url, './apt-offers.sh');
const fetch = program(import.meta.url, './apt-fetch.sh');
const install = program(import.meta.url, './apt-install.sh');

/** `1:17.10-1.pgdg12+1` → `17.10` */
const upstreamVersion = (version: string): string | undefined =>
  /^(?:\d+:)?(\d+(?:\.\d+){0,3})/.exec(version.trim())?.[1];

/** Debian's packages: https://manpages.debian.org/bookworm/apt/apt-get.8.en.html */
export const apt = (machine: Machine, { name }: Extract<PackageSettings, { kind: 'apt' }>): Package => ({
  async installed() {
    // It says nothing where the package is not installed.
    const script = `dpkg-query -W -f '\${db:Status-Status} \${Version}\\n' "$1" 2>/dev/null | sed -n 's/^installed //p'`;
    return upstreamVersion(await machine.query('query the installed version', script, [name]));
  },

  inspect: (version, artifact) => inspect(machine, name, version, artifact),

  async fetch(version, artifact) {
    const state = await inspect(machine, name, version, artifact);
    if (artifact.packages === undefined || (state.kind === 'ok' && state.fetch === undefined)) return;
    const words = [
      (await isInstalled(machine, artifact)) ? 'installed' : '',
      exactPackages(artifact).join(' '),
      (await repackInstaller(machine)).join(' '),
    ];
    const { code, said } = await installing(machine, fetch, [...words, ...fetchCommand(artifact)]);
    if (code === 0) return;
    throw notFetched(machine, exactPackages(artifact), said);
  },

  async install(version, artifact, stopped) {
    if (artifact?.packages === undefined) throw notDeclared(machine.node, version);
    if (await isInstalled(machine, artifact)) return;
    await stopped();
    const words = [
      repairCommand.join(' '),
      restoreCommand(artifact).join(' '),
      exactPackages(artifact).join(' '),
      (await repackInstaller(machine)).join(' '),
      ...installCommand(artifact),
    ];
    const { said } = await installing(machine, install, words);
    if (await isInstalled(machine, artifact)) return;
    throw notInstalled(machine, exactPackages(artifact), said);
  },
});

async function inspect(
  machine: Machine,
  name: string,
  version: string,
  declared: ArtifactSpec | undefined,
): Promise<ArtifactState> {
  const artifact = declared?.packages === undefined ? await offered(machine, name, version) : declared;
  if (artifact === undefined) return notOffered(name, version, 'apt-cache madison');
  const wanted = exactPackages(artifact);
  const named = upstreamVersion(artifact.packages[name] ?? '');
  if (named !== version) return wrongVersion(name, version, named);
  const dependents = await machine.query(`list the packages that depend on ${name}`, listDependents, [name]);
  const incomplete = checkDependents(name, outputLines(dependents), artifact);
  if (incomplete) return incomplete;
  const answer = await machine.asLogin(look, wanted, 120_000);
  if (answer.code === 44) {
    return unavailable(
      `apt cannot install ${wanted.join(' ')} on the host: ${answer.stderr}`,
      'Add a repository that provides these packages to the host, or correct the package versions in spec.artifacts',
    );
  }
  const output = must(machine, `check the availability of ${wanted.join(' ')}`, answer).stdout.toString();
  const lines = outputLines(output);
  const kilobytes = (key: string): number[] => taggedValues(output, key).map(Number);
  const needed = kilobytes('size').reduce((sum, one) => sum + one, 0);
  const free = Math.min(...kilobytes('free'));
  if (free < needed) {
    const seen = `installing ${wanted.join(' ')} requires ${needed} kB in /usr and /var, but only ${free} kB is free`;
    return unavailable(seen, 'Free up disk space on the host, for example with "apt-get clean"');
  }
  const offer = {
    installed: await isInstalled(machine, artifact),
    kept: lines.includes('kept'),
    remote: lines.includes('stale') || lines.some((line) => /^'(?!file:|copy:)/.test(line)),
    gone: lines.flatMap((line) => /^Reinstallation of (\S+) is not possible/.exec(line)?.[1] ?? []),
  };
  if (artifact !== declared) {
    const wanted = [installCommand(artifact), ...(offer.remote ? fetchCommands(artifact) : [])];
    const lacking = await missingRights(machine, wanted);
    if (lacking.length > 0) return { kind: 'undeclared', remedy: toDeclare(version, artifact) };
  }
  const supply = await supplyOf(machine, artifact, offer);
  if (typeof supply !== 'string') return supply;
  const sums = lines.filter((line) => line.startsWith('sum ')).join('\n');
  return {
    kind: 'ok',
    sha256: sha256Hex(sums),
    ...(artifact !== declared && { packages: artifact.packages }),
    ...(supply === 'to-fetch' && { fetch: true }),
  };
}

/** The packages of a version as the machine has or offers them. `undefined`: nobody offers it. */
async function offered(
  machine: Machine,
  name: string,
  version: string,
): Promise<PackageArtifact | undefined> {
  const action = `list the available versions of ${name}`;
  for (const lists of ['', 'fresh']) {
    const output = await machine.query(action, offers, [name, lists], 120_000);
    const exact = taggedValues(output, 'offered').find((one) => upstreamVersion(one) === version);
    const names = [name, ...taggedValues(output, 'bound')];
    if (exact !== undefined) return { packages: Object.fromEntries(names.map((each) => [each, exact])) };
  }
  return undefined;
}

async function isInstalled(machine: Machine, artifact: PackageArtifact): Promise<boolean> {
  const script = `dpkg-query -W -f '\${db:Status-Status} \${Package}=\${Version}\\n' "$@" 2>/dev/null || true`;
  const output = await machine.query('list the installed packages', script, Object.keys(artifact.packages));
  return exactPackages(artifact).every((one) => taggedValues(output, 'installed').includes(one));
}
