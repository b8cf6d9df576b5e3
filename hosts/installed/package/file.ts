import { basename, dirname, join } from 'node:path';
import { program } from '../../../shell/load-script.js';
import { digestOf, type DigestedEntry } from '../../artifact-digest.js';
import {
  type ArtifactState,
  compareDigest,
  requireDirectory,
  requireUnchanged,
  unavailable,
} from '../../verify-artifact.js';
import type { Machine } from '../machine.js';
import { missingRights } from '../rights.js';
import type { RootCommand } from '../root-command.js';
import type { PackageSettings } from '../settings.js';
import { entriesBy, entriesThere } from './directory.js';
import { addressOf, getRelease, keepPrograms, programsIn, putPrograms, usualPlace } from './file-commands.js';
import { installAsRoot, installFailed, type Package, stagingFailed, versionIn } from './package.js';

const list = program(import.meta.url, './list-programs.sh');
const tryRelease = program(import.meta.url, './try-release.sh');
const findPlace = program(import.meta.url, './place-now.sh');

/** A program that was copied to its place by hand, such as /usr/local/bin/etcd, with those of its release beside it. */
export const programFile = (
  machine: Machine,
  { path, from }: Extract<PackageSettings, { kind: 'file' }>,
): Package => {
  const installed = () => versionSaidBy(machine, path);
  const name = basename(path);

  const inspect: Package['inspect'] = async (version, artifact) => {
    const isInstalled = (await installed()) === version;
    const declared = artifact?.path === undefined ? undefined : artifact;
    const release = declared ?? { path: usualPlace(path, version) };
    const ok = (entries: readonly DigestedEntry[], more: { readonly fetch?: true } = {}) => {
      const state = compareDigest(release, digestOf(entries));
      return state.kind === 'ok' ? { ...state, ...more, ...(!declared && { path: release.path }) } : state;
    };
    const entries = await entriesThere(machine, release.path);
    if (entries) {
      const said = await versionSaidBy(machine, join(release.path, name));
      if (said === version) return ok(entries);
      const seen =
        said === undefined ? `contains no ${name} binary` : `contains ${name} ${said} instead of ${version}`;
      return { kind: 'unknown', reason: `${release.path} ${seen}` };
    }
    const lacksRights = async (
      seen: string,
      commands: readonly RootCommand[],
    ): Promise<ArtifactState | undefined> => {
      const [lacking] = await missingRights(machine, commands);
      if (!lacking) return undefined;
      return {
        kind: 'missing',
        seen: `${seen}, but ${lacking.message}`,
        remedy: declared
          ? lacking.remedy.replace(/\.$/, '')
          : `Add '${version}': { path: ${release.path} } to artifacts in the cluster file, and install the updated sudoers rules from "rollgate host-access"`,
      };
    };
    if (!isInstalled && from !== undefined) {
      const address = addressOf(from, version);
      const tried = await machine.asLogin(tryRelease, [address, basename(release.path)], releaseMs);
      if (tried.code !== 0) {
        return unavailable(
          `${release.path} does not exist, and ${address} could not be downloaded: ${tried.stderr.trim()}`,
          `Unpack release ${version} into ${release.path} on the host, or set host.package.from to another URL, such as an internal mirror`,
        );
      }
      const place = tried.stdout.toString('utf8').trim();
      const found = await versionSaidBy(machine, join(place, name));
      if (found !== version) {
        // The next look is at what is there then.
        await machine.asLogin('rm -rf "$1"', [place]);
        return unavailable(
          `archive ${address} contains ${found === undefined ? `no ${name} binary` : `${name} ${found} instead of ${version}`}`,
          "Replace the archive on the download server, or correct the node's host.package.from setting",
        );
      }
      const lacking = await lacksRights(
        `the release must be downloaded to ${release.path}`,
        getRelease(from, version, release.path),
      );
      return lacking ?? ok((await entriesThere(machine, place)) ?? [], { fetch: true });
    }
    if (!isInstalled) {
      if (declared) return { kind: 'absent', path: release.path };
      const entry = `'${version}': { path: <directory containing ${name}> }`;
      const remedy = `Unpack release ${version} on the host, and add ${entry} to artifacts in the cluster file`;
      return { kind: 'undeclared', remedy };
    }
    const lacking = await lacksRights(
      `the installed binaries must be saved to ${release.path} for a possible rollback`,
      keepPrograms(path, release.path),
    );
    return lacking ?? ok(await programsThere(machine, path), { fetch: true });
  };

  const fetch: NonNullable<Package['fetch']> = async (version, artifact) => {
    const state = await inspect(version, artifact);
    if (artifact.path === undefined || state.kind !== 'ok' || state.fetch === undefined) return;
    const commands =
      from === undefined || (await installed()) === version
        ? keepPrograms(path, artifact.path)
        : getRelease(from, version, artifact.path);
    const { said } = await installAsRoot(machine, commands);
    if (await entriesThere(machine, artifact.path)) return;
    throw stagingFailed(machine, `could not stage the ${version} binaries in ${artifact.path}: ${said}`);
  };

  return {
    installed,
    inspect,
    fetch,

    async install(version, artifact, stopped) {
      const declared = requireDirectory(machine.node, version, artifact);
      // It may have been removed since.
      if ((await installed()) !== version) await fetch(version, declared);
      requireUnchanged(machine.node, version, declared, await inspect(version, declared));
      const release = await programsThere(machine, join(declared.path, name));
      const isThere = async (): Promise<boolean> => {
        if ((await installed()) !== version) return false;
        const found = await programsThere(machine, path);
        return found.every((one) => release.every((r) => r.path !== one.path || r.content === one.content));
      };
      if (await isThere()) return;
      await stopped();
      const { said } = await installAsRoot(machine, [putPrograms(path, declared.path)]);
      if (await isThere()) return;
      throw installFailed(
        machine,
        `could not install ${name} from ${declared.path} into ${dirname(path)}: ${said}`,
      );
    },
  };
};

/** How long a release may take from its makers to a machine, ms. */
const releaseMs = 600_000;

/** Its name tells nothing. `undefined`: there is no such program. */
async function versionSaidBy(machine: Machine, path: string): Promise<string | undefined> {
  const script = '[ ! -f "$1" ] || exec timeout 10 "$1" --version';
  return versionIn(await machine.query(`run ${path} --version`, script, [path]));
}

/** With those of its release that lie beside it. */
export const programsThere = async (machine: Machine, path: string): Promise<readonly DigestedEntry[]> =>
  (await entriesBy(machine, dirname(path), list, [dirname(path), ...programsIn('.', path)])) ?? [];

/** Where the programs of a release are: what runs has no directory of its own before a run has kept it. */
export async function placeNow(machine: Machine, release: string): Promise<string> {
  if (machine.package.kind !== 'file') return release;
  const { stdout } = await machine.asLogin(findPlace, [release]);
  return stdout.toString('utf8').trim() || dirname(machine.package.path);
}
