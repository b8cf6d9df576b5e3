import { createHash } from 'node:crypto';
import type { ArtifactReport, ArtifactSpec, EffectContext, PackageArtifact } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import type { Machine } from '../machine.js';
import { asPermitted, missingRights } from '../rights.js';
import type { PackageSettings } from '../settings.js';
import { must } from '../unknown.js';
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
import { notDeclared, notFetched, notInstalled, toDeclare } from './exact-packages.js';
import { installAsRoot, installing, type Package } from './package.js';

const belongsTo = program(import.meta.url, './belongs-to.sh');
const install = program(import.meta.url, './dnf-install.sh');
const offered = program(import.meta.url, './offered.sh');

/** `1:17.10-1PGDG.rhel9` → `17.10` */
const versionOf = (exact: string): string => exact.replace(/^\d+:/, '').replace(/-[^-]*$/, '');

/** Packages of RHEL, Rocky Linux and AlmaLinux, with dnf 4: https://dnf.readthedocs.io */
export const dnf = ({ name }: Extract<PackageSettings, { kind: 'dnf' }>): Package => ({
  async installed(machine, ctx) {
    const [exact, ...others] = await versionsOf(machine, [name], ctx);
    // Both are there where an installation was cut off.
    return exact === undefined || others.length > 0 ? undefined : versionOf(exact.slice(name.length + 1));
  },

  async inspect(machine, version, artifact, ctx) {
    const found = await look(machine, name, version, artifact, ctx);
    return found.kind === 'to-fetch' ? found.state : found;
  },

  fetch: (machine, version, artifact, ctx) => fetch(machine, name, version, artifact, ctx),

  async install(machine, version, artifact, stopped, ctx) {
    if (artifact?.packages === undefined) throw notDeclared(machine.node, version);
    if (await isInstalled(machine, artifact, ctx)) return;
    await stopped();
    // It may have been removed since.
    if (!(await isKept(machine, artifact, ctx))) await fetch(machine, name, version, artifact, ctx);
    const names = Object.keys(artifact.packages).join(' ');
    const [restore = [], [, , offline = ''] = []] = await asPermitted(
      machine,
      [restoreRpms(artifact), ...lockCommands([name])],
      ctx,
    );
    const words = [names, offline, ...restore];
    const { said } = await installing(machine, install, words, ctx);
    if (await isInstalled(machine, artifact, ctx)) return;
    throw notInstalled(machine.node, 'dnf', exactRpms(artifact), said);
  },
});

async function fetch(
  machine: Machine,
  name: string,
  version: string,
  artifact: ArtifactSpec,
  ctx: EffectContext,
): Promise<void> {
  if (artifact.packages === undefined) return;
  const found = await look(machine, name, version, artifact, ctx);
  if (found.kind === 'ok') return;
  const wanted = exactRpms(artifact);
  if (found.kind !== 'to-fetch') {
    const why = found.kind === 'missing' ? `${found.seen}. ${found.remedy}.` : undefined;
    throw notFetched(machine.node, wanted, why ?? ('reason' in found ? found.reason : found.kind));
  }
  const commands = [...found.commands, restoreRpms(artifact, '--test')];
  const { code, said } = await installAsRoot(machine, commands, ctx);
  if (code !== 0 || !(await isKept(machine, artifact, ctx))) throw notFetched(machine.node, wanted, said);
}

type State = ArtifactReport['state'];
type Commands = readonly (readonly string[])[];

/** `commands` of root get packages to where they are kept. */
type Found = State | { readonly kind: 'to-fetch'; readonly state: State; readonly commands: Commands };

async function look(
  machine: Machine,
  name: string,
  version: string,
  declared: ArtifactSpec | undefined,
  ctx: EffectContext,
): Promise<Found> {
  const unsupported = await unsupportedDnf(machine, ctx);
  if (unsupported) return unsupported;
  const artifact =
    declared?.packages === undefined ? await offeredThere(machine, name, version, ctx) : declared;
  if (artifact === undefined) {
    const seen = `no repository configured on the host provides ${name} ${version}`;
    const remedy = `Add a repository that provides ${name} ${version} to the host ("dnf list --refresh --showduplicates ${name}" lists the available versions)`;
    return { kind: 'missing', seen, remedy };
  }
  const named = versionOf(artifact.packages[name] ?? '');
  if (named !== version) {
    const reason = `the spec.artifacts entry for ${version} specifies ${named === '' ? 'no version' : `version ${named}`} of package ${name}`;
    return { kind: 'unknown', reason };
  }
  // dnf would take them along, and nobody would have looked whether it can bring them back.
  const forgotten = (await together(machine, name, ctx)).filter(
    (one) => artifact.packages[one] === undefined,
  );
  if (forgotten.length > 0) {
    const seen = `${forgotten.join(', ')} must be upgraded together with ${name} because of an exact version dependency`;
    return {
      kind: 'missing',
      seen,
      remedy: `Add ${forgotten.join(', ')} to the package list of each version in spec.artifacts`,
    };
  }
  if (artifact !== declared) {
    const lacking = await missingRights(machine, [restoreRpms(artifact), tryRpms(artifact)], ctx);
    if (lacking.length > 0) return { kind: 'undeclared', remedy: toDeclare(version, artifact) };
  }
  const wanted = exactRpms(artifact).join(' ');
  const ok = {
    kind: 'ok' as const,
    sha256: createHash('sha256').update(wanted).digest('hex'),
    ...(artifact !== declared && { packages: artifact.packages }),
  };
  const way = await wayTo(machine, artifact, ctx);
  const areKept = await isKept(machine, artifact, ctx);
  const [test = []] = await asPermitted(
    machine,
    [areKept ? restoreRpms(artifact, '--test') : tryRpms(artifact)],
    ctx,
  );
  const answer = await machine.asLogin('as_root "$@"', test, ctx, tryMs);
  if (answer.code === 0 && areKept) return ok;
  const said = `${answer.stdout.toString('utf8')}${answer.stderr}`.trim().slice(-1000);
  if (/^sudo(?:-rs)?: /m.test(said))
    return { kind: 'unknown', reason: `could not run dnf on the host: ${said}` };
  const dependencies = undeclaredDependencies(artifact, answer.stdout.toString('utf8'));
  if (dependencies) return dependencies;
  const isOffered =
    // What is installed may have been dropped since the machine has heard of it.
    (way === 'install' && (answer.code === 0 || /cache-?only/i.test(said))) ||
    (!areKept && (await areOffered(machine, artifact, ctx)));
  if (areKept || (!isOffered && way === 'install')) {
    return {
      kind: 'missing',
      seen: `${wanted} cannot be installed on the host: ${said}`,
      remedy: `Fix the reported problem, add a repository that provides these packages, or copy the RPM files to ${keptRpms(artifact)}`,
    };
  }
  const commands = isOffered
    ? [fetchRpms(way, artifact), ...keepRpms(artifact)]
    : await remaking(machine, artifact, ctx);
  if (commands === undefined) {
    return {
      kind: 'missing',
      seen: `the host's repositories no longer provide the installed packages (${wanted}), and rpmrebuild is not available to rebuild them from the installed files`,
      remedy: `Enable EPEL on the host so that the run can install rpmrebuild. On Rocky Linux and AlmaLinux, run "dnf install epel-release". For RHEL, see https://docs.fedoraproject.org/en-US/epel/. Alternatively, copy the RPM files to ${keptRpms(artifact)}`,
    };
  }
  const [lacking] = await missingRights(machine, commands, ctx);
  if (!lacking) return { kind: 'to-fetch', state: { ...ok, fetch: true }, commands };
  return {
    kind: 'missing',
    seen: `${wanted} must first be ${isOffered ? 'downloaded' : 'rebuilt from the installed files'}, but ${lacking.message}`,
    remedy: `${lacking.remedy.replace(/\.$/, '')}. Alternatively, copy the RPM files to ${keptRpms(artifact)}`,
  };
}

/** What makes them anew of their installed files. `undefined`: nothing there can, and no repository has what could. */
async function remaking(
  machine: Machine,
  artifact: PackageArtifact,
  ctx: EffectContext,
): Promise<Commands | undefined> {
  const script = 'command -v rpmrebuild || dnf repoquery -q rpmrebuild';
  const found = (await machine.asLogin(script, [], ctx, tryMs)).stdout.toString('utf8').trim();
  if (found === '') return undefined;
  return [...(found.startsWith('/') ? [] : [installRemaker]), ...remakeRpms(artifact)];
}

/** How long dnf may take to try an installation, ms. */
const tryMs = 120_000;

async function isKept(machine: Machine, artifact: PackageArtifact, ctx: EffectContext): Promise<boolean> {
  const script =
    'place=$1; shift; for name; do find "$place" -name "$name.*.rpm" 2>/dev/null | grep -q . || exit; done';
  const files = exactRpms(artifact).map((one) => one.replace(/-\d+:/, '-'));
  return (await machine.asLogin(script, [keptRpms(artifact), ...files], ctx)).code === 0;
}

/** By repositories as they are now: what the machine has heard of them may be old. */
async function areOffered(machine: Machine, artifact: PackageArtifact, ctx: EffectContext): Promise<boolean> {
  const names = Object.keys(artifact.packages);
  const answer = await machine.asLogin(`${offered}\noffered "$@"`, names, ctx, tryMs);
  const lines = answer.stdout.toString('utf8').split('\n');
  return exactRpms(artifact).every((one) => lines.includes(one.replace(/-0:/, '-')));
}

/** What is installed already is fetched by being installed again. */
const wayTo = async (
  machine: Machine,
  artifact: PackageArtifact,
  ctx: EffectContext,
): Promise<'install' | 'reinstall'> =>
  (await isInstalled(machine, artifact, ctx)) ? 'reinstall' : 'install';

/** The packages of a version as the machine has or offers them. `undefined`: nobody offers it. */
async function offeredThere(
  machine: Machine,
  name: string,
  version: string,
  ctx: EffectContext,
): Promise<PackageArtifact | undefined> {
  const [installed = ''] = await versionsOf(machine, [name], ctx);
  const answer = await machine.asLogin(`${offered}\noffered "$1"`, [name], ctx, 60_000);
  const lines = must(machine, `list the available versions of ${name}`, answer)
    .stdout.toString('utf8')
    .trim()
    .split('\n');
  // What runs counts, then the newest build.
  const exact = [installed, ...lines]
    .map((line) => line.slice(name.length + 1))
    .find((each) => versionOf(each) === version);
  if (exact === undefined) return undefined;
  const names = await together(machine, name, ctx);
  return { packages: Object.fromEntries(names.map((each) => [each, exact])) };
}

async function together(machine: Machine, name: string, ctx: EffectContext): Promise<string[]> {
  const answer = await machine.asLogin(`${belongsTo}\nbelongs_to "$1"`, [name], ctx);
  return must(machine, `list the packages that must match the version of ${name}`, answer)
    .stdout.toString('utf8')
    .trim()
    .split('\n');
}

/** `NAME=VERSION` of what is installed of these, each once. */
async function versionsOf(machine: Machine, names: readonly string[], ctx: EffectContext): Promise<string[]> {
  const script = `rpm -qa --qf '%{NAME}=%{EVR}\\n' "$@" | sed 's/=0:/=/' | sort -u`;
  const answer = must(machine, 'list the installed packages', await machine.asLogin(script, names, ctx));
  return answer.stdout.toString('utf8').split('\n').filter(Boolean);
}

async function isInstalled(
  machine: Machine,
  { packages }: PackageArtifact,
  ctx: EffectContext,
): Promise<boolean> {
  const found = await versionsOf(machine, Object.keys(packages), ctx);
  const wanted = Object.entries(packages).map(([name, version]) => `${name}=${version.replace(/^0:/, '')}`);
  return found.length === wanted.length && wanted.every((one) => found.includes(one));
}
