import { setTimeout as delay } from 'node:timers/promises';
import { startShoppers } from '../../postgres/shoppers.js';
import { median } from '../figures.js';
import { describeLoad, type CpuSample, measureCpu } from '../cpu-usage.js';
import { startRun } from './pauses.js';
import type { BenchPair, BenchStage } from './stage.js';

/** The numbers of concurrent clients to measure. The clients do not pause between transactions. */
const clientCounts = [1, 32] as const;
const warmUpMs = 1000;
const measuredMs = 2500;

const baseline = 'source only';
/** Reverse replication modes. The asynchronous mode shows the cost of logical replication alone. */
const modes = {
  'target, synchronous': {},
  'target, flushEachCommit': { settings: { flushEachCommit: true } },
  'target, asynchronous': {
    migration: { observe: { for: '24h', synchronousReverse: false }, accept: ['reverse-asynchronous'] },
  },
};

interface Commits extends CpuSample {
  readonly mode: string;
  readonly count: number;
  readonly perSecond: number;
}

/**
 * Compares the commit rate of the source cluster alone with that of the target cluster while it replicates
 * back to the source. Each measurement also verifies that no acknowledged write was lost.
 */
export async function compareCommits(stage: BenchStage, pair: BenchPair, rounds: number): Promise<void> {
  const samples: Commits[] = [];
  const measure = async (mode: string): Promise<void> => {
    for (const count of clientCounts)
      samples.push({ mode, count, ...(await measureCommits(stage, pair, count)) });
  };
  for (let round = 1; round <= rounds; round++) {
    const before = samples.length;
    await measure(baseline);
    for (const [mode, { settings, migration }] of Object.entries<{ settings?: object; migration?: object }>(
      modes,
    )) {
      const cluster = { ...pair.cluster, settings: { ...pair.cluster.settings, ...settings } };
      const probe = { writers: 1, interval: '100ms' };
      const run = await startRun(stage, { ...pair, cluster }, { probe, ...migration });
      await run.cutOver();
      await measure(mode);
      await run.cutBack();
      await run.discard();
    }
    stage.say(
      `round ${round}: ${samples
        .slice(before)
        .map((c) => Math.round(c.perSecond))
        .join(' ')} commits/s`,
    );
  }
  for (const count of clientCounts) {
    const samplesFor = (mode: string): Commits[] =>
      samples.filter((c) => c.mode === mode && c.count === count);
    console.log(`${count} clients, median of ${rounds}`);
    for (const mode of [baseline, ...Object.keys(modes)]) {
      const rates = samplesFor(mode).map((c) => c.perSecond);
      const ratio = median(rates.map((rate, i) => rate / (samplesFor(baseline)[i]?.perSecond ?? Number.NaN)));
      console.log(
        `  ${mode.padEnd(30)} ${Math.round(median(rates))} commits/s   ratio ${ratio.toFixed(2)}   ${describeLoad(samplesFor(mode), 'the clients')}`,
      );
    }
  }
}

async function measureCommits(
  { signal }: BenchStage,
  { sides }: BenchPair,
  count: number,
): Promise<CpuSample & { perSecond: number }> {
  const shoppers = startShoppers([sides.source, sides.destination], { count, pauseMs: 0 });
  try {
    await delay(warmUpMs, undefined, { signal });
    const before = shoppers.confirmed();
    const spent = await measureCpu(() => delay(measuredMs, undefined, { signal }));
    return { ...spent, perSecond: (1000 * (shoppers.confirmed() - before)) / spent.ms };
  } finally {
    const lost = await shoppers.finish();
    if (lost.length > 0)
      throw new Error(`${lost.length} acknowledged writes are missing, starting with ${lost[0]}`);
  }
}
