import { constants } from 'node:fs';
import { open, realpath } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { EffectContext, ModeRecord } from '../../core/index.js';
import { isSameMode, modeText, notUnderstood, parseMode, requireStartable } from '../mode-file.js';
import { flushDirectory, unlessAbsent, writeDurably } from './durable-file.js';
import { appendToJournal } from './journal.js';
import { lastStep } from './last-step.js';
import type { Layout } from './layout.js';

/**
 * `undefined`: no mode file lies beside the data directory.
 * @throws FORMAT_UNKNOWN when one does and it cannot be read or understood: that is not a standalone
 */
export async function readMode(layout: Layout): Promise<ModeRecord | undefined> {
  const text = await textOf(layout);
  if (text === undefined) {
    // Where there is no directory that could hold the file, e.g. a disk that is not mounted, its absence says nothing.
    await realpath(layout.scratchOf ?? dirname(layout.mode));
    return undefined;
  }
  return parseMode(layout, () => JSON.parse(text) as unknown);
}

/**
 * Same again is no change, whenever it is said: the record keeps the time at which the checkpoint was reached first.
 * @throws FORMAT_UNKNOWN also when what would be replaced or removed is not understood
 */
export async function changeMode(
  now: () => Date,
  layout: Layout,
  record: ModeRecord | undefined,
  ctx: EffectContext,
): Promise<void> {
  const present = await readMode(layout);
  const last = lastStep(layout, ctx);
  if (record === undefined) {
    if (present === undefined) return;
    await last.remove(layout.mode);
    await flushDirectory(dirname(layout.mode));
  } else {
    const wanted = parseMode(layout, () => record);
    if (present && isSameMode(present, wanted)) return;
    await writeDurably(layout.mode, modeText(wanted), { mode: 0o644, move: last.move });
  }
  const detail = { mode: record?.mode ?? 'standalone', checkpoint: record?.checkpoint ?? null };
  await appendToJournal(layout, ctx, now, { action: 'mode', detail });
}

/** @throws HOST_PREPARING, FORMAT_UNKNOWN */
export async function refuseIfPreparing(layout: Layout): Promise<void> {
  requireStartable(layout, await readMode(layout));
}

async function textOf(layout: Layout): Promise<string | undefined> {
  // A link could lead to the mode of other data; O_NONBLOCK: a pipe must not keep us waiting for a writer.
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  try {
    const handle = await unlessAbsent(() => open(layout.mode, flags));
    if (!handle) return undefined;
    try {
      return await handle.readFile('utf8');
    } finally {
      await handle.close();
    }
  } catch (error) {
    throw notUnderstood(layout, error);
  }
}
