import { afterAll, beforeAll, expect, it } from 'vitest';
import { createHarness, type Harness } from '../saga/workflows/harness.js';
import {
  askedInPlaceKinds,
  askedShapes,
  describeRun,
  generate,
  generateShards,
  type RandomRun,
} from './generate.js';
import { type Options, runOnModel } from './on-model.js';

const first = Number(process.env['ROLLGATE_SEED'] ?? 1);
/** Runs side by side. Those on shards have more nodes and effects, and would keep each other from their timers. */
const atOnce = (runs: readonly RandomRun[]): number =>
  runs.some((r) => new Set(r.groups).size > 1) ? 10 : 40;

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

/**
 * @param enough after so many that go wrong the others are not waited for
 * @returns each seed that goes wrong, with what happened
 */
async function all(runs: readonly RandomRun[], options: Options = {}, enough = Infinity): Promise<string[]> {
  const left = [...runs];
  const found: string[] = [];
  const isEnough = (): boolean => found.length >= enough;
  const work = async (): Promise<void> => {
    for (let run = left.shift(); run !== undefined; run = left.shift()) {
      const wrong = await runOnModel(harness, run, { ...options, isEnough });
      if (wrong.length > 0) found.push(`${describeRun(run)}\n${wrong.map((w) => `  => ${w}`).join('\n')}`);
      if (isEnough()) left.length = 0;
    }
  };
  await Promise.all(Array.from({ length: atOnce(runs) }, work));
  return found;
}

const upgrades = (seeds: readonly number[]): RandomRun[] => seeds.map((seed) => generate(seed));

it.each(askedShapes.flatMap((shape) => askedInPlaceKinds.map((kind) => [kind, shape] as const)))(
  `R-SAGA-1: random runs on models, %s, %s, seeds from ${first}`,
  async (kind, shape) => {
    const length = Number(process.env['ROLLGATE_SEEDS'] ?? (shape === 'shards' ? 20 : 100));
    const runs = Array.from({ length }, (_, i) =>
      (shape === 'shards' ? generateShards : generate)(first + i, kind),
    );
    const ends: Record<string, number> = {};
    const onEnd = (end: string): void => void (ends[end] = (ends[end] ?? 0) + 1);
    const found = await all(runs, { onEnd });
    process.stderr.write(`${kind}, ${shape}: ${JSON.stringify(ends)}\n`);
    expect(found).toEqual([]);
    // A run that is refused shows nothing. One file in 25 has a mistake; a few seeds alone may all have one.
    expect(ends['refused'] ?? 0).toBeLessThanOrEqual(2 + length / 10);
  },
);

it('seeds that once went wrong: a node was given its clients back, or terminated runs left one down', async () => {
  expect(await all(upgrades([5054, 20_021, 20_173]))).toEqual([]);
});

it('seeds on shards: a primary is moved to the node that is being stopped, or a terminated run stops one late', async () => {
  expect(await all([generateShards(10), generateShards(54), generateShards(93, 'growth')])).toEqual([]);
});

it('growth seed 7 on a stalled host: the second run rolls back before it reaches the half-joined node, and reports that node', async () => {
  const run = generate(7, 'growth');
  // The primary stays down for longer than a gate waits.
  const mishaps = run.mishaps.map((mishap) =>
    mishap.kind === 'killed-node' ? { ...mishap, ms: 9000 } : mishap,
  );
  expect(await all([{ ...run, mishaps }])).toEqual([]);
});

it('control: where nodes take effects that come late, the same runs find it', async () => {
  const seeds = Array.from({ length: 400 }, (_, i) => i + 1);
  expect(await all(upgrades(seeds), { tokens: false }, 1)).not.toEqual([]);
});

it('control: where nobody compares what answers with what the host has, they find that too', async () => {
  const seeds = Array.from({ length: 100 }, (_, i) => i + 1).filter((seed) => generate(seed).swapped);
  expect(await all(upgrades(seeds))).toEqual([]);
  expect(await all(upgrades(seeds), { compares: false }, 1)).not.toEqual([]);
});

it('control: a refusal that no mistake of the run explains is found', async () => {
  const single = { ...generate(1), nodes: 1, groups: ['default'], swapped: false, mishaps: [] };
  expect(await all([single])).toEqual([expect.stringContaining('the plan is refused: SINGLE_NODE')]);
});
