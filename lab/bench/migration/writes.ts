import { setTimeout as delay } from 'node:timers/promises';
import { escapeLiteral } from 'pg';
import { formatBytes } from '../../../core/format.js';
import { awaitedApproval } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { startRun } from './pauses.js';
import { withPgbench } from './pgbench.js';
import { type BenchPair, type BenchStage, onBenchStage, session } from './stage.js';

/*
 * Finds the highest write rate at which logical replication catches up, for a major upgrade and for a plain
 * subscription, and checks the run's forecast at half and at twice that rate.
 *
 * On few cores, the default script of `pgbench` cannot outrun an apply worker, because each of its statements
 * costs the source more than the target. This script updates many rows in one statement, which the target
 * applies one by one.
 */

const rows = 100_000;
const rowsPerTransaction = 100;
const schema =
  'CREATE TABLE public.account (id int PRIMARY KEY, balance bigint NOT NULL) WITH (fillfactor = 40)';
const fill = [schema, `INSERT INTO public.account SELECT generate_series(0, ${rows - 1}), 0`];
const script = `\\set first ${rowsPerTransaction} * random(0, ${rows / rowsPerTransaction - 1})
  UPDATE public.account SET balance = balance + 1 WHERE id >= :first AND id < :first::int + ${rowsPerTransaction};`;

/** The default of `maxLag`. */
const maxLag = 16 * 2 ** 20;
/** A trial fails unless the target has caught up within this time after the start of the copy. */
const limitMs = 90_000;

interface Outcome {
  readonly hasCaughtUp: boolean;
  readonly text: string;
}

type Method = (stage: BenchStage, pair: BenchPair) => Promise<Outcome>;

/**
 * `ROLLGATE_BENCH_STEPS` is the number of bisection steps for each method (default: 4). `ROLLGATE_BENCH_TPS` is a
 * known highest rate, which skips the search.
 */
export const benchWrites = (signal: AbortSignal): Promise<void> =>
  onBenchStage(signal, async (stage) => {
    let trials = 0;
    const underLoad = <T>(rate: number | undefined, body: (pair: BenchPair) => Promise<T>) =>
      stage.withPair(`trial-${++trials}`, fill, (pair) =>
        withPgbench(pair.sides.source, { script, rate }, () => body(pair)),
      );
    const trial = async (name: keyof typeof methods, rate: number): Promise<boolean> => {
      const { result, tps } = await underLoad(rate, (pair) => methods[name](stage, pair));
      console.log(`${name} at ${rate} tps (achieved ${tps.toFixed(0)}): ${result.text}`);
      return result.hasCaughtUp && tps >= 0.9 * rate;
    };
    const findHighestRate = async (): Promise<number> => {
      const { tps: unlimited } = await underLoad(undefined, () => delay(5000, undefined, { signal }));
      console.log(`without replication: ${unlimited.toFixed(0)} tps of ${rowsPerTransaction} rows each`);
      const bounds = { subscription: { low: 0, high: unlimited }, rollgate: { low: 0, high: unlimited } };
      for (let step = 0; step < Number(process.env['ROLLGATE_BENCH_STEPS'] ?? 4); step++) {
        for (const name of ['subscription', 'rollgate'] as const) {
          const rate = Math.round((bounds[name].low + bounds[name].high) / 2);
          bounds[name][(await trial(name, rate)) ? 'low' : 'high'] = rate;
        }
      }
      for (const [name, { low, high }] of Object.entries(bounds))
        console.log(`highest rate, ${name}: ${low} tps (fails at ${high.toFixed(0)})`);
      return bounds.rollgate.low;
    };
    const highest = Number(process.env['ROLLGATE_BENCH_TPS'] ?? (await findHighestRate()));
    if (highest === 0) throw new Error('no run reached its cutover, so raise ROLLGATE_BENCH_STEPS');
    await trial('rollgate', Math.round(highest / 2));
    await trial('rollgate', highest * 2);
  });

const upgrade: Method = async (stage, pair) => {
  const run = await startRun(stage, pair, { probe: { enabled: false } });
  await run.until('the copy starts', (state) => migrationIn(state)?.phase !== 'preflight');
  const startedAt = performance.now();
  const forecasts: { kind: string; text: string }[] = [];
  try {
    for (;;) {
      const state = await run.until('the run responds', () => true);
      const elapsedMs = performance.now() - startedAt;
      const forecast = migrationIn(state)?.forecast;
      if (forecast && forecast.kind !== 'unknown' && forecast.kind !== forecasts.at(-1)?.kind) {
        const rates = `WAL ${formatBytes(forecast.walBytesPerSecond)}/s, apply ${formatBytes(forecast.applyBytesPerSecond)}/s`;
        forecasts.push({
          kind: forecast.kind,
          text: `; ${forecast.kind} at ${seconds(elapsedMs)} (${rates})`,
        });
      }
      const hasCaughtUp = awaitedApproval(state)?.step === 'cutover';
      if (state.status.kind === 'blocked' || state.status.kind === 'ended') await run.untilWaiting();
      const hasForecast = forecasts.some(({ kind }) => kind.endsWith('-up'));
      if ((hasCaughtUp && hasForecast) || elapsedMs > limitMs) {
        const waitedMs = Date.now() - Date.parse(awaitedApproval(state)?.since ?? '');
        const result = hasCaughtUp ? `ready for cutover after ${seconds(elapsedMs - waitedMs)}` : 'not ready';
        return { hasCaughtUp, text: result + forecasts.map(({ text }) => text).join('') };
      }
      await delay(500, undefined, { signal: stage.signal });
    }
  } finally {
    await run.discard();
  }
};

const subscribe: Method = ({ signal }, { sides: { source, destination } }) =>
  session(source, signal, (publisher) =>
    session(destination, signal, async (subscriber) => {
      const { host, port, user, password, database: dbname } = source;
      const conninfo = Object.entries({ host, port, user, password, dbname })
        .map(([key, value]) => `${key}=${String(value)}`)
        .join(' ');
      const startedAt = performance.now();
      await publisher.query('CREATE PUBLICATION bench FOR ALL TABLES');
      await subscriber.query(schema);
      await subscriber.query(
        `CREATE SUBSCRIPTION bench CONNECTION ${escapeLiteral(conninfo)} PUBLICATION bench`,
      );
      // A subscription starts without a backlog, so only the end of the trial shows whether it keeps up.
      await delay(limitMs / 2 - (performance.now() - startedAt), undefined, { signal });
      let lag = Infinity;
      while (performance.now() - startedAt < limitMs && lag > maxLag) {
        const syncing = await subscriber.query("SELECT FROM pg_subscription_rel WHERE srsubstate <> 'r'");
        const slots = await publisher.query<{ lag: number }>(
          'SELECT max(pg_current_wal_lsn() - confirmed_flush_lsn)::float8 AS lag FROM pg_replication_slots',
        );
        if (syncing.rowCount === 0) lag = slots.rows[0]?.lag ?? Infinity;
        await delay(200, undefined, { signal });
      }
      const text = lag === Infinity ? 'still copying' : `lag ${formatBytes(lag)}`;
      return { hasCaughtUp: lag <= maxLag, text };
    }),
  );

const methods = { rollgate: upgrade, subscription: subscribe };

const seconds = (ms: number): string => `${(ms / 1000).toFixed(0)} s`;
