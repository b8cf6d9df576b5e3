import { realpath } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { ModeRecord } from '../../../core/index.js';
import { ifExists } from '../../util/errors.js';
import { modeChange, invalidModeFile, parseMode, requireStartable } from '../records/mode-file.js';
import { applyFileChange } from './data-file.js';
import { openNoFollow, withFile } from './durable-file.js';
import type { Layout, LocalNode } from './layout.js';

/** A node without a mode file is standalone. */
export async function readMode(layout: Layout): Promise<ModeRecord | undefined> {
  const text = await ifExists(withFile(openNoFollow(layout.mode), (file) => file.readFile('utf8'))).catch(
    (error: unknown) => {
      throw invalidModeFile(layout, error);
    },
  );
  if (text === undefined) {
    // Fail if the parent directory is missing too, because the file may be on an unmounted disk.
    // A temporary node's directory is created on first use, so check that of its owner (`scratchOf`).
    await realpath(layout.scratchOf ?? dirname(layout.mode));
    return undefined;
  }
  return parseMode(layout, text);
}

/**
 * An undefined `record` removes the file.
 * @throws FORMAT_UNKNOWN if the existing mode file is not recognized.
 */
export async function changeMode(local: LocalNode, record: ModeRecord | undefined): Promise<void> {
  const change = modeChange(local, await readMode(local), record);
  if (change) await applyFileChange(local, local.mode, change, { mode: 0o644 });
}

export async function requireNotPreparing(layout: Layout): Promise<void> {
  requireStartable(layout, await readMode(layout));
}
