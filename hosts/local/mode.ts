import { realpath } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { ModeRecord } from '../../core/index.js';
import { ifExists } from '../../util/errors.js';
import { modeChange, notUnderstood, parseMode, requireStartable } from '../records/mode-file.js';
import { applyFileChange } from './data-file.js';
import { openNoFollow, withFile } from './durable-file.js';
import type { Layout, LocalNode } from './layout.js';

/**
 * `undefined`: no mode file lies beside the data directory.
 * @throws FORMAT_UNKNOWN when one does and it cannot be read or understood: that is not a standalone
 */
export async function readMode(layout: Layout): Promise<ModeRecord | undefined> {
  const text = await ifExists(withFile(openNoFollow(layout.mode), (file) => file.readFile('utf8'))).catch(
    (error: unknown) => {
      throw notUnderstood(layout, error);
    },
  );
  if (text === undefined) {
    // Where there is no directory that could hold the file, e.g. a disk that is not mounted, its absence says nothing.
    await realpath(layout.scratchOf ?? dirname(layout.mode));
    return undefined;
  }
  return parseMode(layout, text);
}

/** @throws FORMAT_UNKNOWN if the existing mode file is not recognized. */
export async function changeMode(local: LocalNode, record: ModeRecord | undefined): Promise<void> {
  const change = modeChange(local, await readMode(local), record);
  if (change) await applyFileChange(local, local.mode, change, { mode: 0o644 });
}

/** @throws HOST_PREPARING, FORMAT_UNKNOWN */
export async function refuseIfPreparing(layout: Layout): Promise<void> {
  requireStartable(layout, await readMode(layout));
}
