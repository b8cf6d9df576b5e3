import { createHash } from 'node:crypto';
import type { ArtifactReport, ArtifactSpec, EffectContext, PackageArtifact } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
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
import { notDeclared, notFetched, notInstalled, toDeclare } from './exact-packages.js';
import { installing, type Package } from './package.js';

const boundTo = program(import.meta.url, './bound-to.sh');
const look = program(import.meta.url, './apt-look.sh');
const offers = program(import.meta.url, './apt-offers.sh');
const fetch = program(import.meta.url, './apt-fetch.sh');
const install = program(import.meta.url, './apt-install.sh');

/** `1:17.10-1.pgdg12+1` → `17.10` */
const upstreamVersion = (version: string): string | undefined =>
  /^(?:\d+:)?(\d+(?:\.\d+){0,3})/.exec(version.trim())?.[1];

/** Debian's packages: https://manpages.debian.org/bookworm/apt/apt-get.8.en.html */
export const apt = ({ name }: Extract<PackageSettings, { kind: 'apt' }>): Package => ({
  async installed(machine, ctx) {
    // It says nothing where the package is not installed.
    const script = `dpkg-query -W -f '\${db:Status-Status} \${Version}\\n' "$1" 2>/dev/null | sed -n 's/^installed //p'`;
    const answer = must(machine, 'query the installed version', await machine.asLogin(script, [name], ctx));
    return upstreamVersion(answer.stdout.toString('utf8'));
  },

  inspect: (machine, version, artifact, ctx) => inspect(machine, name, version, artifact, ctx),

  async fetch(machine, version, artifact, ctx) {
    const state = await inspect(machine, name, version, artifact, ctx);
    if (artifact.packages === undefined || (state.kind === 'ok' && state.fetch === undefined)) return;
    const words = [
      (await isInstalled(machine, artifact, ctx)) ? 'installed' : '',
      exactPackages(artifact).join(' '),
      (await repackInstaller(machine, ctx)).join(' '),
    ];
    const { code, said } = await installing(machine, fetch, [...words, ...fetchCommand(artifact)], ctx);
    if (code === 0) return;
    throw notFetched(machine.node, exactPackages(artifact), said);
  },

  async install(machine, version, artifact, stopped, ctx) {
    if (artifact?.packages === undefined) throw notDeclared(machine.node, version);
    if (await isInstalled(machine, artifact, ctx)) return;
    await stopped();
    const words = [
      repairCommand.join(' '),
      restoreCommand(artifact).join(' '),
      exactPackages(artifact).join(' '),
      (await repackInstaller(machine, ctx)).join(' '),
      ...installCommand(artifact),
    ];
    const { said } = await installing(machine, install, words, ctx);
    if (await isInstalled(machine, artifact, ctx)) return;
    throw notInstalled(machine.node, 'apt', exactPackages(artifact), said);
  },
});

async function inspect(
  machine: Machine,
  name: string,
  version: string,
  declared: ArtifactSpec | undefined,
  ctx: EffectContext,
): Promise<ArtifactReport['state']> {
  const artifact = declared?.packages === undefined ? await offered(machine, name, version, ctx) : declared;
  if (artifact === undefined) {
    const remedy = `Add a repository that provides ${name} ${version} to the host ("apt-cache madison ${name}" lists the available versions)`;
    return {
      kind: 'missing',
      seen: `no repository configured on the host provides ${name} ${version}`,
      remedy,
    };
  }
  const wanted = exactPackages(artifact);
  const named = upstreamVersion(artifact.packages[name] ?? '');
  if (named !== version) {
    const seen = named === undefined ? 'no version' : `version ${named}`;
    return {
      kind: 'unknown',
      reason: `the spec.artifacts entry for ${version} specifies ${seen} of package ${name}`,
    };
  }
  const bound = await machine.asLogin(`${boundTo}\nbound_to "$1"`, [name], ctx);
  const forgotten = must(machine, `list the packages that depend on ${name}`, bound)
    .stdout.toString('utf8')
    .split('\n')
    .filter((other) => other !== '' && artifact.packages[other] === undefined);
  if (forgotten.length > 0) {
    const seen = `${forgotten.join(', ')} must be upgraded together with ${name} because of an exact version dependency`;
    return {
      kind: 'missing',
      seen,
      remedy: `Add ${forgotten.join(', ')} to the package list of each version in spec.artifacts`,
    };
  }
  const answer = await machine.asLogin(look, wanted, ctx, 120_000);
  if (answer.code === 44) {
    const seen = `apt cannot install ${wanted.join(' ')} on the host: ${answer.stderr}`;
    return {
      kind: 'missing',
      seen,
      remedy:
        'Add a repository that provides these packages to the host, or correct the package versions in spec.artifacts',
    };
  }
  const lines = must(machine, `check the availability of ${wanted.join(' ')}`, answer)
    .stdout.toString('utf8')
    .split('\n');
  const kilobytes = (key: string): number[] =>
    lines.flatMap((line) => (line.startsWith(`${key} `) ? [Number(line.slice(key.length))] : []));
  const needed = kilobytes('size').reduce((sum, one) => sum + one, 0);
  const free = Math.min(...kilobytes('free'));
  if (free < needed) {
    const seen = `installing ${wanted.join(' ')} requires ${needed} kB in /usr and /var, but only ${free} kB is free`;
    return {
      kind: 'missing',
      seen,
      remedy: 'Free up disk space on the host, for example with "apt-get clean"',
    };
  }
  const offer = {
    installed: await isInstalled(machine, artifact, ctx),
    kept: lines.includes('kept'),
    remote: lines.includes('stale') || lines.some((line) => /^'(?!file:|copy:)/.test(line)),
    gone: lines.flatMap((line) => /^Reinstallation of (\S+) is not possible/.exec(line)?.[1] ?? []),
  };
  if (artifact !== declared) {
    const wanted = [installCommand(artifact), ...(offer.remote ? fetchCommands(artifact) : [])];
    const lacking = await missingRights(machine, wanted, ctx);
    if (lacking.length > 0) return { kind: 'undeclared', remedy: toDeclare(version, artifact) };
  }
  const supply = await supplyOf(machine, artifact, offer, ctx);
  if (supply.kind === 'missing') return supply;
  const sums = lines.filter((line) => line.startsWith('sum ')).join('\n');
  return {
    kind: 'ok',
    sha256: createHash('sha256').update(sums).digest('hex'),
    ...(artifact !== declared && { packages: artifact.packages }),
    ...(supply.kind === 'to-fetch' && { fetch: true }),
  };
}

/** The packages of a version as the machine has or offers them. `undefined`: nobody offers it. */
async function offered(
  machine: Machine,
  name: string,
  version: string,
  ctx: EffectContext,
): Promise<PackageArtifact | undefined> {
  for (const lists of ['', 'fresh']) {
    const answer = await machine.asLogin(offers, [name, lists], ctx, 120_000);
    const lines = must(machine, `list the available versions of ${name}`, answer)
      .stdout.toString('utf8')
      .trim()
      .split('\n');
    const all = (key: string): string[] =>
      lines.flatMap((l) => (l.startsWith(key) ? [l.slice(key.length)] : []));
    const exact = all('offered ').find((one) => upstreamVersion(one) === version);
    if (exact !== undefined) {
      return { packages: Object.fromEntries([name, ...all('bound ')].map((each) => [each, exact])) };
    }
  }
  return undefined;
}

async function isInstalled(
  machine: Machine,
  artifact: PackageArtifact,
  ctx: EffectContext,
): Promise<boolean> {
  const script = `dpkg-query -W -f '\${db:Status-Status} \${Package}=\${Version}\\n' "$@" 2>/dev/null || true`;
  const answer = await machine.asLogin(script, Object.keys(artifact.packages), ctx);
  const lines = must(machine, 'list the installed packages', answer).stdout.toString('utf8').split('\n');
  return exactPackages(artifact).every((one) => lines.includes(`installed ${one}`));
}
