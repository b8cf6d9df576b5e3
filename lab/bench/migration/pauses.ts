import { failedWith, outcomeOf, waitsFor } from '../../../core/run/status.js';
import { stat } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import type { RunHandle } from '../../../client/index.js';
import { migrationIn, RollgateError, type RunState } from '../../../core/index.js';
import { StorageMigrationSpec } from '../../../core/spec.js';
import { probeLayout } from '../../../probe/files.js';
import { readJournal } from '../../../probe/journal.js';
import type { BenchPair, BenchStage } from './stage.js';

export const writers = 8;
export const intervalMs = 5;

/** What writers have seen, ms each. */
export interface Pauses {
  /** As the cut itself tells it: from the locks until writers may go on. */
  readonly cuts: readonly number[];
  /** The longest time without an acknowledged write of any writer, while the cut was made. */
  readonly gapsAtCuts: readonly number[];
  readonly cutovers: readonly number[];
  readonly cutBacks: readonly number[];
  /** As the run itself tells it, of both: until the other side was open, without the writers' way there. */
  readonly told: readonly number[];
  readonly acknowledged: number;
}

/** One run under writers: cuts, then the writes to B and back again, so many times. */
export async function measurePauses(
  stage: BenchStage,
  pair: BenchPair,
  { cuts, switches }: { readonly cuts: number; readonly switches: number },
): Promise<Pauses> {
  const { client, artifacts, signal, say } = stage;
  const run = await startRun(stage, pair, { probe: { writers, interval: `${intervalMs}ms` } });
  await run.untilWaiting();
  const made: { from: number; to: number; pauseMs: number }[] = [];
  for (let i = 0; i < cuts; i++) {
    const from = Date.now();
    const { startedAt, writePauseMs, mismatches } = await client.validate(pair.cluster.name);
    if (mismatches > 0) throw new Error(`${mismatches} rows differ in a validation under write load`);
    made.push({ from, to: Date.parse(startedAt), pauseMs: writePauseMs });
  }
  if (cuts > 0) say(`${cuts} validation pauses: ${made.map((cut) => cut.pauseMs.toFixed(1)).join(' ')} ms`);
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
    cuts: made.map((cut) => cut.pauseMs),
    gapsAtCuts: made.map(({ from, to }) => longestGap(times, from, to)),
    cutovers: gaps('forward'),
    cutBacks: gaps('back'),
    told: (migrationIn(state)?.switches ?? []).flatMap((s) =>
      s.writeGapMs === undefined ? [] : [s.writeGapMs],
    ),
    acknowledged: times.length,
  };
}

/** A writer that finds its new side late is in it as well. */
const afterOpeningMs = 500;

export function gapsOf(state: RunState, direction: 'forward' | 'back', times: readonly number[]): number[] {
  const moved = migrationIn(state)?.switches.filter((s) => s.direction === direction && s.result === 'done');
  return (moved ?? []).map(({ startedAt, openedAt }) =>
    longestGap(times, Date.parse(startedAt), Date.parse(openedAt ?? startedAt) + afterOpeningMs),
  );
}

/** When writes of any client were acknowledged, in order, ms since 1970: from the journals of the probe of a run. */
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

/** The longest time without an acknowledged write of any client, of those times that touch [from, to], ms. */
function longestGap(times: readonly number[], from: number, to: number): number {
  let longest = 0;
  for (const [i, at] of times.entries()) {
    const before = times[i - 1];
    if (before !== undefined && at >= from && before <= to) longest = Math.max(longest, at - before);
  }
  return longest;
}

const by = 'the bench';

/** One real run of a migration, with what an operator does in it. */
export interface BenchRun {
  readonly handle: RunHandle;
  /** Wait until the state is so. @throws Error when the run is blocked or over instead */
  until(what: string, holds: (state: RunState) => boolean): Promise<RunState>;
  /** Wait until a step waits for its approval, and leave it so. */
  untilWaiting(): Promise<RunState>;
  /** Approve whatever waits until B takes the writes. */
  cutOver(): Promise<void>;
  /** Go back until A takes the writes, and the next cutover could begin. */
  cutBack(): Promise<void>;
  /** End it from before a cutover, so that both sides are as they were. */
  discard(): Promise<RunState>;
}

export async function startRun(
  { client, signal, begun }: BenchStage,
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
  const handle = await firstServed(() => client.startMigration({ cluster, destination, migration }), signal);
  begun(handle.runId);

  const until: BenchRun['until'] = async (what, holds) => {
    for (;;) {
      const state = await status(handle);
      if (state && holds(state)) return state;
      if (state && (state.status.kind === 'blocked' || state.status.kind === 'ended')) {
        const failure = failedWith(state);
        throw new Error(
          `expected state was not reached: ${what}; ${failure?.code ?? outcomeOf(state)}: ${failure?.message ?? ''}`,
        );
      }
      await delay(100, undefined, { signal });
    }
  };
  const approve = async (state: RunState): Promise<void> => {
    const { plan } = state;
    const waiting = waitsFor(state);
    if (waiting && plan) await handle.approve({ by, step: waiting.step, planHash: plan.hash });
  };
  const untilWaiting = () =>
    until('the cutover waits', (s) => waitsFor(s)?.step.startsWith('cutover') === true);
  return {
    handle,
    until,
    untilWaiting,
    async cutOver() {
      for (let state = await untilWaiting(); migrationIn(state)?.phase !== 'observing';) {
        await approve(state);
        const waiting = waitsFor(state);
        state = await until(
          'the target accepts writes',
          (s) =>
            migrationIn(s)?.phase === 'observing' ||
            (waitsFor(s)?.since ?? waiting?.since) !== waiting?.since,
        );
      }
    },
    async cutBack() {
      await handle.rollback({ by });
      await until(
        'the source accepts writes',
        (s) => migrationIn(s)?.authority === 'source' && waitsFor(s)?.step.startsWith('cutover') === true,
      );
    },
    async discard() {
      await handle.rollback({ by });
      const state = await handle.wait({ signal });
      if (outcomeOf(state) !== 'rolled-back' || state.leftUndone.length > 0) {
        throw new Error(
          `the run is ${outcomeOf(state)}: ${failedWith(state)?.message ?? 'cleanup is incomplete'}`,
        );
      }
      return state;
    },
  };
}

/** The worker has just been started: no worker yet is no failure here. */
async function firstServed<T>(start: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (let tries = 0; ; tries++) {
    try {
      return await start();
    } catch (error) {
      if (!(error instanceof RollgateError) || error.code !== 'NO_WORKER' || tries >= 60) throw error;
      await delay(500, undefined, { signal });
    }
  }
}

/** A worker that is busy answers later. */
async function status(handle: RunHandle): Promise<RunState | undefined> {
  try {
    return await handle.status();
  } catch (error) {
    if (error instanceof RollgateError && error.retryable) return undefined;
    throw error;
  }
}
