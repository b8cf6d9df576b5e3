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
      ? error.issues.map((i) => `${i.path.join('.') || 'the whole'}: ${i.message}`).join('; ')
      : messageOf(error);
  return new RollgateError(
    'FORMAT_UNKNOWN',
    `node ${node}: the mode file ${mode} cannot be understood (${why}), so it is not known what ${dataDir} is`,
    `use a release of rollgate that knows it, or put the file back from a backup; remove it only if ${dataDir} is known to be a whole standalone`,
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
    `node ${node}: ${dataDir} is in mode preparing: run ${found.runId} makes a member of a cluster of it, and reached ${found.checkpoint} at ${found.at}; it must not be started before it is whole`,
    found.resumeHint === '' ? `let run ${found.runId} finish or roll back` : found.resumeHint,
  );
}

export const isSameMode = (a: ModeRecord, b: ModeRecord): boolean =>
  a.mode === b.mode &&
  a.checkpoint === b.checkpoint &&
  a.runId === b.runId &&
  a.resumeHint === b.resumeHint &&
  a.wasRunning === b.wasRunning &&
  a.kept === b.kept;
