import { randomUUID } from 'node:crypto';
import { link, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ifExists } from '../../util/errors.js';
import type { LockFile } from '../records/run-lock.js';
import { flushDirectory, succeedsUnless, writeDurably } from './durable-file.js';
import { replaceIfUnchanged } from './guarded-ops.js';
import { type Layout, unknownState } from './layout.js';

/** A new lock is created as a hard link, which fails atomically if another run has created the file first. */
export const lockFileOf = (layout: Layout): LockFile => ({
  node: layout.node,
  path: layout.holder,
  read: () => ifExists(readFile(layout.holder, 'utf8')),
  async swap(expected, content) {
    const draft = `${layout.holder}.${randomUUID()}`;
    try {
      if (content !== undefined) await writeDurably(draft, content, { mode: 0o644 });
      const isSwapped = await (expected === undefined
        ? succeedsUnless('EEXIST', link(draft, layout.holder))
        : replaceIfUnchanged(layout, layout.holder, expected, content === undefined ? undefined : draft));
      await flushDirectory(dirname(layout.holder));
      return isSwapped;
    } finally {
      await rm(draft, { force: true });
    }
  },
  unknown: (reason, cause) => unknownState(layout, reason, cause),
});
