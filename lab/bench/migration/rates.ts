import type { WorkflowClient } from '@temporalio/client';
import type { Validation } from '../../../core/index.js';
import { createHosts } from '../../../registry/hosts.js';
import { createSystems } from '../../../registry/systems.js';
import { createSecretResolver } from '../../../registry/secrets.js';
import { sampleContext } from '../../postgres/sample-cluster.js';
import { type BenchRun, startRun } from './pauses.js';
import { type DataDiff, plainCopy, plainHash } from './plain-work.js';
import { type BenchPair, type BenchStage, session } from './stage.js';

/** What the spec has where nothing is written. */
const copyStreams = 3;
const validationStreams = 2;

/** Each figure of rows a second; those at the same place of a pair of lists were taken one after the other. */
export interface Rates {
  readonly copy: { readonly plain: number[]; readonly ours: number[] };
  readonly validation: { readonly plain: number[]; readonly ours: number[] };
  /** One row that differs is found, ms. */
  readonly locateMs: number[];
  readonly dataDiff: { readonly rates: number[]; readonly leftOut?: string };
}

/** Rounds without writers: a real run up to its cutover, taken back, and plain code for the same work in between. */
export async function measureRates(
  stage: BenchStage,
  pair: BenchPair,
  rows: number,
  rounds: number,
  rival: DataDiff | { readonly leftOut: string },
): Promise<Rates> {
  const { say, signal, client, workflows } = stage;
  const rates = {
    copy: { plain: [] as number[], ours: [] as number[] },
    validation: { plain: [] as number[], ours: [] as number[] },
    locateMs: [] as number[],
    dataDiff: { rates: [] as number[], ...('leftOut' in rival ? { leftOut: rival.leftOut } : {}) },
  };
  const plainly = async (): Promise<void> => {
    await settle(pair, signal);
    rates.copy.plain.push((1000 * rows) / (await plainCopy(pair.sides, copyStreams, signal)));
  };
  const ours = async (): Promise<BenchRun> => {
    await settle(pair, signal);
    const run = await startRun(stage, pair, { probe: { enabled: false } });
    await run.untilWaiting();
    const ms = await activitySpan(workflows, run.handle.workflowId, 'copyRanges');
    rates.copy.ours.push((1000 * rows) / ms);
    return run;
  };
  for (let round = 1; round <= rounds; round++) {
    if (round % 2 === 1) await plainly();
    const run = await ours();
    for (const order of [['plain', 'ours'] as const, ['ours', 'plain'] as const]) {
      for (const which of order) {
        const ms =
          which === 'plain'
            ? await plainHash(pair.sides, validationStreams, signal)
            : lasted(await client.validate(pair.cluster.name), rows);
        rates.validation[which].push((1000 * rows) / ms);
      }
    }
    if ('compare' in rival && round <= 3) {
      const ms = await rival.compare(pair.sides, validationStreams, signal);
      rates.dataDiff.rates.push((1000 * rival.rows(rows)) / ms);
    }
    rates.locateMs.push(await locateOne(stage, pair));
    await run.discard();
    if (round % 2 === 0) await plainly();
    say(
      `round ${round}: ${JSON.stringify(rates, (_, v: unknown) => (typeof v === 'number' ? Math.round(v) : v))}`,
    );
  }
  return rates;
}

/** What was written before must not be flushed while the next thing is measured. */
async function settle({ sides }: BenchPair, signal: AbortSignal): Promise<void> {
  for (const side of [sides.source, sides.destination]) {
    await session(side, signal, (client) => client.query('CHECKPOINT'));
  }
}

function lasted(found: Validation, rows: number): number {
  if (found.mismatches > 0) throw new Error(`${found.mismatches} rows differ`);
  if (found.rows < rows) throw new Error(`only ${found.rows} rows were compared`);
  return Date.parse(found.endedAt) - Date.parse(found.startedAt);
}

type Time = { readonly seconds?: { toNumber(): number } | number | null; readonly nanos?: number | null };

/**
 * From the first of these activities of a run was scheduled until the last one was done, ms, by Temporal's own record:
 * everything that a run adds to the work itself is in it.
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

/**
 * How long it takes to find one row that differs in the table with most rows, ms; it is mended afterwards.
 * @throws Error unless exactly that row is found
 */
async function locateOne({ signal }: BenchStage, pair: BenchPair): Promise<number> {
  const systems = createSystems({ host: createHosts(), secrets: createSecretResolver() });
  const facet = systems(pair.cluster.system).migration;
  if (!facet) throw new Error(`${pair.cluster.system} does not support major upgrades`);
  const both = { source: pair.cluster, destination: pair.destination };
  const ctx = { ...sampleContext, signal };
  const add = (by: number) =>
    session(pair.sides.destination, signal, async (client) => {
      await client.query('SET session_replication_role = replica');
      await client.query('UPDATE bench.orders SET amount = amount + $1 WHERE id = 7', [by]);
    });
  await add(1);
  const name = 'bench';
  const cut = await facet.cut(
    both,
    { name, direction: 'forward', maxWritePauseMs: 1000, timeoutMs: 60_000 },
    ctx,
  );
  try {
    const began = performance.now();
    const [found, ...others] = await facet.locate(
      both,
      cut,
      '"bench"."orders"',
      { limit: 20, values: false },
      ctx,
    );
    const ms = performance.now() - began;
    if (found?.kind !== 'differs' || found.key['id'] !== '7' || others.length > 0) {
      throw new Error(`one row was changed, ${others.length + (found ? 1 : 0)} were found`);
    }
    return ms;
  } finally {
    await facet.releaseCut(both, { name }, ctx);
    await add(-1);
  }
}
