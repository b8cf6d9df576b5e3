import { sep } from 'node:path';
import { RollgateError } from '../../core/index.js';

export function pathRefused(node: string, problem: string, remedy: string): RollgateError {
  return new RollgateError('HOST_PATH_REFUSED', `node ${node}: ${problem}`, remedy);
}

/** Symbolic links are not checked. */
export const isNormalizedRelative = (path: string): boolean =>
  !path.includes('\0') && path.split('/').every((part) => !['', '.', '..'].includes(part));

/** Both paths must already be resolved. */
export const isWithin = (path: string, directory: string): boolean =>
  path === directory || path.startsWith(directory + sep);

export interface DataDirectory {
  readonly node: string;
  readonly dataDir: string;
}

export function requireSuffix({ node, dataDir }: DataDirectory, suffix: string): void {
  // The prefix `rollgate-` is reserved for incomplete copies, which rollgate deletes.
  if (!/^[A-Za-z0-9][A-Za-z0-9.-]{0,99}$/.test(suffix) || suffix.startsWith('rollgate-')) {
    throw pathRefused(
      node,
      `${JSON.stringify(suffix)} is not a valid suffix for renaming ${dataDir}`,
      'Use a suffix that contains only letters, digits, "-" and ".", and does not start with "rollgate-".',
    );
  }
}

export const targetExistsError = ({ node, dataDir }: DataDirectory, target: string): RollgateError =>
  pathRefused(
    node,
    `cannot move ${dataDir} to ${target}, which already exists`,
    `Check the contents of ${target}, then move or remove it manually.`,
  );
