import { sleep } from '../../../adapters/util/poll.js';
import { median } from '../figures.js';
import { startRun } from '../migration/pauses.js';
import { type BenchPair, type BenchStage, onBenchStage, session } from '../migration/stage.js';
import { startLoad } from './lost-work.js';
import { lookUpProfiles, profiles } from './prewarm.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 5);
const fill = [profiles, "CREATE ROLE app LOGIN PASSWORD 'app'; GRANT SELECT ON profiles TO app"];

/** Compares the read throughput in the 10 s after a blue/green cutover with that in the 10 s before. */
export const benchReads = (signal: AbortSignal): Promise<void> =>
  onBenchStage(signal, async (stage) => {
    const ratios: number[] = [];
    for (let round = 1; round <= rounds; round++) {
      const ratio = await stage.withPair(`reads-${round}`, fill, (pair) => measure(stage, pair), {
        settings: { shared_buffers: '512MB' },
      });
      stage.say(`round ${round}: ${ratio.toFixed(2)}`);
      ratios.push(ratio);
    }
    console.log(`ratio     ${median(ratios).toFixed(2)}`);
  });

async function measure(stage: BenchStage, pair: BenchPair): Promise<number> {
  const { signal } = stage;
  const asApp = (side: 'source' | 'destination') => ({ ...pair.sides[side], user: 'app', password: 'app' });
  const findActive = () =>
    session(asApp('destination'), signal, () => Promise.resolve(asApp('destination'))).catch(() =>
      asApp('source'),
    );
  const run = await startRun(stage, pair, { cutover: { maxWritePause: '10s' } });
  await run.untilWaiting();
  const load = startLoad(findActive, 8, lookUpProfiles, signal);
  try {
    await sleep(4000, signal);
    await load.calibrate(10_000);
    return (await Promise.all([load.measureResumed(10_000), run.cutOver()]))[0];
  } finally {
    await load.stop();
    await run.cutBack();
    await run.discard();
  }
}
