import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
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
      if (!isMeant && codeOf(error) === 'ENOENT') return 0;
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
      const message = `there are more than ${mostEntries} files in and below this folder`;
      return {
        sources: [],
        unreadable: [{ ...whole(path), message, remedy: 'name the folder of the documents' }],
      };
    }
    if (count === 0) {
      const message = 'there is no .yaml, .yml or .json file in this folder or below it';
      unreadable.push({ ...whole(path), message, remedy: 'check the path; hidden files are left out' });
    }
  }
  return { sources, unreadable };
}

const codeOf = (error: unknown): string =>
  error instanceof Error && 'code' in error ? String(error.code) : 'unknown error';

const whole = (file: string) => ({ file, line: 0, column: 0, path: '', code: 'SPEC_UNREADABLE' }) as const;

/** Far above what a cluster needs; a parser would take minutes for a dump that was named by mistake. */
const mostBytes = 1024 ** 2;

const tooLarge = (size: number): { message: string; remedy: string } => ({
  message: `the file has ${(size / 1024 ** 2).toFixed(1)} MiB; one with a cluster or a run has at most 1`,
  remedy: 'check the path',
});

function reasonOf(error: unknown): { message: string; remedy: string } {
  const code = codeOf(error);
  switch (code) {
    case 'ENOENT':
      return {
        message: 'there is no such file',
        remedy: 'check the path; it is relative to the current directory',
      };
    case 'EACCES':
    case 'EPERM':
      return { message: 'this user may not read the file', remedy: 'give the user the right to read it' };
    default:
      return {
        message: `the file cannot be read (${code})`,
        remedy: 'make the file readable, then try again',
      };
  }
}
