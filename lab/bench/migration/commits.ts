import { setTimeout as delay } from 'node:timers/promises';
import { sendShoppers } from '../../postgres/shoppers.js';
import { startRun } from './pauses.js';
import type { BenchPair, BenchStage } from './stage.js';

/** How many customers buy at the same time, without a pause. */
export const customers = [1, 8, 32] as const;
const warmUpMs = 1000;
const measuredMs = 3000;

/** Commits a second; those at the same place of a pair of lists belong to one round. */
export type Commits = Readonly<
  Record<(typeof customers)[number], { readonly a: number[]; readonly b: number[] }>
>;

/**
 * How many transactions A takes by itself, and B while each of its commits waits until A has it too: the customers of a
 * shop, who look afterwards whether everything that was confirmed is there.
 */
export async function measureCommits(stage: BenchStage, pair: BenchPair, rounds: number): Promise<Commits> {
  const commits: Commits = { 1: { a: [], b: [] }, 8: { a: [], b: [] }, 32: { a: [], b: [] } };
  const measure = async (side: 'a' | 'b'): Promise<void> => {
    for (const count of customers) commits[count][side].push(await commitsOf(stage, pair, count));
  };
  for (let round = 1; round <= rounds; round++) {
    await measure('a');
    const run = await startRun(stage, pair, { probe: { writers: 1, interval: '100ms' } });
    await run.cutOver();
    await measure('b');
    await run.cutBack();
    await run.discard();
    stage.say(
      `round ${round}: ${JSON.stringify(commits, (_, v: unknown) => (typeof v === 'number' ? Math.round(v) : v))}`,
    );
  }
  return commits;
}

async function commitsOf({ signal }: BenchStage, { sides }: BenchPair, count: number): Promise<number> {
  const shoppers = sendShoppers([sides.source, sides.destination], { count, pauseMs: 0 });
  try {
    await delay(warmUpMs, undefined, { signal });
    const [before, from] = [shoppers.confirmed(), performance.now()];
    await delay(measuredMs, undefined, { signal });
    return (1000 * (shoppers.confirmed() - before)) / (performance.now() - from);
  } finally {
    const lost = await shoppers.finish();
    if (lost.length > 0)
      throw new Error(`of what was confirmed ${lost.length} are not there, first ${lost[0]}`);
  }
}
