import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { formatBytes } from '../../core/format.js';
import { errorCode } from '../util/errors.js';
import type { Source } from './read-documents.js';
import type { SpecProblem } from './spec-error.js';

const isConfigFile = (name: string): boolean => /\.(ya?ml|json)$/.test(name);

/** Limits the search of a directory that was specified by mistake. Real fleets have far fewer files. */
const maxEntries = 20_000;

/**
 * Reads configuration files, searching directories recursively in name order. A file that is reachable
 * through several paths is read once.
 */
export async function readFiles(
  paths: readonly string[],
): Promise<{ sources: Source[]; unreadable: SpecProblem[] }> {
  const sources: Source[] = [];
  const unreadable: SpecProblem[] = [];
  const visited = new Set<string>();
  let entries = 0;

  /**
   * Reads a file or directory and returns the number of configuration files. A repeated or unreadable path
   * counts as one, so that it is not also reported as an empty directory. `isExplicit` marks a user's
   * argument.
   */
  async function read(file: string, isExplicit: boolean): Promise<number> {
    const isWanted = isExplicit || isConfigFile(file);
    try {
      const stats = await stat(file);
      // A user's argument is read regardless of its name and type. Inside a directory, only subdirectories
      // and regular files with a configuration extension are read.
      if (!stats.isDirectory() && !isExplicit && !(isWanted && stats.isFile())) return 0;
      // A pipe, such as a process substitution, has no real path.
      const real = stats.isFile() || stats.isDirectory() ? await realpath(file) : file;
      if (visited.has(real)) return 1;
      visited.add(real);
      if (stats.isDirectory()) return await readFolder(file);
      if (stats.size > maxFileBytes) unreadable.push({ ...fileProblem(file), ...tooLarge(stats.size) });
      else sources.push({ file, text: await readFile(file, 'utf8') });
    } catch (error) {
      // Ignore a dangling link without a configuration file extension. Report other errors, because an
      // unreadable directory might contain a cluster.
      if (!isWanted && errorCode(error) === 'ENOENT') return 0;
      unreadable.push({ ...fileProblem(file), ...describeReadError(error) });
    }
    return 1;
  }

  async function readFolder(folder: string): Promise<number> {
    const names = (await readdir(folder)).filter((name) => !name.startsWith('.')).sort();
    entries += names.length;
    let count = 0;
    for (const name of names) if (entries <= maxEntries) count += await read(join(folder, name), false);
    return count;
  }

  for (const path of new Set(paths)) {
    const count = await read(path, true);
    if (entries > maxEntries) {
      const message = `the directory and its subdirectories contain more than ${maxEntries} files`;
      const remedy = 'Specify a directory that contains only your rollgate configuration files.';
      return { sources: [], unreadable: [{ ...fileProblem(path), message, remedy }] };
    }
    if (count === 0) {
      const message = 'the directory and its subdirectories contain no .yaml, .yml or .json files';
      unreadable.push({ ...fileProblem(path), message, remedy: 'Check the path. Hidden files are ignored.' });
    }
  }
  return { sources, unreadable };
}

const fileProblem = (file: string) =>
  ({ file, line: 0, column: 0, path: '', code: 'SPEC_UNREADABLE' }) as const;

/** Rejects a large file that was specified by mistake, such as a dump, which would take minutes to parse. */
const maxFileBytes = 1024 ** 2;

const tooLarge = (size: number): { message: string; remedy: string } => ({
  message: `the file size is ${formatBytes(size)}, which exceeds the limit of 1 MiB`,
  remedy: 'Check that the path refers to a rollgate configuration file.',
});

function describeReadError(error: unknown): { message: string; remedy: string } {
  const code = errorCode(error) ?? 'unknown error';
  switch (code) {
    case 'ENOENT':
      return {
        message: 'no such file or directory',
        remedy: 'Check the path. Relative paths are resolved from the current directory.',
      };
    case 'EACCES':
    case 'EPERM':
      return {
        message: 'could not read the file: permission denied',
        remedy: 'Grant the current user read permission on the file.',
      };
    default:
      return {
        message: `could not read the file (${code})`,
        remedy: 'Make the file readable, then try again.',
      };
  }
}
