import { basename } from 'node:path';
import type { DirectoryArtifact } from '../../../core/index.js';
import { program } from '../../../shell/load-script.js';
import { digestOf, type DigestedEntry } from '../../artifact-digest.js';
import {
  type ArtifactState,
  compareDigest,
  requireDirectory,
  requireUnchanged,
} from '../../verify-artifact.js';
import { newLink } from '../access.js';
import type { Machine } from '../machine.js';
import { must, unknownHost } from '../unknown.js';
import type { PackageSettings } from '../settings.js';
import { installFailed, installing, type Package, versionIn } from './package.js';

const absent = 44;

/** A directory for each version, such as /opt/etcd-v3.5.35, and a link that leads to the installed one. */
export const linkedDirectory = (
  machine: Machine,
  { link }: Extract<PackageSettings, { kind: 'directory' }>,
): Package => ({
  async installed() {
    const target = await targetOf(machine, link);
    if (target === undefined) return undefined;
    const version = versionIn(basename(target));
    if (version !== undefined) return version;
    throw unknownHost(
      machine.node,
      `could not determine the installed version: ${link} points to ${target}, whose name does not contain a version number`,
    );
  },

  async inspect(version, artifact) {
    if (artifact?.path === undefined) return { kind: 'undeclared' };
    if (versionIn(basename(artifact.path)) !== version) {
      const reason = `the name of directory ${artifact.path} must contain ${version}, because rollgate reads the installed version from the target of ${link}`;
      return { kind: 'unknown', reason };
    }
    return stateOf(machine, artifact);
  },

  async install(version, artifact, stopped) {
    const declared = requireDirectory(machine.node, version, artifact);
    const { path } = declared;
    requireUnchanged(machine.node, version, declared, await stateOf(machine, declared));
    if ((await targetOf(machine, link)) === path) return;
    await stopped();
    const { said } = await installing(machine, putLink, [path, newLink(link), link]);
    if ((await targetOf(machine, link)) === path) return;
    throw installFailed(machine, `could not point symbolic link ${link} to ${path}: ${said}`);
  },
});

async function targetOf(machine: Machine, link: string): Promise<string | undefined> {
  const script = `[ -L "$1" ] && exec readlink "$1"; [ -e "$1" ] || exit ${absent}; echo "$1 is not a symbolic link" >&2; exit 1`;
  const answer = await machine.asLogin(script, [link]);
  if (answer.code === absent) return undefined;
  return must(machine, `read ${link}`, answer).stdout.toString('utf8').trim();
}

const list = program(import.meta.url, './list.sh');
const putLink = program(import.meta.url, './put-link.sh');

async function stateOf(machine: Machine, artifact: DirectoryArtifact): Promise<ArtifactState> {
  const actual = await digestThere(machine, artifact.path);
  return actual === undefined ? { kind: 'absent', path: artifact.path } : compareDigest(artifact, actual);
}

/** `undefined`: there is no such directory. @throws HOST_UNKNOWN */
export async function digestThere(machine: Machine, path: string): Promise<string | undefined> {
  const entries = await entriesThere(machine, path);
  return entries && digestOf(entries);
}

/** What its digest is made of. `undefined`: there is no such directory. @throws HOST_UNKNOWN */
export const entriesThere = (machine: Machine, path: string): Promise<readonly DigestedEntry[] | undefined> =>
  entriesBy(machine, path, list, [path]);

/** @param script prints what `list.sh` does */
export async function entriesBy(
  machine: Machine,
  path: string,
  script: string,
  args: readonly string[],
): Promise<readonly DigestedEntry[] | undefined> {
  const answer = await machine.asLogin(script, args, 600_000);
  if (answer.code === absent) return undefined;
  const found = entriesIn(must(machine, `read ${path}`, answer).stdout.toString('utf8'));
  if (typeof found === 'string')
    throw unknownHost(
      machine.node,
      `could not compute the digest of ${path} because of an unsupported entry: ${found}`,
    );
  return found;
}

/** @returns what cannot be digested, where there is such a thing */
function entriesIn(text: string): DigestedEntry[] | string {
  const entries = new Map<string, DigestedEntry>();
  let link = '';
  for (const line of text.split('\n')) {
    const [, kind = '', sum = '', name = ''] = /^(\w+) ([0-9a-f]*) [ *]?(.*)$/.exec(line) ?? [];
    const path = name.replace(/^\.\//, '');
    if (line === '' || (kind === 'directory' && path === '.')) continue;
    switch (kind) {
      case 'directory':
        entries.set(path, { kind, path, content: '' });
        break;
      case 'file':
        entries.set(path, { kind, path, content: sum });
        break;
      case 'executable':
        entries.set(path, { kind, path, content: entries.get(path)?.content ?? '' });
        break;
      case 'link':
        link = path;
        break;
      case 'target':
        entries.set(link, { kind: 'link', path: link, content: name });
        break;
      case 'outside':
        if (name === 'other')
          return `symbolic link ${link}, whose target is outside the directory and is not a regular file`;
        if (name !== '') {
          const target = entries.get(link)?.content ?? '';
          entries.set(link, { kind: 'link', path: link, content: `${target}\0${name}` });
        }
        break;
      default:
        return JSON.stringify(line);
    }
  }
  return [...entries.values()];
}
