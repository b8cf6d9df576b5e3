import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { faultFiles, firedFaults, type PlannedFault, startedCalls } from '../../faults.js';
import { shop } from '../../postgres/shop.js';
import { startShoppers } from '../../postgres/shoppers.js';
import { formatDurations } from '../figures.js';
import { startRun } from './pauses.js';
import { benchSettings } from './settings.js';
import { type BenchPair, type BenchStage, onBenchStage } from './stage.js';

/** The steps that a cutover of one database reports while writes are blocked, in order. */
const cutoverSteps = [
  'tables-locked',
  'logins-disabled',
  'sessions-ended',
  'caught-up',
  'receiver-permitted',
  'closed',
  'muted',
  'verified',
  'opened',
];

type Kill = Pick<PlannedFault, 'at' | 'step'>;
const kills: Readonly<Record<string, Kill | undefined>> = {
  'no kill': undefined,
  ...Object.fromEntries(cutoverSteps.map((step) => [step, { at: 'during', step }])),
  'before the reply': { at: 'after' },
};

/**
 * Measures the write gap of a major upgrade's cutover and failback when the active worker is killed with SIGKILL
 * after each step. A single worker is restarted immediately. Each round has one cutover and one failback per step.
 * `ROLLGATE_BENCH_STEPS` selects steps by a comma-separated list of names.
 */
export const benchKilledCutover =
  (workerCount: number) =>
  (signal: AbortSignal): Promise<void> =>
    onBenchStage(
      signal,
      (stage) =>
        stage.withPair('shop', [shop(2000)], (pair) =>
          measureKills(stage, pair, benchSettings(process.env).rounds),
        ),
      // A starting worker would compete for the CPU with the one that takes over, which has its own host in production.
      { workerCount, injectsFaults: true, restartAfterMs: workerCount > 1 ? 3000 : 0 },
    );

async function measureKills(stage: BenchStage, pair: BenchPair, rounds: number): Promise<void> {
  const names = process.env['ROLLGATE_BENCH_STEPS']?.split(',') ?? Object.keys(kills);
  const unknown = names.find((name) => !(name in kills));
  if (unknown !== undefined)
    throw new Error(`there is no step "${unknown}"; there are: ${Object.keys(kills).join(', ')}`);
  const run = await startRun(stage, pair, { probe: { writers: 1, interval: '100ms' } });
  await run.untilWaiting();
  const shoppers = startShoppers([pair.sides.source, pair.sides.destination], { count: 4, pauseMs: 20 });
  const measure = async (name: string, move: () => Promise<void>): Promise<number> => {
    await stage.awaitWorkers();
    const requireKilled = planKill(stage.work, kills[name]);
    shoppers.takeLongestGap();
    await move();
    requireKilled();
    const gapMs = shoppers.takeLongestGap();
    const last = migrationIn(await run.until('the status is available', () => true))?.switches.at(-1);
    stage.say(`${name}, ${last?.direction}: ${Math.round(gapMs)} ms, final pause of ${last?.writeGapMs} ms`);
    return gapMs;
  };
  const samples: { name: string; cutover: number; failback: number }[] = [];
  try {
    for (let round = 1; round <= rounds; round++) {
      for (const name of names) {
        const cutover = await measure(name, () => run.cutOver());
        const failback = await measure(name, () => run.cutBack());
        samples.push({ name, cutover, failback });
      }
    }
  } finally {
    await shoppers.leave();
  }
  const lost = await shoppers.finish();
  if (lost.length > 0)
    throw new Error(`${lost.length} acknowledged writes are missing, starting with ${lost[0]}`);
  await run.discard();
  console.log('write gap by the last step before the kill, with maxWritePause at its default of 1 s');
  for (const name of names) {
    const gaps = (move: 'cutover' | 'failback'): string =>
      formatDurations(samples.filter((s) => s.name === name).map((s) => s[move])).padEnd(36);
    console.log(`  ${name.padEnd(20)} cutover ${gaps('cutover')} failback ${gaps('failback')}`);
  }
  console.log(`${shoppers.confirmed()} writes acknowledged, 0 lost`);
}

/** Plans a kill in the next cutover or failback, and returns a function that throws unless it has happened. */
function planKill(directory: string, kill: Kill | undefined): () => void {
  if (!kill) return () => undefined;
  const activity = 'fenceSide';
  const nth = startedCalls(directory).filter((call) => call.activity === activity).length + 1;
  writeFileSync(join(directory, faultFiles.planFile), JSON.stringify([{ activity, nth, ...kill }]));
  return () => {
    if (firedFaults(directory).at(-1)?.nth !== nth)
      throw new Error(`the worker was not killed at ${kill.step ?? kill.at}`);
  };
}
