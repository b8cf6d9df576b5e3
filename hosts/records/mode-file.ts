import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { messageOf, type ModeRecord, RollgateError } from '../../core/index.js';
import type { DataDirectory } from '../paths.js';
import type { FileChange } from './file-change.js';

const ModeFile = z.strictObject({
  mode: z.enum(['standalone', 'preparing', 'seeded', 'cluster']),
  checkpoint: z.string().min(1),
  runId: z.string().min(1),
  at: z.iso.datetime({ offset: true }),
  resumeHint: z.string(),
  wasRunning: z.boolean().optional(),
  kept: z.string().optional(),
}) satisfies z.ZodType<ModeRecord>;

/** Where the mode of a node's data is written down, on whichever kind of host. */
interface Place extends DataDirectory {
  /** Path of the file. */
  readonly mode: string;
}

/** @throws FORMAT_UNKNOWN */
export function parseMode(place: Place, text: string): ModeRecord {
  try {
    return ModeFile.parse(JSON.parse(text));
  } catch (error) {
    throw notUnderstood(place, error);
  }
}

/**
 * Returns the change that stores `record`, or removes the mode file if `record` is undefined. Repeating a record is
 * not a change, so the file keeps the time at which the checkpoint was first reached.
 * @throws FORMAT_UNKNOWN if `record` could not be read back.
 */
export function modeChange(
  place: Place,
  present: ModeRecord | undefined,
  record: ModeRecord | undefined,
): FileChange | undefined {
  const wanted = record && parseMode(place, JSON.stringify(record));
  if (present && wanted ? isDeepStrictEqual(present, { ...wanted, at: present.at }) : present === wanted)
    return undefined;
  const detail = { mode: wanted?.mode ?? 'standalone', checkpoint: wanted?.checkpoint ?? null };
  return { action: 'mode', detail, content: wanted && `${JSON.stringify(wanted, null, 2)}\n` };
}

export function notUnderstood({ node, dataDir, mode }: Place, error: unknown): RollgateError {
  const why =
    error instanceof z.ZodError
      ? error.issues.map((i) => `${i.path.join('.') || 'top level'}: ${i.message}`).join('; ')
      : messageOf(error);
  return new RollgateError(
    'FORMAT_UNKNOWN',
    `node ${node}: could not parse rollgate's state file ${mode} (${why}), so the condition of data directory ${dataDir} is unknown`,
    `Use the version of rollgate that wrote ${mode}, or restore the file from a backup. Remove the file only if you are sure that ${dataDir} contains the complete data of a standalone node.`,
    { cause: error },
  );
}

/** @throws HOST_PREPARING */
export function requireStartable({ node, dataDir }: DataDirectory, found: ModeRecord | undefined): void {
  if (found?.mode !== 'preparing') return;
  throw new RollgateError(
    'HOST_PREPARING',
    `node ${node} cannot be started, because run ${found.runId} has not finished preparing ${dataDir} for cluster membership (last progress checkpoint: ${found.checkpoint} at ${found.at})`,
    found.resumeHint === '' ? `Wait for run ${found.runId} to finish, or roll it back.` : found.resumeHint,
  );
}
