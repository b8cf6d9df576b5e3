import { patched } from '@temporalio/workflow';
import { copyValidationName, exportSnapshotName } from '../../../core/kinds/major-upgrade/phases.js';
import {
  groupIntoBatches,
  estimateBytes,
  splitIntoRanges,
  estimateWork,
} from '../../../core/kinds/major-upgrade/ranges.js';
import type { Progress } from '../../../core/kinds/major-upgrade/state.js';
import { totalOf } from '../../../core/kinds/major-upgrade/table-groups.js';
import { counted } from '../../../core/format.js';
import { actLong } from '../../engine/activities.js';
import { failInternal, toRunFailure, now, StepObsolete } from '../../engine/failure.js';
import { showProgress } from '../../engine/progress.js';
import { addEvent } from '../../engine/record.js';
import { interruptible } from '../../engine/run.js';
import { trackChange, forgetChange } from '../../engine/saga.js';
import { requireFenceIntact } from './audit-fence.js';
import { awaitStream, compareNewSnapshots } from './compare.js';
import {
  enterPhase,
  snapshotEntry,
  processConcurrently,
  type MigrationRun,
  migrationParts,
  snapshotId,
  stopStream,
  streamId,
  streamEntry,
  listTables,
  toTarget,
} from './migration-run.js';
import { createBatchMeter } from '../../../core/kinds/major-upgrade/batch-meter.js';

/*
 * Each step ends by entering the phase that selects the next: `exporting`, `bootstrapping` (the copy),
 * `validating-export`, and `dual-writing` (replication).
 */

export async function exportSource(run: MigrationRun): Promise<void> {
  const { state, pairInput } = migrationParts(run);
  trackChange(run, streamEntry(toTarget));
  trackChange(run, snapshotEntry());
  const summary = 'Create the replication slot and export a snapshot';
  state.export = await actLong('exportSource', summary, pairInput);
  addEvent(run, 'migration', `Exported a snapshot of the source at LSN ${state.export.position.text}`);
  await actLong('createSchema', 'Copy roles and schema', pairInput);
  enterPhase(run, 'bootstrapping');
}

/**
 * Copies all rows from the exported snapshot, then builds the indexes. A retry skips ranges that were already
 * copied.
 */
export async function copyInitialData(run: MigrationRun): Promise<void> {
  const { spec, state, pairInput } = migrationParts(run);
  const exported = state.export ?? failInternal('cannot start the initial copy without an exported snapshot');
  const { streams } = spec.copy;
  try {
    const { tables, groups = [] } = await listTables(run, 'source', undefined, undefined, { streams });
    const ranges = splitIntoRanges(tables, streams, groups[0]?.rangePages);
    const { copy: earlier } = state;
    const snapshotLsn = exported.position.text;
    const progress: Progress = {
      ranges: ranges.length + totalOf(groups, 'ranges'),
      done: 0,
      rows: 0,
      bytes: 0,
      startedAt: now(),
      totalBytes: estimateBytes(ranges, tables) + totalOf(groups, 'bytes'),
      work: estimateWork(ranges, tables) + totalOf(groups, 'work'),
      worked: 0,
      snapshotLsn,
      ...(earlier?.snapshotLsn === snapshotLsn && {
        resumedWork: Math.max(earlier.worked, earlier.resumedWork ?? 0),
      }),
    };
    state.copy = progress;
    const meter = createBatchMeter('Copy', progress, { total: progress.totalBytes, streams });
    showProgress(run, [meter(0, Date.now())]);
    const batches = [
      ...groupIntoBatches(ranges, tables, streams).map((batch) => ({
        input: { ranges: batch },
        summary: `Copy ${counted(batch.length, 'chunk')}, starting with table ${batch[0]?.table ?? ''}`,
        size: {
          ranges: batch.length,
          work: estimateWork(batch, tables),
          bytes: estimateBytes(batch, tables),
        },
      })),
      ...groups.map((group) => ({
        input: { tableGroup: group },
        summary: `Copy ${counted(group.tables, 'table')}`,
        size: group,
      })),
    ];
    // The copy is interruptible, so that a rollback does not wait for it or for an unreachable target.
    await interruptible(run, () =>
      processConcurrently(run, [batches], streams, async ({ input, summary, size }) => {
        const { rows, bytes } = await actLong('copyRanges', summary, {
          ...pairInput,
          cut: exported,
          ...input,
        });
        progress.done += size.ranges;
        progress.worked += size.work;
        progress.rows += rows;
        progress.bytes += bytes;
        showProgress(run, [meter(size.bytes, Date.now())]);
      }),
    );
    showProgress(run, [{ ...meter(0, Date.now()), note: 'building indexes and constraints' }]);
    await actLong('finishSchema', 'Build indexes and constraints', pairInput);
    progress.endedAt = now();
    addEvent(run, 'migration', `Copied ${counted(progress.rows, 'row')}`);
  } catch (error) {
    restartCopyOrThrow(run, error);
  } finally {
    showProgress(run, []);
  }
  enterPhase(run, 'validating-export');
}

/** Replication has not started, so writes need not be paused. */
export async function compareExport(run: MigrationRun): Promise<void> {
  try {
    await compareNewSnapshots(run, copyValidationName, undefined);
  } catch (error) {
    // A retry repeats the export step, which reuses the snapshot if it still exists.
    if (toRunFailure(error).code === 'CUT_LOST') enterPhase(run, 'exporting');
    throw error;
  }
  enterPhase(run, 'dual-writing');
}

/**
 * Starts replicating the changes made since the export. Only discarding the whole upgrade undoes this step.
 */
export async function replicateChanges(run: MigrationRun): Promise<void> {
  const { pairInput } = migrationParts(run);
  await startForwardReplication(run);
  // An open snapshot prevents vacuum from removing dead rows, and a busy target can take hours to catch up.
  // Histories from earlier releases wait for the target first.
  const releasesEarly = patched('export-is-released-early');
  if (!releasesEarly) await awaitStream(run, toTarget);
  await actLong('releaseCut', 'Release the snapshot used for the initial copy', {
    ...pairInput,
    name: exportSnapshotName,
  });
  forgetChange(run, snapshotId);
  if (releasesEarly) await awaitStream(run, toTarget);
  enterPhase(run, 'validating-cutover');
}

/** Starts forward replication, or restarts the copy if the source no longer retains the required WAL. */
export async function startForwardReplication(run: MigrationRun): Promise<void> {
  const { pairInput } = migrationParts(run);
  try {
    await actLong('startStream', 'Start forward replication', {
      ...pairInput,
      direction: toTarget,
      synchronous: false,
    });
  } catch (error) {
    if (toRunFailure(error).code === 'MIGRATION_RESTART') {
      // Check for client writes on the target first, because a new copy would discard them.
      await requireFenceIntact(run);
      await stopStream(run, toTarget);
      forgetChange(run, streamId(toTarget));
    }
    restartCopyOrThrow(run, error);
  }
}

/** The step fails after this many restarts, instead of restarting indefinitely. */
const maxRestarts = 3;

/**
 * MIGRATION_RESTART means that the copy is unusable, for example because the source lost the snapshot or
 * slot.
 */
export function restartCopyOrThrow(run: MigrationRun, error: unknown): never {
  const { code, message } = toRunFailure(error);
  if (code !== 'MIGRATION_RESTART') throw error;
  enterPhase(run, 'exporting');
  const restartCount = migrationParts(run).state.phases.filter((p) => p.phase === 'exporting').length - 1;
  // The count is never reset, so the modulo gives each operator retry a new series of restarts.
  if (restartCount % maxRestarts === 0) throw error;
  throw new StepObsolete(`restarting the initial copy: ${message}`);
}
