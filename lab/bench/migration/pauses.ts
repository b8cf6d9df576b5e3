import { randomUUID } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { currentFailure, outcomeOf, awaitedApproval } from '../../../core/run/status.js';
import type { RunHandle } from '../../../client/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { RollgateError, type RunState } from '../../../core/index.js';
import { StorageMigrationSpec } from '../../../core/kinds/major-upgrade/spec.js';
import { probeLayout } from '../../../activities/probe/files.js';
import { readJournal } from '../../../activities/probe/journal.js';
import type { BenchPair, BenchStage } from './stage.js';

export const writers = 8;
export const intervalMs = 5;

/**
 * Write pauses of a major upgrade, in milliseconds. A cut is a consistent pair of snapshots for validation.
 */
export interface Pauses {
  /** The pause that each cut reports, from taking its locks until writers can continue. */
  readonly cuts: readonly number[];
  /** The longest time without an acknowledged write during each cut. */
  readonly gapsAtCuts: readonly number[];
  readonly cutovers: readonly number[];
  readonly cutBacks: readonly number[];
  /**
   * The cutover and rollback gaps that the run reports. They exclude the time that writers need to reconnect.
   */
  readonly reportedGaps: readonly number[];
  readonly acknowledged: number;
}

/** Measures one run under write load with `cuts` validations, then `switches` cutovers and rollbacks. */
export async function measurePauses(
  stage: BenchStage,
  pair: BenchPair,
  { cuts, switches }: { readonly cuts: number; readonly switches: number },
): Promise<Pauses> {
  const { client, artifacts, signal, say } = stage;
  const run = await startRun(stage, pair, {
    probe: { writers, interval: `${intervalMs}ms` },
    // A slow cutover must be measured instead of canceled.
    cutover: { maxWritePause: '10s' },
  });
  await run.untilWaiting();
  const validations: { from: number; to: number; pauseMs: number }[] = [];
  for (let i = 0; i < cuts; i++) {
    const from = Date.now();
    const { startedAt, writePauseMs, mismatches } = await client.validate(pair.cluster.name);
    if (mismatches > 0) throw new Error(`${mismatches} rows differ in a validation under write load`);
    validations.push({ from, to: Date.parse(startedAt), pauseMs: writePauseMs });
  }
  if (cuts > 0)
    say(`${cuts} validation pauses: ${validations.map((cut) => cut.pauseMs.toFixed(1)).join(' ')} ms`);
  for (let i = 1; i <= switches; i++) {
    await run.cutOver();
    await delay(1000, undefined, { signal });
    await run.cutBack();
    await delay(500, undefined, { signal });
    say(`Cutover and rollback ${i} of ${switches}`);
  }
  const state = await run.discard();
  const { writes } = state;
  if (writes?.lost !== 0) throw new Error(`writes were lost, or not counted: ${JSON.stringify(writes)}`);
  const times = await acknowledgedAt(artifacts, run.handle.runId, writers);
  const gaps = (direction: 'forward' | 'back'): number[] => gapsOf(state, direction, times);
  return {
    cuts: validations.map((cut) => cut.pauseMs),
    gapsAtCuts: validations.map(({ from, to }) => longestGap(times, from, to)),
    cutovers: gaps('forward'),
    cutBacks: gaps('back'),
    reportedGaps: (migrationIn(state)?.switches ?? []).flatMap((s) =>
      s.writeGapMs === undefined ? [] : [s.writeGapMs],
    ),
    acknowledged: times.length,
  };
}

/** Extends the measured period to include writers that reconnect late. */
const afterOpeningMs = 500;

export function gapsOf(state: RunState, direction: 'forward' | 'back', times: readonly number[]): number[] {
  const completed = migrationIn(state)?.switches.filter(
    (s) => s.direction === direction && s.result === 'done',
  );
  return (completed ?? []).map(({ startedAt, openedAt }) =>
    longestGap(times, Date.parse(startedAt), Date.parse(openedAt ?? startedAt) + afterOpeningMs),
  );
}

/** Reads the sorted times (epoch milliseconds) of all acknowledged writes from a run's probe journals. */
export async function acknowledgedAt(
  artifacts: string,
  runId: string,
  writers: number,
): Promise<readonly number[]> {
  const layout = probeLayout(artifacts, runId);
  const times: number[] = [];
  for (let writer = 0; writer < writers; writer++) {
    const path = layout.writer(writer);
    for await (const steps of readJournal(path, (await stat(path)).size)) {
      for (const step of steps) if (step.kind === 'acknowledged') times.push(step.at);
    }
  }
  return times.sort((a, b) => a - b);
}

/** Returns the longest interval between consecutive `times` that overlaps [from, to]. */
function longestGap(times: readonly number[], from: number, to: number): number {
  let longest = 0;
  for (const [i, at] of times.entries()) {
    const before = times[i - 1];
    if (before !== undefined && at >= from && before <= to) longest = Math.max(longest, at - before);
  }
  return longest;
}

const by = 'the bench';

/** A running major upgrade and the operator actions that the benchmarks need. */
export interface BenchRun {
  readonly handle: RunHandle;
  /**
   * Waits until the predicate is true.
   * @throws Error if the run blocks or ends first
   */
  until(description: string, predicate: (state: RunState) => boolean): Promise<RunState>;
  /** Waits until the cutover needs approval, without approving it. */
  untilWaiting(): Promise<RunState>;
  /** Approves each waiting step until the target cluster accepts writes. */
  cutOver(): Promise<void>;
  /** Rolls back a cutover and waits until the source accepts writes and the next cutover needs approval. */
  cutBack(): Promise<void>;
  /** Rolls back a run that is waiting for a cutover, which restores both clusters to their initial state. */
  discard(): Promise<RunState>;
}

export async function startRun(
  { client, signal, say, trackRun }: BenchStage,
  { cluster, destination }: Pick<BenchPair, 'cluster' | 'destination'>,
  fields: Record<string, unknown>,
): Promise<BenchRun> {
  const migration = StorageMigrationSpec.parse({
    name: 'bench',
    source: cluster.name,
    destination: destination.name,
    onFailure: 'wait',
    observe: { for: '24h' },
    ...fields,
  });
  const handle = await retryUntilWorkerReady(
    () => client.startMigration({ cluster, destination, migration }),
    signal,
  );
  trackRun(handle.runId);

  const until: BenchRun['until'] = async (description, predicate) => {
    for (;;) {
      const state = await status(handle);
      if (state && predicate(state)) return state;
      if (state && (state.status.kind === 'blocked' || state.status.kind === 'ended')) {
        const failure = currentFailure(state);
        throw new Error(
          `expected state was not reached: ${description}; ${failure?.code ?? outcomeOf(state)}: ${failure?.message ?? ''}`,
        );
      }
      await delay(100, undefined, { signal });
    }
  };
  const approve = async (state: RunState): Promise<void> => {
    const { plan } = state;
    const waiting = awaitedApproval(state);
    if (waiting && plan) await handle.approve({ by, step: waiting.step, planHash: plan.hash });
  };
  /** A request that timed out may still take effect, and a second one would then discard the upgrade. */
  const requestRollback = async (): Promise<void> => {
    const reason = randomUUID();
    for (;;) {
      try {
        await handle.rollback({ by, reason });
        return;
      } catch (error) {
        if (!(error instanceof RollgateError) || error.code !== 'NO_WORKER') throw error;
        say(error.message);
      }
      const { decisions } = await until('the status is available', () => true);
      if (decisions.some((decision) => decision.reason === reason)) return;
    }
  };
  const untilWaiting = () =>
    until('the cutover waits', (s) => awaitedApproval(s)?.step.startsWith('cutover') === true);
  return {
    handle,
    until,
    untilWaiting,
    async cutOver() {
      for (let state = await untilWaiting(); migrationIn(state)?.phase !== 'observing';) {
        await approve(state);
        const waiting = awaitedApproval(state);
        state = await until(
          'the target accepts writes',
          (s) =>
            migrationIn(s)?.phase === 'observing' ||
            (awaitedApproval(s)?.since ?? waiting?.since) !== waiting?.since,
        );
      }
    },
    async cutBack() {
      await requestRollback();
      await until(
        'the source accepts writes',
        (s) =>
          migrationIn(s)?.authority === 'source' && awaitedApproval(s)?.step.startsWith('cutover') === true,
      );
    },
    async discard() {
      await handle.rollback({ by });
      // Unlike `wait`, this fails if the rollback is blocked.
      await until('the run has ended', (s) => s.status.kind === 'ended');
      const state = await handle.wait({ signal });
      if (outcomeOf(state) !== 'rolled-back' || state.leftUndone.length > 0) {
        throw new Error(
          `the run is ${outcomeOf(state)}: ${currentFailure(state)?.message ?? 'cleanup is incomplete'}`,
        );
      }
      return state;
    },
  };
}

/** Retries while the newly started worker is not polling yet. */
async function retryUntilWorkerReady<T>(start: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (let tries = 0; ; tries++) {
    try {
      return await start();
    } catch (error) {
      if (!(error instanceof RollgateError) || error.code !== 'NO_WORKER' || tries >= 60) throw error;
      await delay(500, undefined, { signal });
    }
  }
}

/** Returns `undefined` if the worker is too busy to respond. */
async function status(handle: RunHandle): Promise<RunState | undefined> {
  try {
    return await handle.status();
  } catch (error) {
    if (error instanceof RollgateError && error.retryable) return undefined;
    throw error;
  }
}
