import { randomUUID } from 'node:crypto';
import { link, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { LockFile } from '../run-lock.js';
import { fileErrorCode, flushDirectory, unlessAbsent, writeDurably } from './durable-file.js';
import { replaceIfUnchanged } from './last-step.js';
import { type Layout, unknownState } from './layout.js';

export const lockFileOf = (layout: Layout): LockFile => ({
  node: layout.node,
  path: layout.holder,
  read: () => unlessAbsent(() => readFile(layout.holder, 'utf8')),
  async swap(expected, content) {
    const draft = `${layout.holder}.${randomUUID()}`;
    try {
      if (content !== undefined) await writeDurably(draft, content, { mode: 0o644 });
      const isSwapped = await (expected === undefined
        ? linked(draft, layout.holder)
        : replaceIfUnchanged(layout, layout.holder, expected, content === undefined ? undefined : draft));
      await flushDirectory(dirname(layout.holder));
      return isSwapped;
    } finally {
      await rm(draft, { force: true });
    }
  },
  unknown: (reason, cause) => unknownState(layout, reason, cause),
});

async function linked(from: string, to: string): Promise<boolean> {
  try {
    await link(from, to);
    return true;
  } catch (error) {
    if (fileErrorCode(error) === 'EEXIST') return false;
    throw error;
  }
}
