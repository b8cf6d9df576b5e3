import type { WorkflowClient } from '@temporalio/client';
import type { Validation } from '../../../core/index.js';
import { type BenchRun, startRun } from './pauses.js';
import { plainCopy, plainHash } from './baselines.js';
import { type BenchPair, type BenchStage, session } from './stage.js';

/** These stream counts match the defaults of the spec. */
const copyStreams = 3;
const validationStreams = 2;

/** Rates in rows per second. Baseline and rollgate values with the same index were measured consecutively. */
export interface Rates {
  readonly copy: { readonly plain: number[]; readonly rollgate: number[] };
  readonly validation: { readonly plain: number[]; readonly rollgate: number[] };
}

/**
 * Measures copy and validation rates without write load. Each round runs a major upgrade up to the cutover
 * and rolls it back. The baseline runs before or after it, in alternating order.
 */
export async function measureRates(
  stage: BenchStage,
  pair: BenchPair,
  rows: number,
  rounds: number,
): Promise<Rates> {
  const { say, signal, client, workflows } = stage;
  const rates = {
    copy: { plain: [] as number[], rollgate: [] as number[] },
    validation: { plain: [] as number[], rollgate: [] as number[] },
  };
  const measureBaselineCopy = async (): Promise<void> => {
    await checkpoint(pair, signal);
    rates.copy.plain.push((1000 * rows) / (await plainCopy(pair.sides, copyStreams, signal)));
  };
  const measureRollgateCopy = async (): Promise<BenchRun> => {
    await checkpoint(pair, signal);
    const run = await startRun(stage, pair, { probe: { enabled: false } });
    await run.untilWaiting();
    const ms = await activitySpan(workflows, run.handle.workflowId, 'copyRanges');
    rates.copy.rollgate.push((1000 * rows) / ms);
    return run;
  };
  for (let round = 1; round <= rounds; round++) {
    if (round % 2 === 1) await measureBaselineCopy();
    const run = await measureRollgateCopy();
    for (const order of [['plain', 'rollgate'] as const, ['rollgate', 'plain'] as const]) {
      for (const variant of order) {
        const ms =
          variant === 'plain'
            ? await plainHash(pair.sides, validationStreams, signal)
            : validationMs(await client.validate(pair.cluster.name), rows);
        rates.validation[variant].push((1000 * rows) / ms);
      }
    }
    await run.discard();
    if (round % 2 === 0) await measureBaselineCopy();
    say(
      `round ${round}: ${JSON.stringify(rates, (_, v: unknown) => (typeof v === 'number' ? Math.round(v) : v))}`,
    );
  }
  return rates;
}

/** Checkpoints both clusters, so that earlier writes are not flushed during the next measurement. */
async function checkpoint({ sides }: BenchPair, signal: AbortSignal): Promise<void> {
  for (const side of [sides.source, sides.destination]) {
    await session(side, signal, (client) => client.query('CHECKPOINT'));
  }
}

function validationMs(validation: Validation, rows: number): number {
  if (validation.mismatches > 0) throw new Error(`${validation.mismatches} rows differ`);
  if (validation.rows < rows) throw new Error(`only ${validation.rows} rows were compared`);
  return Date.parse(validation.endedAt) - Date.parse(validation.startedAt);
}

type Time = { readonly seconds?: { toNumber(): number } | number | null; readonly nanos?: number | null };

/**
 * Returns the milliseconds from the first scheduling of an activity to its last completion. The times come
 * from the workflow history, so they include orchestration overhead.
 */
async function activitySpan(
  workflows: WorkflowClient,
  workflowId: string,
  activity: string,
): Promise<number> {
  const { events } = await workflows.getHandle(workflowId).fetchHistory();
  const ids = new Set<string>();
  const times: number[] = [];
  for (const event of events ?? []) {
    const scheduled = event.activityTaskScheduledEventAttributes;
    if (scheduled?.activityType?.name === activity) {
      ids.add(String(event.eventId));
      times.push(msOf(event.eventTime));
    }
    const done = event.activityTaskCompletedEventAttributes;
    if (done && ids.has(String(done.scheduledEventId))) times.push(msOf(event.eventTime));
  }
  if (times.length < 2) throw new Error(`the run ${workflowId} has no ${activity}`);
  return Math.max(...times) - Math.min(...times);
}

function msOf(time: Time | null | undefined): number {
  const seconds = time?.seconds ?? 0;
  return (typeof seconds === 'number' ? seconds : seconds.toNumber()) * 1000 + (time?.nanos ?? 0) / 1e6;
}
