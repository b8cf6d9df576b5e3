import type { EffectContext, PackageArtifact } from '../../../core/index.js';
import { exactPackages, fetchCommands, installRepack, keepCommands, repackCommands } from '../access.js';
import type { Machine } from '../machine.js';
import { program } from '../../../shell/load-script.js';
import { asPermitted, missingRights } from '../rights.js';
import { withLegacy } from '../root-command.js';
import { must } from '../unknown.js';

const findGone = program(import.meta.url, './gone.sh');
const canRepack = program(import.meta.url, './can-repack.sh');

/** What apt says of packages, as far as it matters where they come from. */
export interface Offer {
  /** They are what is installed now. */
  readonly installed: boolean;
  /** Copies for a way back lie there already. */
  readonly kept: boolean;
  /** They would come from another machine. */
  readonly remote: boolean;
  /** Installed packages that no repository has any more. */
  readonly gone: readonly string[];
}

type Supply =
  | { readonly kind: 'there' | 'to-fetch' }
  | { readonly kind: 'missing'; readonly seen: string; readonly remedy: string };

/**
 * Whether packages lie on their machine, or a run can get them there before it changes a node: the target for the way forward, and
 * what is installed for a way back, also when its repository has dropped it by then.
 */
export async function supplyOf(
  machine: Machine,
  artifact: PackageArtifact,
  { installed, kept, remote, gone }: Offer,
  ctx: EffectContext,
): Promise<Supply> {
  if (installed ? kept : !remote) return { kind: 'there' };
  const lost = installed ? await lostOf(machine, artifact, gone, ctx) : gone;
  if (lost.length > 0) return repacked(machine, artifact, lost, ctx);
  const commands = installed ? keepCommands(artifact) : fetchCommands(artifact);
  const [lacking] = await missingRights(machine, commands, ctx);
  if (!lacking) return { kind: 'to-fetch' };
  // It may be gone by tomorrow, but not in this run.
  if (!remote && gone.length === 0) return { kind: 'there' };
  const wanted = exactPackages(artifact).join(' ');
  return {
    kind: 'missing',
    seen: `${wanted} must be downloaded first, but ${lacking.message}`,
    remedy: `Install the sudoers rules from "rollgate host-access" so that the run can download the packages, or download them on the host with "apt-get install --download-only --reinstall --allow-downgrades ${wanted}"`,
  };
}

/**
 * The machine's lists may name what is gone, and lack what is there. That matters where nothing could make the packages anew.
 * @param gone by these lists
 */
async function lostOf(
  machine: Machine,
  artifact: PackageArtifact,
  gone: readonly string[],
  ctx: EffectContext,
): Promise<readonly string[]> {
  if ((await machine.asLogin(canRepack, [], ctx, 120_000)).code === 0) return gone;
  const answer = await machine.asLogin(findGone, exactPackages(artifact), ctx, 120_000);
  // The repositories cannot be asked: what the lists deny stays denied.
  if (answer.code !== 0 && gone.length > 0) return gone;
  return must(machine, 'query the package repositories', answer)
    .stdout.toString('utf8')
    .split('\n')
    .filter(Boolean);
}

/** They can be made anew of their installed files: https://manpages.debian.org/bookworm/dpkg-repack/dpkg-repack.1.en.html */
async function repacked(
  machine: Machine,
  artifact: PackageArtifact,
  gone: readonly string[],
  ctx: EffectContext,
): Promise<Supply> {
  const seen = `the host's repositories no longer provide the installed version of ${gone.join(' and ')}`;
  const can = await machine.asLogin(canRepack, [], ctx, 120_000);
  if (can.code !== 0) {
    const [first = ''] = exactPackages(artifact).filter(
      (one) => gone.includes(one.replace(/=.*/, '')) || gone.includes(one),
    );
    const remedy = `Install dpkg-repack on the host so that the run can rebuild the packages from the installed files. Alternatively, copy each .deb file into its own directory, such as /var/cache/rollgate/${first}`;
    // Beside its errors apt says at length that it only simulates.
    const errors = [...new Set(can.stderr.split('\n').filter((line) => line.startsWith('E: ')))];
    const why = errors.length > 0 ? errors.join(' ') : can.stderr;
    return { kind: 'missing', seen: `${seen}, and apt cannot install dpkg-repack: ${why}`, remedy };
  }
  const also =
    can.stdout.toString('utf8').trim() === 'offered'
      ? [await repackInstaller(machine, ctx), ['apt-get', 'update']]
      : [];
  const [lacking] = await missingRights(machine, [...also, ...repackCommands(artifact)], ctx);
  if (!lacking) return { kind: 'to-fetch' };
  return {
    kind: 'missing',
    seen: `${seen}, and ${lacking.message}`,
    remedy: lacking.remedy.replace(/\.$/, ''),
  };
}

/** The legacy command does not suspend needrestart, so it is used only if apt is known to have no such hook. */
export async function repackInstaller(machine: Machine, ctx: EffectContext): Promise<readonly string[]> {
  const { code, stdout } = await machine.asLogin('! command -v dpkg-repack && apt-config dump', [], ctx);
  if (code !== 0 || stdout.includes('needrestart')) return installRepack;
  const legacy = ['apt-get', 'install', '-y', '--no-install-recommends', 'dpkg-repack'];
  const [command = installRepack] = await asPermitted(machine, [withLegacy(installRepack, legacy)], ctx);
  return command;
}
