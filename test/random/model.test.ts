import { afterAll, beforeAll, expect, it } from 'vitest';
import { createHarness, type Harness } from '../saga/workflows/harness.js';
import { askedKinds, describeRun, generate, type KindOfRun } from './generate.js';
import { runOnModel } from './on-model.js';

const first = Number(process.env['ROLLGATE_SEED'] ?? 1);
const count = Number(process.env['ROLLGATE_SEEDS'] ?? 100);
const atOnce = 40;

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

/**
 * @param enough after so many that go wrong the others are not waited for
 * @returns each seed that goes wrong, with what happened
 */
async function all(
  seeds: readonly number[],
  options = {},
  enough = Infinity,
  kind?: KindOfRun,
): Promise<string[]> {
  const left = [...seeds];
  const found: string[] = [];
  const isEnough = (): boolean => found.length >= enough;
  const work = async (): Promise<void> => {
    for (let seed = left.shift(); seed !== undefined; seed = left.shift()) {
      const run = generate(seed, kind);
      const wrong = await runOnModel(harness, run, { ...options, isEnough });
      if (wrong.length > 0) found.push(`${describeRun(run)}\n${wrong.map((w) => `  => ${w}`).join('\n')}`);
      if (isEnough()) left.length = 0;
    }
  };
  await Promise.all(Array.from({ length: atOnce }, work));
  return found;
}

it.each(askedKinds)(
  `R-SAGA-1: random runs on models, %s, seeds ${first} to ${first + count - 1}`,
  async (kind) => {
    const seeds = Array.from({ length: count }, (_, i) => first + i);
    expect(await all(seeds, {}, Infinity, kind)).toEqual([]);
  },
);

it('seeds that once went wrong: a node was given its clients back, or terminated runs left one down', async () => {
  expect(await all([5054, 20_021, 20_173])).toEqual([]);
});

it('control: where nodes take effects that come late, the same runs find it', async () => {
  const seeds = Array.from({ length: 400 }, (_, i) => i + 1);
  expect(await all(seeds, { tokens: false }, 1)).not.toEqual([]);
});

it('control: where nobody compares what answers with what the host has, they find that too', async () => {
  const seeds = Array.from({ length: 100 }, (_, i) => i + 1).filter((seed) => generate(seed).swapped);
  expect(await all(seeds)).toEqual([]);
  expect(await all(seeds, { compares: false }, 1)).not.toEqual([]);
});
