import { setTimeout as delay } from 'node:timers/promises';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { startShoppers } from '../../postgres/shoppers.js';
import { median } from '../figures.js';
import { describeLoad, type CpuSample, measureCpu } from '../cpu-usage.js';
import { type CpuProfile, describeProfiles, startCpuProfile } from './cpu-profile.js';
import { startRun } from './pauses.js';
import type { BenchPair, BenchStage } from './stage.js';

/** The numbers of concurrent clients to measure. The clients do not pause between transactions. */
export const clientCounts = [1, 32] as const;
const warmUpMs = 1000;

/** Reverse replication modes. The asynchronous mode shows the cost of logical replication alone. */
const modes: Readonly<Record<string, { settings?: object; migration?: object }>> = {
  synchronous: {},
  flushEachCommit: { settings: { flushEachCommit: true } },
  asynchronous: {
    migration: { observe: { for: '24h', synchronousReverse: false }, accept: ['reverse-asynchronous'] },
  },
};

export interface Commits extends CpuSample {
  readonly commits: number;
  readonly profile: CpuProfile;
}

/** The measurements just before an upgrade starts and after its cutover. */
interface Comparison {
  readonly mode: string;
  readonly count: number;
  readonly before: Commits;
  readonly after: Commits;
}

export const perSecond = ({ commits, ms }: Commits): number => (1000 * commits) / ms;

/**
 * Compares the commit rate of the source cluster alone with that of the target cluster while it replicates
 * back to the source. The two alternate, with a complete upgrade and rollback for each comparison. Each
 * measurement also verifies that no acknowledged write was lost. `ROLLGATE_BENCH_MODE` selects a single mode.
 */
export async function compareCommits(stage: BenchStage, pair: BenchPair, rounds: number): Promise<void> {
  const only = process.env['ROLLGATE_BENCH_MODE'];
  const selected = Object.entries(modes).filter(([mode]) => only === undefined || mode === only);
  if (selected.length === 0)
    throw new Error(`there is no mode "${only}"; there are: ${Object.keys(modes).join(', ')}`);
  const comparisons: Comparison[] = [];
  // A worker that is still starting would slow down the first measurement.
  await stage.awaitWorkers();
  for (let round = 1; round <= rounds; round++) {
    for (const [mode, { settings, migration }] of selected) {
      const baselines: Pick<Comparison, 'count' | 'before'>[] = [];
      for (const count of clientCounts)
        baselines.push({ count, before: await measureCommits(stage, pair, count) });
      const cluster = { ...pair.cluster, settings: { ...pair.cluster.settings, ...settings } };
      const probe = { writers: 1, interval: '100ms' };
      const run = await startRun(stage, { ...pair, cluster }, { probe, ...migration });
      await run.cutOver();
      // The validation that follows the cutover is a temporary load.
      await run.until('the validation has passed', (s) => migrationIn(s)?.observedSince !== undefined);
      for (const { count, before } of baselines) {
        const after = await measureCommits(stage, pair, count);
        comparisons.push({ mode, count, before, after });
        const rates = [before, after].map((sample) => Math.round(perSecond(sample)));
        stage.say(`round ${round}, ${mode}, ${count} clients: ${rates.join(' and ')} commits/s`);
      }
      await run.cutBack();
      await run.discard();
    }
  }
  for (const count of clientCounts) {
    for (const [mode] of selected) {
      const matching = comparisons.filter((c) => c.mode === mode && c.count === count);
      const ratio = median(matching.map(({ before, after }) => perSecond(after) / perSecond(before)));
      console.log(`${count} clients, ${mode}, median of ${rounds}: ratio ${ratio.toFixed(2)}`);
      for (const when of ['before', 'after'] as const)
        printSamples(
          when,
          matching.map((c) => c[when]),
        );
    }
  }
}

export function printSamples(label: string, samples: readonly Commits[]): void {
  const commits = samples.reduce((sum, sample) => sum + sample.commits, 0);
  const rate = Math.round(median(samples.map(perSecond)));
  console.log(`  ${label.padEnd(8)} ${rate} commits/s   ${describeLoad(samples, 'the clients')}`);
  console.log(
    `    µs of CPU time per commit: ${describeProfiles(
      samples.map((s) => s.profile),
      commits,
    )}`,
  );
}

export async function measureCommits(
  { signal }: BenchStage,
  { sides }: BenchPair,
  count: number,
  measuredMs = 2500,
): Promise<Commits> {
  const shoppers = startShoppers([sides.source, sides.destination], { count, pauseMs: 0 });
  try {
    await delay(warmUpMs, undefined, { signal });
    const endProfile = startCpuProfile();
    const before = shoppers.confirmed();
    const spent = await measureCpu(() => delay(measuredMs, undefined, { signal }));
    return { ...spent, commits: shoppers.confirmed() - before, profile: endProfile() };
  } finally {
    const lost = await shoppers.finish();
    if (lost.length > 0)
      throw new Error(`${lost.length} acknowledged writes are missing, starting with ${lost[0]}`);
  }
}
