import { exportCut, exportHold } from '../../core/kinds/major-upgrade/phases.js';
import { batchesOf, bytesOf, rangesOf, workOf } from '../../core/kinds/major-upgrade/ranges.js';
import type { Progress } from '../../core/kinds/major-upgrade/state.js';
import { counted } from '../../core/format.js';
import { actLong } from '../engine/activities.js';
import { failInternal, failureOf, now, Overtaken } from '../engine/failure.js';
import { publish } from '../engine/publish.js';
import { addEvent } from '../engine/record.js';
import { interruptible } from '../engine/run.js';
import { borrow, settle } from '../engine/saga.js';
import { requireFenceIntact } from './audit-fence.js';
import { awaitStream, compareAtCut } from './compare.js';
import {
  enter,
  exportedSnapshot,
  inLanes,
  type MigrationRun,
  partsOf,
  snapshotId,
  stopStream,
  streamId,
  streamOf,
  tablesOf,
} from './migration-run.js';

/*
 * The steps that seed the target cluster of a major upgrade by copying rows: export a snapshot, copy the
 * data, validate the copy, and start logical replication. `standby-start.ts` implements the alternative based
 * on `pg_upgrade`.
 */

/**
 * Creates the replication slot that retains all later changes, exports its snapshot, and copies roles and
 * schema.
 */
export async function exportSource(run: MigrationRun): Promise<void> {
  const { state, target } = partsOf(run);
  borrow(run, streamOf('forward'));
  borrow(run, exportedSnapshot());
  state.export = await actLong('exportSource', 'Create the replication slot and export a snapshot', target);
  addEvent(run, 'migration', `Exported a snapshot of the source at LSN ${state.export.position.text}`);
  await actLong('createSchema', 'Copy roles and schema', target);
  enter(run, 'bootstrapping');
}

/**
 * Copies all rows from the exported snapshot, then builds the indexes. A retry skips ranges that were already
 * copied.
 */
export async function bootstrap(run: MigrationRun): Promise<void> {
  const { spec, state, target } = partsOf(run);
  const cut = state.export ?? failInternal('cannot start the initial copy without an exported snapshot');
  const { streams } = spec.copy;
  try {
    const tables = await tablesOf(run, 'source', undefined);
    const ranges = rangesOf(tables, streams);
    const progress: Progress = {
      ranges: ranges.length,
      done: 0,
      rows: 0,
      bytes: 0,
      startedAt: now(),
      totalBytes: bytesOf(ranges, tables),
      work: workOf(ranges, tables),
      worked: 0,
    };
    state.copy = progress;
    // The copy is interruptible, so that a rollback does not wait for it or for an unreachable target.
    await interruptible(run, () =>
      inLanes(run, [batchesOf(ranges, tables, streams)], streams, async (batch) => {
        const [first] = batch;
        const summary = `Copy ${counted(batch.length, 'chunk')}, starting with table ${first?.table ?? ''}`;
        const { rows, bytes } = await actLong('copyRanges', summary, { ...target, cut, ranges: batch });
        progress.done += batch.length;
        progress.worked += workOf(batch, tables);
        progress.rows += rows;
        progress.bytes += bytes;
        publish(run.state);
      }),
    );
    await actLong('finishSchema', 'Build indexes and constraints', target);
    progress.endedAt = now();
    addEvent(run, 'migration', `Copied ${counted(progress.rows, 'row')}`);
  } catch (error) {
    beginAnew(run, error);
  }
  enter(run, 'validating-export');
}

/**
 * Validates the copy against the exported snapshot. Replication has not started, so writes need not be
 * paused.
 */
export async function compareExport(run: MigrationRun): Promise<void> {
  try {
    await compareAtCut(run, exportCut, undefined);
  } catch (error) {
    // A retry repeats the export step, which reuses the snapshot if it still exists.
    if (failureOf(error).code === 'CUT_LOST') enter(run, 'exporting');
    throw error;
  }
  enter(run, 'dual-writing');
}

/**
 * Starts replicating the changes made since the export. Only discarding the whole upgrade undoes this step.
 */
export async function dualWrite(run: MigrationRun): Promise<void> {
  const { target } = partsOf(run);
  await startForward(run);
  await awaitStream(run, 'forward');
  // An open snapshot prevents vacuum from removing dead rows.
  await actLong('releaseCut', 'Release the snapshot used for the initial copy', {
    ...target,
    name: exportHold,
  });
  settle(run, snapshotId);
  enter(run, 'validating-cutover');
}

/** Starts forward replication, or restarts the copy if the source no longer retains the required WAL. */
export async function startForward(run: MigrationRun): Promise<void> {
  const { target } = partsOf(run);
  try {
    await actLong('startStream', 'Start forward replication', {
      ...target,
      direction: 'forward',
      synchronous: false,
    });
  } catch (error) {
    if (failureOf(error).code === 'MIGRATION_RESTART') {
      // Check for client writes on the target first, because a new copy would discard them.
      await requireFenceIntact(run);
      await stopStream(run, 'forward');
      settle(run, streamId('forward'));
    }
    beginAnew(run, error);
  }
}

/** The step fails after this many restarts, instead of restarting indefinitely. */
const maxRestarts = 3;

/** Returns to the export phase if the error means that the copy is unusable. Rethrows any other error. */
export function beginAnew(run: MigrationRun, error: unknown): never {
  const { code, message } = failureOf(error);
  if (code !== 'MIGRATION_RESTART') throw error;
  enter(run, 'exporting');
  const restartCount = partsOf(run).state.phases.filter((p) => p.phase === 'exporting').length - 1;
  if (restartCount % maxRestarts === 0) throw error;
  throw new Overtaken(`restarting the initial copy: ${message}`);
}
