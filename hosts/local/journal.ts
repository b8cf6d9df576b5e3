import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { LaunchSpec } from '../../core/index.js';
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
 * Append one change and flush it. Calls that found nothing to do write no line, so the journal counts effects.
 * A crash between an effect and its line loses the line; there is never a line without an effect.
 */
export async function appendToJournal(local: LocalNode, entry: JournalEntry): Promise<void> {
  const line = formatJournalLine(entry, local.ctx.runId, local.now());
  await ensureDirectory(local.record);
  await withFile(openForAppend(local.journal, 0o644), async (file) => {
    await file.appendFile(`${line}\n`);
    await file.sync();
  });
}

/** Every change made to the node, oldest first; a last line cut off by a power failure is left out. */
export async function readJournal(layout: Layout): Promise<JournalLine[]> {
  return parseJournal((await ifExists(readFile(layout.journal, 'utf8'))) ?? '');
}

/** Whether the last that anybody did to the node's process was that rollgate has stopped it. */
export async function stoppedByUs(layout: Layout, { startFile }: LaunchSpec): Promise<boolean> {
  const stoppedAt = lastStopTime(await readJournal(layout));
  if (stoppedAt === undefined) return false;
  const started = startFile === undefined ? undefined : await ifExists(stat(join(layout.dataDir, startFile)));
  return started === undefined || started.mtimeMs <= stoppedAt;
}
