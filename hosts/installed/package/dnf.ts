import type { ArtifactSpec, PackageArtifact } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import { outputLines } from '../../../shell/output.js';
import { sha256Hex } from '../../artifact-digest.js';
import { type ArtifactState, unavailable } from '../../verify-artifact.js';
import type { Machine } from '../machine.js';
import { asPermitted, missingRights } from '../rights.js';
import type { RootCommand } from '../root-command.js';
import type { PackageSettings } from '../settings.js';
import {
  exactRpms,
  fetchRpms,
  installRemaker,
  keepRpms,
  keptRpms,
  lockCommands,
  remakeRpms,
  restoreRpms,
  tryRpms,
} from './dnf-commands.js';
import { undeclaredDependencies, unsupportedDnf } from './dnf-checks.js';
import {
  checkDependents,
  notDeclared,
  notFetched,
  notInstalled,
  notOffered,
  toDeclare,
  wrongVersion,
} from './exact-packages.js';
import { installAsRoot, installing, type Package } from './package.js';

const belongsTo = program(import.meta.url, './belongs-to.sh');
const install = program(import.meta.url, './dnf-install.sh');
const listOffered = `${program(import.meta.url, './offered.sh')}\noffered "$@"`;

/** `1:17.10-1PGDG.rhel9` → `17.10` */
const versionOf = (exact: string): string => exact.replace(/^\d+:/, '').replace(/-[^-]*$/, '');

/** Packages of RHEL, Rocky Linux and AlmaLinux, with dnf 4: https://dnf.readthedocs.io */
export const dnf = (machine: Machine, { name }: Extract<PackageSettings, { kind: 'dnf' }>): Package => ({
  async installed() {
    const [exact, ...others] = await versionsOf(machine, [name]);
    // Both are there where an installation was cut off.
    return exact === undefined || others.length > 0 ? undefined : versionOf(exact.slice(name.length + 1));
  },

  async inspect(version, artifact) {
    const found = await look(machine, name, version, artifact);
    return found.kind === 'to-fetch' ? found.state : found;
  },

  fetch: (version, artifact) => fetch(machine, name, version, artifact),

  async install(version, artifact, stopped) {
    if (artifact?.packages === undefined) throw notDeclared(machine.node, version);
    if (await isInstalled(machine, artifact)) return;
    await stopped();
    // It may have been removed since.
    if (!(await isKept(machine, artifact))) await fetch(machine, name, version, artifact);
    const names = Object.keys(artifact.packages).join(' ');
    const [restore = [], [, , offline = ''] = []] = await asPermitted(machine, [
      restoreRpms(artifact),
      ...lockCommands([name]),
    ]);
    const words = [names, offline, ...restore];
    const { said } = await installing(machine, install, words);
    if (await isInstalled(machine, artifact)) return;
    throw notInstalled(machine, exactRpms(artifact), said);
  },
});

async function fetch(machine: Machine, name: string, version: string, artifact: ArtifactSpec): Promise<void> {
  if (artifact.packages === undefined) return;
  const found = await look(machine, name, version, artifact);
  if (found.kind === 'ok') return;
  const wanted = exactRpms(artifact);
  if (found.kind !== 'to-fetch') {
    const why = found.kind === 'missing' ? `${found.seen}. ${found.remedy}.` : undefined;
    throw notFetched(machine, wanted, why ?? ('reason' in found ? found.reason : found.kind));
  }
  const commands = [...found.commands, restoreRpms(artifact, '--test')];
  const { code, said } = await installAsRoot(machine, commands);
  if (code !== 0 || !(await isKept(machine, artifact))) throw notFetched(machine, wanted, said);
}

/** `commands` of root get packages to where they are kept. */
type Found =
  | ArtifactState
  | { readonly kind: 'to-fetch'; readonly state: ArtifactState; readonly commands: readonly RootCommand[] };

async function look(
  machine: Machine,
  name: string,
  version: string,
  declared: ArtifactSpec | undefined,
): Promise<Found> {
  const unsupported = await unsupportedDnf(machine);
  if (unsupported) return unsupported;
  const artifact = declared?.packages === undefined ? await offeredThere(machine, name, version) : declared;
  if (artifact === undefined) return notOffered(name, version, 'dnf list --refresh --showduplicates');
  const named = versionOf(artifact.packages[name] ?? '');
  if (named !== version) return wrongVersion(name, version, named);
  const incomplete = checkDependents(name, await together(machine, name), artifact);
  if (incomplete) return incomplete;
  if (artifact !== declared) {
    const lacking = await missingRights(machine, [restoreRpms(artifact), tryRpms(artifact)]);
    if (lacking.length > 0) return { kind: 'undeclared', remedy: toDeclare(version, artifact) };
  }
  return planStaging(machine, artifact, {
    kind: 'ok',
    sha256: sha256Hex(exactRpms(artifact).join(' ')),
    ...(artifact !== declared && { packages: artifact.packages }),
  });
}

/** Runs a trial installation. If the packages are not staged yet, determines how to download or rebuild them. */
async function planStaging(
  machine: Machine,
  artifact: PackageArtifact,
  ok: Extract<ArtifactState, { kind: 'ok' }>,
): Promise<Found> {
  const wanted = exactRpms(artifact).join(' ');
  // dnf downloads an installed package only for a reinstallation.
  const way = (await isInstalled(machine, artifact)) ? 'reinstall' : 'install';
  const areKept = await isKept(machine, artifact);
  const [test = []] = await asPermitted(machine, [
    areKept ? restoreRpms(artifact, '--test') : tryRpms(artifact),
  ]);
  const answer = await machine.asLogin('as_root "$@"', test, tryMs);
  if (answer.code === 0 && areKept) return ok;
  const said = `${answer.stdout.toString('utf8')}${answer.stderr}`.trim().slice(-1000);
  if (/^sudo(?:-rs)?: /m.test(said))
    return { kind: 'unknown', reason: `could not run dnf on the host: ${said}` };
  const dependencies = undeclaredDependencies(artifact, answer.stdout.toString('utf8'));
  if (dependencies) return dependencies;
  const isOffered =
    // What is installed may have been dropped since the machine has heard of it.
    (way === 'install' && (answer.code === 0 || /cache-?only/i.test(said))) ||
    (!areKept && (await areOffered(machine, artifact)));
  if (areKept || (!isOffered && way === 'install')) {
    return unavailable(
      `${wanted} cannot be installed on the host: ${said}`,
      `Fix the reported problem, add a repository that provides these packages, or copy the RPM files to ${keptRpms(artifact)}`,
    );
  }
  const commands = isOffered
    ? [fetchRpms(way, artifact), ...keepRpms(artifact)]
    : await remaking(machine, artifact);
  if (commands === undefined) {
    return unavailable(
      `the host's repositories no longer provide the installed packages (${wanted}), and rpmrebuild is not available to rebuild them from the installed files`,
      `Enable EPEL on the host so that the run can install rpmrebuild. On Rocky Linux and AlmaLinux, run "dnf install epel-release". For RHEL, see https://docs.fedoraproject.org/en-US/epel/. Alternatively, copy the RPM files to ${keptRpms(artifact)}`,
    );
  }
  const [lacking] = await missingRights(machine, commands);
  if (!lacking) return { kind: 'to-fetch', state: { ...ok, fetch: true }, commands };
  return unavailable(
    `${wanted} must first be ${isOffered ? 'downloaded' : 'rebuilt from the installed files'}, but ${lacking.message}`,
    `${lacking.remedy.replace(/\.$/, '')}. Alternatively, copy the RPM files to ${keptRpms(artifact)}`,
  );
}

/** What makes them anew of their installed files. `undefined`: nothing there can, and no repository has what could. */
async function remaking(
  machine: Machine,
  artifact: PackageArtifact,
): Promise<readonly RootCommand[] | undefined> {
  const script = 'command -v rpmrebuild || dnf repoquery -q rpmrebuild';
  const found = (await machine.asLogin(script, [], tryMs)).stdout.toString('utf8').trim();
  if (found === '') return undefined;
  return [...(found.startsWith('/') ? [] : [installRemaker]), ...remakeRpms(artifact)];
}

/** How long dnf may take to try an installation, ms. */
const tryMs = 120_000;

async function isKept(machine: Machine, artifact: PackageArtifact): Promise<boolean> {
  const script =
    'place=$1; shift; for name; do find "$place" -name "$name.*.rpm" 2>/dev/null | grep -q . || exit; done';
  const files = exactRpms(artifact).map((one) => one.replace(/-\d+:/, '-'));
  return (await machine.asLogin(script, [keptRpms(artifact), ...files])).code === 0;
}

/** By repositories as they are now: what the machine has heard of them may be old. */
async function areOffered(machine: Machine, artifact: PackageArtifact): Promise<boolean> {
  const names = Object.keys(artifact.packages);
  const answer = await machine.asLogin(listOffered, names, tryMs);
  const lines = answer.stdout.toString('utf8').split('\n');
  return exactRpms(artifact).every((one) => lines.includes(one.replace(/-0:/, '-')));
}

/** The packages of a version as the machine has or offers them. `undefined`: nobody offers it. */
async function offeredThere(
  machine: Machine,
  name: string,
  version: string,
): Promise<PackageArtifact | undefined> {
  const [installed = ''] = await versionsOf(machine, [name]);
  const output = await machine.query(`list the available versions of ${name}`, listOffered, [name], 60_000);
  // What runs counts, then the newest build.
  const exact = [installed, ...outputLines(output)]
    .map((line) => line.slice(name.length + 1))
    .find((each) => versionOf(each) === version);
  if (exact === undefined) return undefined;
  const names = await together(machine, name);
  return { packages: Object.fromEntries(names.map((each) => [each, exact])) };
}

async function together(machine: Machine, name: string): Promise<string[]> {
  const action = `list the packages that must match the version of ${name}`;
  return (await machine.query(action, `${belongsTo}\nbelongs_to "$1"`, [name])).trim().split('\n');
}

/** `NAME=VERSION` of what is installed of these, each once. */
async function versionsOf(machine: Machine, names: readonly string[]): Promise<string[]> {
  const script = `rpm -qa --qf '%{NAME}=%{EVR}\\n' "$@" | sed 's/=0:/=/' | sort -u`;
  return outputLines(await machine.query('list the installed packages', script, names));
}

async function isInstalled(machine: Machine, { packages }: PackageArtifact): Promise<boolean> {
  const found = await versionsOf(machine, Object.keys(packages));
  const wanted = Object.entries(packages).map(([name, version]) => `${name}=${version.replace(/^0:/, '')}`);
  return found.length === wanted.length && wanted.every((one) => found.includes(one));
}
