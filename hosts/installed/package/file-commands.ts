import { basename, dirname } from 'node:path';
import { asPattern, nameMatches, type RootCommand, withLegacy } from '../root-command.js';

/*
 * What a run does as root where a program was copied to its place by hand. Loads no implementation, like `access.ts`. `find` names
 * what is beside it, so that each command can be permitted word by word.
 */

const letters = '(a|b|c|d|e|f|g|h|i|j|k|l|m|n|o|p|q|r|s|t|u|v|w|x|y|z){0,}';

/** Programs of one release lie side by side and begin alike: `etcd`, `etcdctl`, `etcdutl`. */
export function programsIn(directory: string, program: string, actions: readonly string[] = []): RootCommand {
  const find = ['find', '-L', directory, '-maxdepth', '1', '-type', 'f'];
  const name = basename(program);
  return withLegacy(
    [...find, ...nameMatches(`${asPattern(name)}${letters}`), ...actions],
    [...find, '-regex', `.*/${name.replace(/[.+*?$]/g, '[$&]')}[a-z]*`, ...actions],
  );
}

/** Those that are there are replaced by those of a release, each at once: one that runs cannot be written to. */
export function putPrograms(program: string, release: string): RootCommand {
  const old = `${dirname(program)}/{}`;
  const made = `${old}.rollgate-new`;
  const each = [
    ['test', '-f', old],
    ['cp', '{}', made],
    ['cp', '--attributes-only', '--preserve=mode,ownership', old, made],
    ['mv', '-fT', made, old],
  ];
  return programsIn(
    release,
    program,
    each.flatMap((words) => ['-execdir', ...words, ';']),
  );
}

/** They become the directory of their version, for the way back. */
export function keepPrograms(program: string, release: string): readonly RootCommand[] {
  const made = `${release}.rollgate-new`;
  return [
    ['mkdir', '-p', made],
    programsIn(dirname(program), program, ['-exec', 'cp', '-p', '-t', made, '{}', '+']),
    ['mv', '-T', made, release],
  ];
}

/** A release as its makers have it becomes the directory of its version. */
export function getRelease(from: string, version: string, release: string): readonly RootCommand[] {
  const made = `${release}.rollgate-new`;
  const archive = `${made}.tar.gz`;
  return [
    ['mkdir', '-p', made],
    ['curl', '-fsSL', '-o', archive, addressOf(from, version)],
    ['tar', '-xzf', archive, '--strip-components=1', '--no-same-owner', '-C', made],
    ['rm', '-f', archive],
    ['mv', '-T', made, release],
  ];
}

export const addressOf = (from: string, version: string): string => from.replaceAll('{version}', version);

/** Where a version is kept if nobody says otherwise. */
export const usualPlace = (program: string, version: string): string =>
  `/var/cache/rollgate/${basename(program)}-${version}`;
