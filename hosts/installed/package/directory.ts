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

const absentCode = 44;

/**
 * Creates the installer that switches a symbolic link between version directories, such as /opt/etcd-v3.5.35.
 */
export const linkedDirectory = (
  host: Machine,
  { link }: Extract<PackageSettings, { kind: 'directory' }>,
): Package => ({
  async installed() {
    const target = await readLink(host, link);
    if (target === undefined) return undefined;
    const version = versionIn(basename(target));
    if (version !== undefined) return version;
    throw unknownHost(
      host.node,
      `could not determine the installed version: ${link} points to ${target}, whose name does not contain a version number`,
    );
  },

  async inspect(version, artifact) {
    if (artifact?.path === undefined) return { kind: 'undeclared' };
    if (versionIn(basename(artifact.path)) !== version) {
      const reason = `the name of directory ${artifact.path} must contain ${version}, because rollgate reads the installed version from the target of ${link}`;
      return { kind: 'unknown', reason };
    }
    return verifyDirectory(host, artifact);
  },

  async install(version, artifact, ensureStopped) {
    const declared = requireDirectory(host.node, version, artifact);
    const { path } = declared;
    requireUnchanged(host.node, version, declared, await verifyDirectory(host, declared));
    if ((await readLink(host, link)) === path) return;
    await ensureStopped();
    const { output } = await installing(host, linkScript, [path, newLink(link), link]);
    if ((await readLink(host, link)) === path) return;
    throw installFailed(host, `could not point symbolic link ${link} to ${path}: ${output}`);
  },
});

async function readLink(host: Machine, link: string): Promise<string | undefined> {
  const script = `[ -L "$1" ] && exec readlink "$1"; [ -e "$1" ] || exit ${absentCode}; echo "$1 is not a symbolic link" >&2; exit 1`;
  const result = await host.asLogin(script, [link]);
  if (result.code === absentCode) return undefined;
  return must(host, `read ${link}`, result).stdout.toString('utf8').trim();
}

const listScript = program(import.meta.url, './list.sh');
const linkScript = program(import.meta.url, './put-link.sh');

async function verifyDirectory(host: Machine, artifact: DirectoryArtifact): Promise<ArtifactState> {
  const actual = await digestThere(host, artifact.path);
  return actual === undefined ? { kind: 'absent', path: artifact.path } : compareDigest(artifact, actual);
}

/**
 * Returns the digest of a directory on the host, or undefined if it does not exist.
 * @throws HOST_UNKNOWN
 */
export async function digestThere(host: Machine, path: string): Promise<string | undefined> {
  const entries = await entriesThere(host, path);
  return entries && digestOf(entries);
}

/**
 * Lists a directory on the host for its digest, or returns undefined if it does not exist.
 * @throws HOST_UNKNOWN
 */
export const entriesThere = (host: Machine, path: string): Promise<readonly DigestedEntry[] | undefined> =>
  entriesBy(host, path, listScript, [path]);

/** Runs a script that has the output format and exit codes of `list.sh`, and parses the result. */
export async function entriesBy(
  host: Machine,
  path: string,
  script: string,
  args: readonly string[],
): Promise<readonly DigestedEntry[] | undefined> {
  const result = await host.asLogin(script, args, 600_000);
  if (result.code === absentCode) return undefined;
  const entries = parseListing(must(host, `read ${path}`, result).stdout.toString('utf8'));
  if (typeof entries === 'string')
    throw unknownHost(
      host.node,
      `could not compute the digest of ${path} because of an unsupported entry: ${entries}`,
    );
  return entries;
}

/** Parses the output of `list.sh`. Returns a description instead if an entry is not supported. */
function parseListing(text: string): DigestedEntry[] | string {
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
