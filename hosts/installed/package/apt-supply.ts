import type { PackageArtifact } from '../../../core/index.js';
import { outputLines } from '../../../shell/output.js';
import { type ArtifactState, unavailable } from '../../verify-artifact.js';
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

/** Whether the packages are on the host or can be downloaded. Otherwise, the reason why they are unavailable. */
type Supply = 'there' | 'to-fetch' | ArtifactState;

/**
 * Whether packages lie on their machine, or a run can get them there before it changes a node: the target for the way forward, and
 * what is installed for a way back, also when its repository has dropped it by then.
 */
export async function supplyOf(
  machine: Machine,
  artifact: PackageArtifact,
  { installed, kept, remote, gone }: Offer,
): Promise<Supply> {
  if (installed ? kept : !remote) return 'there';
  const lost = installed ? await lostOf(machine, artifact, gone) : gone;
  if (lost.length > 0) return repacked(machine, artifact, lost);
  const commands = installed ? keepCommands(artifact) : fetchCommands(artifact);
  const [lacking] = await missingRights(machine, commands);
  if (!lacking) return 'to-fetch';
  // It may be gone by tomorrow, but not in this run.
  if (!remote && gone.length === 0) return 'there';
  const wanted = exactPackages(artifact).join(' ');
  return unavailable(
    `${wanted} must be downloaded first, but ${lacking.message}`,
    `Install the sudoers rules from "rollgate host-access" so that the run can download the packages, or download them on the host with "apt-get install --download-only --reinstall --allow-downgrades ${wanted}"`,
  );
}

/**
 * The machine's lists may name what is gone, and lack what is there. That matters where nothing could make the packages anew.
 * @param gone by these lists
 */
async function lostOf(
  machine: Machine,
  artifact: PackageArtifact,
  gone: readonly string[],
): Promise<readonly string[]> {
  if ((await machine.asLogin(canRepack, [], 120_000)).code === 0) return gone;
  const answer = await machine.asLogin(findGone, exactPackages(artifact), 120_000);
  // The repositories cannot be asked: what the lists deny stays denied.
  if (answer.code !== 0 && gone.length > 0) return gone;
  return outputLines(must(machine, 'query the package repositories', answer).stdout);
}

/** They can be made anew of their installed files: https://manpages.debian.org/bookworm/dpkg-repack/dpkg-repack.1.en.html */
async function repacked(
  machine: Machine,
  artifact: PackageArtifact,
  gone: readonly string[],
): Promise<Supply> {
  const seen = `the host's repositories no longer provide the installed version of ${gone.join(' and ')}`;
  const can = await machine.asLogin(canRepack, [], 120_000);
  if (can.code !== 0) {
    const [first = ''] = exactPackages(artifact).filter(
      (one) => gone.includes(one.replace(/=.*/, '')) || gone.includes(one),
    );
    const remedy = `Install dpkg-repack on the host so that the run can rebuild the packages from the installed files. Alternatively, copy each .deb file into its own directory, such as /var/cache/rollgate/${first}`;
    // Beside its errors apt says at length that it only simulates.
    const errors = [...new Set(can.stderr.split('\n').filter((line) => line.startsWith('E: ')))];
    const why = errors.length > 0 ? errors.join(' ') : can.stderr;
    return unavailable(`${seen}, and apt cannot install dpkg-repack: ${why}`, remedy);
  }
  const also =
    can.stdout.toString('utf8').trim() === 'offered'
      ? [await repackInstaller(machine), ['apt-get', 'update']]
      : [];
  const [lacking] = await missingRights(machine, [...also, ...repackCommands(artifact)]);
  if (!lacking) return 'to-fetch';
  return unavailable(`${seen}, and ${lacking.message}`, lacking.remedy.replace(/\.$/, ''));
}

/** The legacy command does not suspend needrestart, so it is used only if apt is known to have no such hook. */
export async function repackInstaller(machine: Machine): Promise<readonly string[]> {
  const { code, stdout } = await machine.asLogin('! command -v dpkg-repack && apt-config dump', []);
  if (code !== 0 || stdout.includes('needrestart')) return installRepack;
  const legacy = ['apt-get', 'install', '-y', '--no-install-recommends', 'dpkg-repack'];
  const [command = installRepack] = await asPermitted(machine, [withLegacy(installRepack, legacy)]);
  return command;
}
