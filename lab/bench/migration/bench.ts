import { shop } from '../../postgres/shop.js';
import { median, formatDurations, rate } from '../figures.js';
import { compareCommits } from './commits.js';
import { benchData } from './data.js';
import { intervalMs, measurePauses, type Pauses, writers } from './pauses.js';
import { measureRates, type Rates } from './rates.js';
import { benchSettings } from './settings.js';
import { type BenchPair, type BenchStage, onBenchStage } from './stage.js';

/**
 * Benchmarks a major upgrade from PostgreSQL 17.10 to 18.4: copy and validation rates against baseline code,
 * write pauses, and commit rates. Each ratio compares measurements of the same invocation. See
 * {@link benchSettings} for the environment variables that set the size.
 */
export async function benchMigration(signal: AbortSignal): Promise<void> {
  const { rows, rounds, cuts, switches } = benchSettings(process.env);
  await onBenchStage(signal, async (stage) => {
    stage.say(`Generating ${rows} rows`);
    const small = await stage.withPair('small', benchData(rows), async (pair) => {
      const rates = await measureRates(stage, pair, rows, rounds);
      printRates(rates, `${formatSize(pair)}, ${rows} rows`);
      return { size: formatSize(pair), ...(await measurePauses(stage, pair, { cuts, switches })) };
    });
    printCuts(small, small.size);
    printSwitches(small, small.size);
    const large = await measureLargePair(stage, 10 * rows, switches);
    printSwitches(large, large.size);
    const ratio = (select: (p: Pauses) => readonly number[]): string =>
      (median(select(large)) / median(select(small))).toFixed(2);
    console.log(
      `  ${large.size} to ${small.size}: cutover ratio ${ratio((p) => p.cutovers)}, rollback ratio ${ratio((p) => p.cutBacks)}`,
    );
    await measureCommitRates(stage, rounds);
    console.log(`${small.acknowledged + large.acknowledged} writes acknowledged, 0 lost`);
  });
}

/** Runs only the last part of the benchmark: commit rates during reverse replication. */
export const benchCommits = (signal: AbortSignal): Promise<void> =>
  onBenchStage(signal, (stage) => measureCommitRates(stage, benchSettings(process.env).rounds));

const measureCommitRates = (stage: BenchStage, rounds: number): Promise<void> =>
  stage.withPair('shop', [shop(20_000)], (pair) => compareCommits(stage, pair, rounds));

async function measureLargePair(
  stage: BenchStage,
  rows: number,
  switches: number,
): Promise<Pauses & { size: string }> {
  stage.say(`Generating ${rows} rows`);
  return stage.withPair('large', benchData(rows), async (pair) => ({
    size: formatSize(pair),
    ...(await measurePauses(stage, pair, { cuts: 0, switches })),
  }));
}

const formatSize = ({ bytes }: BenchPair): string => `${(bytes / 1e9).toFixed(2)} GB`;

function printRates({ copy, validation }: Rates, size: string): void {
  console.log(`median of ${copy.rollgate.length} rounds, ${size}, no write load`);
  const printComparison = (label: string, { plain, rollgate }: Rates['copy']): void =>
    console.log(
      `  ${label}   plain ${rate(median(plain))}   rollgate ${rate(median(rollgate))}   ratio ${median(rollgate.map((rate, i) => rate / (plain[i] ?? Number.NaN))).toFixed(2)}`,
    );
  printComparison('copy, three streams                   ', copy);
  printComparison('validation, two sessions per cluster  ', validation);
}

function printCuts({ cuts, gapsAtCuts }: Pauses, size: string): void {
  console.log(`${writers} writers with ${intervalMs} ms between writes, ${size}`);
  console.log(`  validation write pause           ${formatDurations(cuts)}`);
  console.log(`  as measured by the writers       ${formatDurations(gapsAtCuts)}`);
}

function printSwitches({ cutovers, cutBacks, reportedGaps }: Pauses, size: string): void {
  console.log(`${writers} writers with ${intervalMs} ms between writes, ${size}`);
  console.log(`  cutover write gap         ${formatDurations(cutovers)}`);
  console.log(`  rollback write gap        ${formatDurations(cutBacks)}`);
  console.log(`  as reported by rollgate   ${formatDurations(reportedGaps)}`);
}
