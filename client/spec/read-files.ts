import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { formatBytes } from '../../core/format.js';
import { errorCode } from '../../util/errors.js';
import type { Source } from './read-documents.js';
import type { SpecProblem } from './spec-error.js';

const isOfDocuments = (name: string): boolean => /\.(ya?ml|json)$/.test(name);

/** Far above a fleet: a folder that was named by mistake is not walked for minutes. */
const mostEntries = 20_000;

/** The texts of files, and of the documents in folders by the order of their names. What is reached twice is read once. */
export async function readFiles(
  paths: readonly string[],
): Promise<{ sources: Source[]; unreadable: SpecProblem[] }> {
  const sources: Source[] = [];
  const unreadable: SpecProblem[] = [];
  const seen = new Set<string>();
  let entries = 0;

  /** @returns how many files of documents are there */
  async function read(file: string, isNamed: boolean): Promise<number> {
    const isMeant = isNamed || isOfDocuments(file);
    try {
      const found = await stat(file);
      if (!found.isDirectory() && !isNamed && !(isMeant && found.isFile())) return 0;
      // A pipe has no path.
      const real = found.isFile() || found.isDirectory() ? await realpath(file) : file;
      if (seen.has(real)) return 1;
      seen.add(real);
      if (found.isDirectory()) return await readFolder(file);
      if (found.size > mostBytes) unreadable.push({ ...whole(file), ...tooLarge(found.size) });
      else sources.push({ file, text: await readFile(file, 'utf8') });
    } catch (error) {
      // A link to nothing, under a name that no document has. A folder that cannot be read may hold a cluster.
      if (!isMeant && errorCode(error) === 'ENOENT') return 0;
      unreadable.push({ ...whole(file), ...reasonOf(error) });
    }
    return 1;
  }

  async function readFolder(folder: string): Promise<number> {
    const names = (await readdir(folder)).filter((name) => !name.startsWith('.')).sort();
    entries += names.length;
    let count = 0;
    for (const name of names) if (entries <= mostEntries) count += await read(join(folder, name), false);
    return count;
  }

  for (const path of new Set(paths)) {
    const count = await read(path, true);
    if (entries > mostEntries) {
      const message = `the directory and its subdirectories contain more than ${mostEntries} files`;
      return {
        sources: [],
        unreadable: [
          {
            ...whole(path),
            message,
            remedy: 'Specify a directory that contains only your rollgate configuration files.',
          },
        ],
      };
    }
    if (count === 0) {
      const message = 'the directory and its subdirectories contain no .yaml, .yml or .json files';
      unreadable.push({ ...whole(path), message, remedy: 'Check the path. Hidden files are ignored.' });
    }
  }
  return { sources, unreadable };
}

const whole = (file: string) => ({ file, line: 0, column: 0, path: '', code: 'SPEC_UNREADABLE' }) as const;

/** Far above what a cluster needs; a parser would take minutes for a dump that was named by mistake. */
const mostBytes = 1024 ** 2;

const tooLarge = (size: number): { message: string; remedy: string } => ({
  message: `the file size is ${formatBytes(size)}, which exceeds the limit of 1 MiB`,
  remedy: 'Check that the path refers to a rollgate configuration file.',
});

function reasonOf(error: unknown): { message: string; remedy: string } {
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
