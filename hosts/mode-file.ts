import { z } from 'zod';
import { messageOf, type ModeRecord, RollgateError } from '../core/index.js';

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
interface Place {
  readonly node: string;
  readonly dataDir: string;
  /** Path of the file. */
  readonly mode: string;
}

/** @throws FORMAT_UNKNOWN */
export function parseMode(place: Place, read: () => unknown): ModeRecord {
  try {
    return ModeFile.parse(read());
  } catch (error) {
    throw notUnderstood(place, error);
  }
}

export const modeText = (record: ModeRecord): string => `${JSON.stringify(record, null, 2)}\n`;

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
export function requireStartable(
  { node, dataDir }: Omit<Place, 'mode'>,
  found: ModeRecord | undefined,
): void {
  if (found?.mode !== 'preparing') return;
  throw new RollgateError(
    'HOST_PREPARING',
    `node ${node} cannot be started, because run ${found.runId} has not finished preparing ${dataDir} for cluster membership (last progress checkpoint: ${found.checkpoint} at ${found.at})`,
    found.resumeHint === '' ? `Wait for run ${found.runId} to finish, or roll it back.` : found.resumeHint,
  );
}

export const isSameMode = (a: ModeRecord, b: ModeRecord): boolean =>
  a.mode === b.mode &&
  a.checkpoint === b.checkpoint &&
  a.runId === b.runId &&
  a.resumeHint === b.resumeHint &&
  a.wasRunning === b.wasRunning &&
  a.kept === b.kept;
