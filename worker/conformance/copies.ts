import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { comparesCopies } from '../../core/plan/capabilities.js';
import { type Check, fails, passes, skipped, unsupported } from './check.js';

/*
 * Each check calls its operation before and after a write, to detect a result that does not depend on the
 * data.
 */

export const copies: Check = {
  name: 'copies',
  claim: 'all nodes have identical data at the same log entry while writes continue',
  async run(harness) {
    const { system, cluster, ctx } = harness;
    if (!system.backup || !comparesCopies(await harness.capabilities()))
      return unsupported('the adapter does not implement "compare"');
    const writer = { isOver: false };
    const writing = (async () => {
      while (!writer.isOver) await harness.write();
    })();
    // Prevent an unhandled rejection. The promise is awaited in the `finally` block.
    writing.catch(() => undefined);
    try {
      const first = await system.backup.compare(cluster, ctx);
      await harness.write();
      const second = first.verdict === 'pass' ? await system.backup.compare(cluster, ctx) : first;
      if (second.verdict !== 'pass') {
        return fails(
          second.observed,
          `Make "compare" return a digest of each node's data as of the log entry that the primary chose.`,
        );
      }
      if (first.digest !== undefined && first.digest === second.digest) {
        return fails(
          `the digest ${first.digest} did not change after a write`,
          "Compute the digest from all of the node's keys and values.",
        );
      }
      return passes(second.observed);
    } finally {
      writer.isOver = true;
      await writing;
    }
  },
};

export const backup: Check = {
  name: 'backup',
  claim: 'a backup includes earlier writes (restoring is not tested)',
  async run(harness) {
    const { system, cluster, ctx } = harness;
    const offered = (await harness.capabilities()).backup;
    if (!system.backup || offered === false) return unsupported('backups are not available for this cluster');
    // `true` means that the system can also restore its backups.
    if (offered === true) return skipped('each run already verifies its backups with a test restore');
    const directory = await mkdtemp(join(tmpdir(), 'rollgate-backup-'));
    harness.addUndo(`remove ${directory}`, () => rm(directory, { recursive: true, force: true }));
    const first = await system.backup.save(cluster, join(directory, 'first'), ctx);
    await harness.write();
    const second = await system.backup.save(cluster, join(directory, 'second'), ctx);
    if (first.sha256 === second.sha256) {
      return fails(
        'the backups taken before and after a write are identical',
        `Make "backup" save all of the node's current data.`,
      );
    }
    return passes(`${second.content}, ${second.bytes} bytes`);
  },
};
