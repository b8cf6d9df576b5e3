import { randomUUID } from 'node:crypto';
import { link, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ifExists } from '../../util/errors.js';
import type { LockFile } from '../records/run-lock.js';
import { flushDirectory, succeedsUnless, writeDurably } from './durable-file.js';
import { replaceIfUnchanged } from './guarded-ops.js';
import { type Layout, unknownState } from './layout.js';

/**
 * Implements the file operations of the run lock (see `records/run-lock.ts`) for a local node. A new lock is
 * created as a hard link, which fails atomically if another run has created the file first.
 *
 * The lock file (`layout.holder`) names the run that is working on the node. `swap` is a compare-and-swap
 * that returns false if the content is not `expected`. In both arguments, `undefined` means no file.
 */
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
