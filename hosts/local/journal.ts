import { constants } from 'node:fs';
import { open, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { EffectContext, LaunchSpec } from '../../core/index.js';
import { ensureDirectory, unlessAbsent } from './durable-file.js';
import type { Layout } from './layout.js';

type ChangeAction =
  | 'stop'
  | 'install'
  | 'start'
  | 'write'
  | 'remove'
  | 'mode'
  | 'make-data'
  | 'copy-data'
  | 'move-data-aside'
  | 'adopt-data'
  | 'remove-scratch';

/** One line of `rollgate/journal.ndjson`: a change that rollgate made to this node. */
export interface JournalLine {
  /** ISO 8601. */
  readonly at: string;
  readonly runId: string;
  readonly action: ChangeAction;
  readonly detail: Readonly<Record<string, string | number | null>>;
}

/**
 * Append one change and flush it. Calls that found nothing to do write no line, so the journal counts effects.
 * A crash between an effect and its line loses the line; there is never a line without an effect.
 */
export async function appendToJournal(
  layout: Pick<Layout, 'record' | 'journal'>,
  ctx: EffectContext,
  now: () => Date,
  change: Pick<JournalLine, 'action' | 'detail'>,
): Promise<void> {
  const line: JournalLine = { at: now().toISOString(), runId: ctx.runId, ...change };
  await ensureDirectory(layout.record);
  const { O_WRONLY, O_CREAT, O_APPEND, O_NOFOLLOW } = constants;
  const handle = await open(layout.journal, O_WRONLY | O_CREAT | O_APPEND | O_NOFOLLOW, 0o644);
  try {
    await handle.appendFile(`${JSON.stringify(line)}\n`);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Every change made to the node, oldest first; a last line cut off by a power failure is left out. */
export async function readJournal(layout: Layout): Promise<JournalLine[]> {
  const text = await unlessAbsent(() => readFile(layout.journal, 'utf8'));
  const complete = (text ?? '').split('\n').slice(0, -1);
  return complete.map((line) => JSON.parse(line) as JournalLine);
}

/** Whether the last that anybody did to the node's process was that rollgate has stopped it. */
export async function stoppedByUs(layout: Layout, { startFile }: LaunchSpec): Promise<boolean> {
  const last = (await readJournal(layout)).findLast((l) => l.action === 'stop' || l.action === 'start');
  if (last?.action !== 'stop') return false;
  const started =
    startFile === undefined ? undefined : await unlessAbsent(() => stat(join(layout.dataDir, startFile)));
  return started === undefined || started.mtimeMs <= Date.parse(last.at);
}
