import { constants, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { LaunchSpec } from '../../../core/index.js';
import { ifExists } from '../../util/errors.js';
import {
  formatJournalLine,
  type JournalEntry,
  type JournalLine,
  lastStopTime,
  parseJournal,
} from '../records/journal.js';
import { ensureDirectory, openForAppend, withFile } from './durable-file.js';
import type { Layout, LocalNode } from './layout.js';

/**
 * Operations that change nothing write no entry. Except for a stop, the entry follows the change, so a crash
 * in between loses the entry.
 */
export async function appendToJournal(local: LocalNode, entry: JournalEntry): Promise<void> {
  const line = formatJournalLine(entry, local.ctx.runId, local.now());
  await ensureDirectory(local.record);
  await withFile(openForAppend(local.journal, 0o644, constants.O_RDWR), async (file) => {
    const { size } = await file.stat();
    const { buffer: lastByte } = await file.read(Buffer.alloc(1), 0, 1, Math.max(0, size - 1));
    const isLastLineTruncated = size > 0 && lastByte.toString() !== '\n';
    await file.appendFile(isLastLineTruncated ? `\n${line}\n` : `${line}\n`);
    await file.sync();
  });
}

export async function readJournal(layout: Layout): Promise<JournalLine[]> {
  return parseJournal((await ifExists(readFile(layout.journal, 'utf8'))) ?? '');
}

/** Returns false if anything has started the server since. */
export async function wasStoppedByRollgate(layout: Layout, { startFile }: LaunchSpec): Promise<boolean> {
  const stoppedAt = lastStopTime(await readJournal(layout));
  if (stoppedAt === undefined) return false;
  // The server rewrites `startFile` at every start, which reveals a start that is not in the journal.
  const started = startFile === undefined ? undefined : await ifExists(stat(join(layout.dataDir, startFile)));
  return started === undefined || started.mtimeMs <= stoppedAt;
}
