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

/** From here on A keeps every change for B; B gets roles and definitions. */
export async function exportSource(run: MigrationRun): Promise<void> {
  const { state, target } = partsOf(run);
  borrow(run, streamOf('forward'));
  borrow(run, exportedSnapshot());
  state.export = await actLong('exportSource', 'Create the replication slot and export a snapshot', target);
  addEvent(run, 'migration', `Exported a snapshot of the source at LSN ${state.export.position.text}`);
  await actLong('createSchema', 'Copy roles and schema', target);
  enter(run, 'bootstrapping');
}

/** Every row as it was at the export; ranges that were copied are not copied again. */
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
    // A rollback need not wait for the whole copy, nor for a destination that is gone.
    await interruptible(run, () =>
      inLanes(run, [batchesOf(ranges, tables, streams)], streams, async (batch) => {
        const [first] = batch;
        const what = `Copy ${counted(batch.length, 'chunk')}, starting with table ${first?.table ?? ''}`;
        const { rows, bytes } = await actLong('copyRanges', what, { ...target, cut, ranges: batch });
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

/** Both copies at the export, as long as nothing flows: nobody waits for it. */
export async function compareExport(run: MigrationRun): Promise<void> {
  try {
    await compareAtCut(run, exportCut, undefined);
  } catch (error) {
    // A retry asks for the export first: the same one if the source has it still, otherwise a new one.
    if (failureOf(error).code === 'CUT_LOST') enter(run, 'exporting');
    throw error;
  }
  enter(run, 'dual-writing');
}

/** Let the changes since the export flow. That is undone only together with the whole migration. */
export async function dualWrite(run: MigrationRun): Promise<void> {
  const { target } = partsOf(run);
  await startForward(run);
  await awaitStream(run, 'forward');
  // An open snapshot keeps a server from tidying up.
  await actLong('releaseCut', 'Release the snapshot used for the initial copy', {
    ...target,
    name: exportHold,
  });
  settle(run, snapshotId);
  enter(run, 'validating-cutover');
}

/** Where the source has not kept its changes, the copy begins anew. */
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
      // A new copy would discard the writes of a client.
      await requireFenceIntact(run);
      await stopStream(run, 'forward');
      settle(run, streamId('forward'));
    }
    beginAnew(run, error);
  }
}

/** The number of new exports after which an operator is asked. */
const restarts = 3;

/** Begin with the export again, if nothing that was copied can be used any more. */
export function beginAnew(run: MigrationRun, error: unknown): never {
  const { code, message } = failureOf(error);
  if (code !== 'MIGRATION_RESTART') throw error;
  enter(run, 'exporting');
  const made = partsOf(run).state.phases.filter((p) => p.phase === 'exporting').length - 1;
  if (made % restarts === 0) throw error;
  throw new Overtaken(`restarting the initial copy: ${message}`);
}
