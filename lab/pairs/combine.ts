import { messageOf } from '../../core/index.js';
import type { Change } from './generate.js';

/* Combines the settings and checks of several changes in the pairwise test (`main.ts`). */

/** Merges records. Later values override earlier ones. */
export const mergeRecords = <T>(
  parts: readonly (Readonly<Record<string, T>> | undefined)[],
): Readonly<Record<string, T>> => Object.fromEntries(parts.flatMap((part) => Object.entries(part ?? {})));

/** Returns each change whose dependent client the upgrade broke, with a description. */
export async function findBrokenDependents<S>(
  changes: readonly (Change & { readonly checkDependents?: (cluster: S) => Promise<string | undefined> })[],
  cluster: S,
): Promise<[Change, string][]> {
  const broken: [Change, string][] = [];
  for (const change of changes) {
    const problem = await change.checkDependents?.(cluster).catch(messageOf);
    if (problem !== undefined) broken.push([change, problem]);
  }
  return broken;
}
