import { sep } from 'node:path';
import { RollgateError } from '../core/index.js';

/** The error for a place that rollgate will not touch, or not in this way. */
export function pathRefused(node: string, seen: string, remedy: string): RollgateError {
  return new RollgateError('HOST_PATH_REFUSED', `node ${node}: ${seen}`, remedy);
}

/** Returns true if `path` is relative and has no empty, `.` or `..` component. Symbolic links are not checked. */
export const isNormalizedRelative = (path: string): boolean =>
  !path.includes('\0') && path.split('/').every((part) => !['', '.', '..'].includes(part));

/** Returns true if `path` is `directory` or is below it. Both paths must already be resolved. */
export const isWithin = (path: string, directory: string): boolean =>
  path === directory || path.startsWith(directory + sep);

export interface DataDirectory {
  readonly node: string;
  readonly dataDir: string;
}

/** @throws HOST_PATH_REFUSED */
export function requireSuffix({ node, dataDir }: DataDirectory, suffix: string): void {
  // Names that begin with `rollgate-` are those of copies that are not complete, which are removed.
  if (!/^[A-Za-z0-9][A-Za-z0-9.-]{0,99}$/.test(suffix) || suffix.startsWith('rollgate-')) {
    throw pathRefused(
      node,
      `${JSON.stringify(suffix)} is not a valid suffix for renaming ${dataDir}`,
      'Use a suffix that contains only letters, digits, "-" and ".", and does not start with "rollgate-".',
    );
  }
}

export const placeTaken = ({ node, dataDir }: DataDirectory, target: string): RollgateError =>
  pathRefused(
    node,
    `cannot move ${dataDir} to ${target}, which already exists`,
    `Check the contents of ${target}, then move or remove it manually.`,
  );
