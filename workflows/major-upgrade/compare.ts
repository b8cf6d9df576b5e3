import { streamGates } from '../../core/gates/of-step.js';
import {
  type Cut,
  type Direction,
  passedFrom,
  receiverOf,
  type TableDifference,
  type Validation,
} from '../../core/kinds/major-upgrade/migration.js';
import { batchesOf, bytesOf, compareSums, rangesOf, workOf } from '../../core/kinds/major-upgrade/ranges.js';
import type { Progress } from '../../core/kinds/major-upgrade/state.js';
import { sideName } from '../../core/kinds/major-upgrade/words.js';
import type { TableHash } from '../../core/run/activities.js';
import { counted, listed, replicationName } from '../../core/format.js';
import { actLong } from '../engine/activities.js';
import { failStep, now } from '../engine/failure.js';
import { passGates } from '../engine/gates.js';
import { publish } from '../engine/publish.js';
import { addEvent, recordVerdicts } from '../engine/record.js';
import { borrow, settle } from '../engine/saga.js';
import { begin } from '../engine/windows.js';
import { cutId, cutOf, inLanes, type MigrationRun, partsOf, tablesOf } from './migration-run.js';

/** The most tables in which rows that differ are looked for: more tell no more. */
const mostLocated = 20;

/** The most cuts of a comparison: a table that was emptied or rewritten since a cut needs another one. */
const cuts = 3;

/**
 * Make a cut and compare both copies at it; the result is recorded under `name`, also where it took more than one cut.
 * @param direction `undefined`: the receiver stands still
 */
export async function compareAtCut(
  run: MigrationRun,
  name: string,
  direction: Direction | undefined,
): Promise<void> {
  const { spec, state, target } = partsOf(run);
  const { maxWritePause } = spec.cutover;
  const { unbegun } = run;
  for (let attempt = 1; ; attempt++) {
    const cutName = attempt === 1 ? name : `${name}.${attempt}`;
    const cut = await begin(run, undefined, (limit) => {
      borrow(run, cutOf(cutName), { kind: 'release-cut', name: cutName });
      return actLong('makeCut', `Take matching snapshots of both clusters for validation ${cutName}`, {
        ...target,
        ...limit,
        name: cutName,
        ...(direction === undefined ? { export: state.export } : { direction }),
        maxWritePauseMs: maxWritePause,
        timeoutMs: spec.timeouts.gate,
      });
    });
    const unread = await compareCut(run, cut, name, direction);
    await releaseCut(run, cutName);
    if (unread.length === 0) return;
    // The next cut lets writes wait again, and may be hours after this one.
    run.unbegun = unbegun;
    if (attempt === cuts) {
      failStep(
        'CUT_REFUSED',
        `could not complete validation in ${cuts} attempts, because tables were truncated or rewritten each time: ${listed(unread)}`,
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

export async function releaseCut(run: MigrationRun, name: string): Promise<void> {
  const { target } = partsOf(run);
  await actLong('releaseCut', `Release the snapshots for validation ${name}`, { ...target, name });
  settle(run, cutId(name));
}

/**
 * Compare both copies at a cut. The result is recorded under `name` when every table could be read.
 * @param direction in which changes flow; `undefined`: in none, both are as they were at the export. Another cut of that
 * would show no more, so tables that could not be read are left to the next comparison
 * @returns tables that could not be read
 * @throws StepFailure COPIES_DIFFER
 */
export async function compareCut(
  run: MigrationRun,
  cut: Cut,
  name: string,
  direction: Direction | undefined,
): Promise<readonly string[]> {
  const { spec, state, target } = partsOf(run);
  const startedAt = now();
  const { streams } = spec.validation;
  const sizes = {
    source: await tablesOf(run, 'source', direction),
    destination: await tablesOf(run, 'destination', direction),
  };
  const sides = (['source', 'destination'] as const).map((side) => {
    const ranges = rangesOf(sizes[side], streams);
    return { side, ranges, work: workOf(ranges, sizes[side]) };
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
    batchesOf(ranges, sizes[side], streams).map((batch) => ({ side, ranges: batch })),
  );
  const hashes: TableHash[] = [];
  await inLanes(run, work, streams, async ({ side, ranges }) => {
    const what = `Compute checksums for ${counted(ranges.length, 'chunk')} on the ${sideName(side)}`;
    const found = await actLong('hashRanges', what, { ...target, cut, side, ranges });
    hashes.push(...found);
    progress.done += ranges.length;
    progress.worked += workOf(ranges, sizes[side]);
    if (side === 'source') {
      progress.rows += found.reduce((n, h) => n + h.rows, 0);
      progress.bytes += bytesOf(ranges, sizes.source);
    }
    publish(run.state);
  });
  const { tables, unread } = compareSums(sizes, hashes);
  progress.endedAt = now();
  if (unread.length > 0 && direction !== undefined) return unread;
  const differ = tables.filter((t) => !t.equal);
  const differing: TableDifference[] = [];
  for (const { table, rows, only } of differ.slice(0, mostLocated)) {
    const mismatches =
      only === undefined
        ? await actLong('locateMismatches', `Find mismatched rows in ${table}`, {
            ...target,
            cut,
            table,
            limit: spec.validation.mismatches,
            values: spec.validation.values,
          })
        : [];
    differing.push({ table, rows, mismatches });
  }
  const validation: Validation = {
    id: `${name}@${cut.position.text}`,
    cut: name,
    position: cut.position,
    tables: tables.length,
    differing,
    ...(unread.length > 0 && { left: unread.length }),
    rows: tables.reduce((n, t) => n + t.rows.source, 0),
    // A table whose sums differ counts even where no row could be shown.
    mismatches: differ.reduce((n, _, i) => n + Math.max(1, differing[i]?.mismatches.length ?? 0), 0),
    writePauseMs: cut.writePauseMs,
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
  const names = differ.map((t) =>
    t.only === undefined ? t.table : `${t.table} (only on the ${sideName(t.only)})`,
  );
  return failStep(
    'COPIES_DIFFER',
    `validation ${validation.id} found at least ${counted(validation.mismatches, 'mismatched row')} in ${listed(names)}`,
    'List the mismatched rows with rollgate major validate or rollgate report. If a client wrote to the target, save those rows first, because a rollback deletes the data on the target. Then fix the mismatches and retry, or roll back.',
  );
}

/** Wait until the receiver of a stream has caught up. */
export async function awaitStream(run: MigrationRun, direction: Direction): Promise<void> {
  const { spec, pair } = partsOf(run);
  await passGates(run, {
    what: `${replicationName(direction)} catches up`,
    on: { cluster: pair[receiverOf(direction)], pair },
    gates: streamGates(direction, spec),
    remedy: 'Check the server logs on both clusters for replication errors, fix the cause, then retry.',
  });
}
