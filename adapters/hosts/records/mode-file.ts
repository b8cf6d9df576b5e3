import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { messageOf, type ModeRecord, RollgateError } from '../../../core/index.js';
import type { DataDirectory } from '../paths.js';
import type { FileChange } from './file-change.js';

/*
 * The mode file is stored next to a data directory and records the node's progress in forming or joining a
 * cluster. It lets a later run resume, and prevents rollgate from starting a node with incomplete data.
 *
 * A node without the file counts as `standalone`. It advances through `preparing` and `seeded` to `cluster`,
 * and only `preparing` blocks a start. The callers choose the transitions; this module does not check them.
 */

const ModeFile = z.strictObject({
  /** `preparing` while the data is being built, `seeded` when it is in place, and `cluster` for a member. */
  mode: z.enum(['standalone', 'preparing', 'seeded', 'cluster']),
  /** The last milestone reached, such as `snapshot-saved`. */
  checkpoint: z.string().min(1),
  runId: z.string().min(1),
  at: z.iso.datetime({ offset: true }),
  /** The command that resumes the operation. */
  resumeHint: z.string(),
  /** Whether the standalone node was running before `preparing`. A rollback restores that state. */
  wasRunning: z.boolean().optional(),
  /** The location of a rebuilt node's previous data. */
  kept: z.string().optional(),
  expansion: z.strictObject({ target: z.string().optional(), done: z.int(), total: z.int() }).optional(),
}) satisfies z.ZodType<ModeRecord>;

interface ModeLocation extends DataDirectory {
  /** The path of the mode file. */
  readonly mode: string;
}

export function parseMode(location: ModeLocation, text: string): ModeRecord {
  try {
    return ModeFile.parse(JSON.parse(text));
  } catch (error) {
    throw invalidModeFile(location, error);
  }
}

/**
 * Repeating a record is not a change, so the file keeps the time at which the checkpoint was first reached.
 * @throws FORMAT_UNKNOWN if `record` could not be read back.
 */
export function modeChange(
  location: ModeLocation,
  present: ModeRecord | undefined,
  record: ModeRecord | undefined,
): FileChange | undefined {
  const wanted = record && parseMode(location, JSON.stringify(record));
  if (present && wanted ? isDeepStrictEqual(present, { ...wanted, at: present.at }) : present === wanted)
    return undefined;
  const detail = { mode: wanted?.mode ?? 'standalone', checkpoint: wanted?.checkpoint ?? null };
  return { action: 'mode', detail, content: wanted && `${JSON.stringify(wanted, null, 2)}\n` };
}

export function invalidModeFile({ node, dataDir, mode }: ModeLocation, error: unknown): RollgateError {
  const reason =
    error instanceof z.ZodError
      ? error.issues.map((i) => `${i.path.join('.') || 'top level'}: ${i.message}`).join('; ')
      : messageOf(error);
  return new RollgateError(
    'FORMAT_UNKNOWN',
    `node ${node}: could not parse rollgate's state file ${mode} (${reason}), so the condition of data directory ${dataDir} is unknown`,
    `Use the version of rollgate that wrote ${mode}, or restore the file from a backup. Remove the file only if you are sure that ${dataDir} contains the complete data of a standalone node.`,
    { cause: error },
  );
}

export function requireStartable({ node, dataDir }: DataDirectory, record: ModeRecord | undefined): void {
  if (record?.mode !== 'preparing') return;
  throw new RollgateError(
    'HOST_PREPARING',
    `node ${node} cannot be started, because run ${record.runId} has not finished preparing ${dataDir} for cluster membership (last progress checkpoint: ${record.checkpoint} at ${record.at})`,
    record.resumeHint === '' ? `Wait for run ${record.runId} to finish, or roll it back.` : record.resumeHint,
  );
}
