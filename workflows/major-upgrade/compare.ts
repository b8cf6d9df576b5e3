import { streamGates } from '../../core/gates/step-gates.js';
import {
  type Cut as SnapshotPair,
  type Direction,
  passedFrom,
  receiverOf,
  type TableDifference,
  type Validation,
} from '../../core/kinds/major-upgrade/migration.js';
import {
  groupIntoBatches,
  estimateBytes,
  compareSums,
  splitIntoRanges,
  estimateWork,
} from '../../core/kinds/major-upgrade/ranges.js';
import type { Progress } from '../../core/kinds/major-upgrade/state.js';
import { sideName } from '../../core/kinds/major-upgrade/labels.js';
import type { TableHash } from '../../core/run/activities.js';
import { counted, listed, replicationName } from '../../core/format.js';
import { actLong } from '../engine/activities.js';
import { failStep, now } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { clearProgressAfter, showProgress } from '../engine/progress.js';
import { addEvent, recordVerdicts } from '../engine/record.js';
import { trackChange, forgetChange } from '../engine/saga.js';
import { startChange } from '../engine/windows.js';
import {
  snapshotPairId,
  snapshotPairEntry,
  processConcurrently,
  type MigrationRun,
  migrationParts,
  listTables,
} from './migration-run.js';
import { createBatchMeter } from '../../core/kinds/major-upgrade/batch-meter.js';

/*
 * Validates that the source and target clusters of a major upgrade contain the same rows. The comparison uses
 * a pair of snapshots, one per cluster, that reflect the same source transactions. Taking them during
 * replication pauses writes briefly. A failed step releases them through the undo action of `trackChange`.
 */

/** The maximum number of differing tables that are searched for individual mismatched rows. */
const maxSearchedTables = 20;

/** A table that is truncated or rewritten after the snapshots were taken requires another attempt. */
const maxAttempts = 3;

/**
 * Takes matching snapshots, compares them, and records the result under `name`.
 * @param direction The direction of replication, or `undefined` if it has not started.
 */
export async function compareNewSnapshots(
  run: MigrationRun,
  name: string,
  direction: Direction | undefined,
): Promise<void> {
  const { spec, state, pairInput } = migrationParts(run);
  // While `deferrable` is set, `startChange` postpones the step outside a maintenance window, and passes the
  // latest start time as `limit`. The flag is cleared once the step has affected clients.
  const { deferrable } = run;
  for (let attempt = 1; ; attempt++) {
    const pairName = attempt === 1 ? name : `${name}.${attempt}`;
    const snapshots = await startChange(run, undefined, (limit) => {
      trackChange(run, snapshotPairEntry(pairName), { kind: 'release-cut', name: pairName });
      return actLong('makeCut', `Take matching snapshots of both clusters for validation ${pairName}`, {
        ...pairInput,
        ...limit,
        name: pairName,
        ...(direction === undefined ? { export: state.export } : { direction }),
        maxWritePauseMs: state.maxWritePauseMs ?? spec.cutover.maxWritePause,
        timeoutMs: spec.timeouts.gate,
      });
    });
    const unread = await compareSnapshots(run, snapshots, name, direction);
    await releaseSnapshots(run, pairName);
    if (unread.length === 0) return;
    // The next attempt pauses writes again, possibly hours later, so it must recheck the maintenance window.
    run.deferrable = deferrable;
    if (attempt === maxAttempts) {
      failStep(
        'CUT_REFUSED',
        `could not complete validation in ${maxAttempts} attempts, because tables were truncated or rewritten each time: ${listed(unread)}`,
        'Suspend jobs that run TRUNCATE, VACUUM FULL or CLUSTER for the duration of the validation, then retry.',
      );
    }
    addEvent(
      run,
      'migration',
      `Restarting validation, because tables were truncated or rewritten: ${listed(unread)}`,
    );
  }
}

export async function releaseSnapshots(run: MigrationRun, name: string): Promise<void> {
  const { pairInput } = migrationParts(run);
  await actLong('releaseCut', `Release the snapshots for validation ${name}`, { ...pairInput, name });
  forgetChange(run, snapshotPairId(name));
}

/**
 * Compares table checksums in existing snapshots, locates mismatched rows, and records the result under `name`.
 * @param direction The direction of replication, or `undefined` to validate the initial copy. A retry would
 * not help in that case, so unreadable tables are deferred to the next validation.
 * @returns The unreadable tables that require new snapshots. If there are any, no result is recorded.
 * @throws StepFailure COPIES_DIFFER
 */
export async function compareSnapshots(
  run: MigrationRun,
  snapshots: SnapshotPair,
  name: string,
  direction: Direction | undefined,
): Promise<readonly string[]> {
  const { spec, state, pairInput } = migrationParts(run);
  const startedAt = now();
  const { streams: concurrency } = spec.validation;
  const sizes = {
    source: await listTables(run, 'source', direction, snapshots),
    destination: await listTables(run, 'destination', direction, snapshots),
  };
  const sides = (['source', 'destination'] as const).map((side) => {
    const ranges = splitIntoRanges(sizes[side], concurrency);
    return { side, ranges, work: estimateWork(ranges, sizes[side]) };
  });
  const progress: Progress & { cut: string } = {
    cut: name,
    done: 0,
    rows: 0,
    bytes: 0,
    worked: 0,
    startedAt,
    ranges: sides.reduce((n, s) => n + s.ranges.length, 0),
    work: sides.reduce((n, s) => n + s.work, 0),
    totalBytes: sizes.source.reduce((sum, t) => sum + t.bytes, 0),
  };
  state.comparison = progress;
  const work = sides.map(({ side, ranges }) =>
    groupIntoBatches(ranges, sizes[side], concurrency).map((batch) => ({ side, ranges: batch })),
  );
  const hashes: TableHash[] = [];
  const meter = createBatchMeter(`Validation ${name}`, progress, {
    total: sides.reduce((sum, { side, ranges }) => sum + estimateBytes(ranges, sizes[side]), 0),
    streams: sides.length * concurrency,
  });
  showProgress(run, [meter(0, Date.now())]);
  const hashing = processConcurrently(run, work, concurrency, async ({ side, ranges }) => {
    const summary = `Compute checksums for ${counted(ranges.length, 'chunk')} on the ${sideName(side)}`;
    const batchHashes = await actLong('hashRanges', summary, { ...pairInput, cut: snapshots, side, ranges });
    hashes.push(...batchHashes);
    progress.done += ranges.length;
    progress.worked += estimateWork(ranges, sizes[side]);
    if (side === 'source') {
      progress.rows += batchHashes.reduce((n, h) => n + h.rows, 0);
      progress.bytes += estimateBytes(ranges, sizes.source);
    }
    showProgress(run, [meter(estimateBytes(ranges, sizes[side]), Date.now())]);
  });
  await clearProgressAfter(run, hashing);
  const { tables, unread } = compareSums(sizes, hashes);
  progress.endedAt = now();
  if (unread.length > 0 && direction !== undefined) return unread;
  const unequal = tables.filter((t) => !t.equal);
  const differing: TableDifference[] = [];
  for (const { table, rows, only: onlyOnSide } of unequal.slice(0, maxSearchedTables)) {
    // A table that exists on only one cluster has no rows to compare.
    const mismatches =
      onlyOnSide === undefined
        ? await actLong('locateMismatches', `Find mismatched rows in ${table}`, {
            ...pairInput,
            cut: snapshots,
            table,
            limit: spec.validation.mismatches,
            values: spec.validation.values,
          })
        : [];
    differing.push({ table, rows, mismatches });
  }
  const validation: Validation = {
    id: `${name}@${snapshots.position.text}`,
    cut: name,
    position: snapshots.position,
    tables: tables.length,
    differing,
    ...(unread.length > 0 && { left: unread.length }),
    rows: tables.reduce((n, t) => n + t.rows.source, 0),
    // A table with differing checksums counts as a mismatch even if no row was located.
    mismatches: unequal.reduce((n, _, i) => n + Math.max(1, differing[i]?.mismatches.length ?? 0), 0),
    writePauseMs: snapshots.writePauseMs,
    startedAt,
    endedAt: now(),
  };
  state.validations.push(validation);
  const compared = `${counted(validation.rows, 'row')} in ${counted(tables.length, 'table')}`;
  const passes = passedFrom(validation) !== undefined;
  recordVerdicts(run, [
    {
      name: 'copies-equal',
      verdict: passes ? 'pass' : 'hold',
      observed: `compared ${compared} at ${validation.id} and found ${counted(validation.mismatches, 'mismatched row')}${unread.length === 0 ? '' : ` (${counted(unread.length, 'table')} deferred to the next validation)`}`,
      required: 'identical rows in matching snapshots of both clusters',
      at: now(),
    },
  ]);
  if (unread.length > 0) {
    addEvent(
      run,
      'migration',
      `Deferred ${listed(unread)} to the validation before the cutover, because of a TRUNCATE or table rewrite during the copy`,
    );
  }
  if (passes) {
    addEvent(run, 'migration', `Validated ${compared} with no mismatches`);
    return [];
  }
  const names = unequal.map((t) =>
    t.only === undefined ? t.table : `${t.table} (only on the ${sideName(t.only)})`,
  );
  return failStep(
    'COPIES_DIFFER',
    `validation ${validation.id} found at least ${counted(validation.mismatches, 'mismatched row')} in ${listed(names)}`,
    `List the mismatched rows with rollgate major validate or rollgate report. ${mismatchRemedies[state.authority]}`,
  );
}

/** The remedy depends on the cluster that accepts writes. */
const mismatchRemedies = {
  source:
    'If a client wrote to the target, save those rows first, because a rollback deletes the data on the target. Then fix the mismatches and retry, or roll back.',
  destination:
    'The target is accepting writes. Save any rows that exist only on the source, because finalization retires the source. Fix the mismatches before you retry or roll back, because a rollback returns clients to the data on the source.',
};

/** Waits until logical replication in the given direction has caught up. */
export async function awaitStream(run: MigrationRun, direction: Direction): Promise<void> {
  const { spec, pair } = migrationParts(run);
  await passGates(run, {
    what: `${replicationName(direction)} catches up`,
    on: { cluster: pair[receiverOf(direction)], pair },
    gates: streamGates(direction, spec),
    remedy: 'Check the server logs on both clusters for replication errors, fix the cause, then retry.',
  });
}
