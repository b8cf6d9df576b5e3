import { afterAll, beforeAll, expect, it } from 'vitest';
import { createHarness, type Harness } from '../saga/workflows/harness.js';
import {
  selectedInPlaceKinds,
  selectedShapes,
  describeRun,
  generate,
  generateShards,
  type RandomRun,
} from './generate.js';
import { type Options, runOnModel } from './on-model.js';

const first = Number(process.env['ROLLGATE_SEED'] ?? 1);
/** Limits sharded runs further, because their additional nodes and operations delay other runs' timers. */
const concurrencyFor = (runs: readonly RandomRun[]): number =>
  runs.some((r) => new Set(r.groups).size > 1) ? 10 : 40;

let harness: Harness;
beforeAll(async () => {
  harness = await createHarness();
});
afterAll(() => harness.close());

/**
 * Executes the runs, and describes each one that violates an invariant.
 * @param maxFailures the number of failures after which the remaining runs are abandoned
 */
async function findFailures(
  runs: readonly RandomRun[],
  options: Options = {},
  maxFailures = Infinity,
): Promise<string[]> {
  const left = [...runs];
  const found: string[] = [];
  const isEnough = (): boolean => found.length >= maxFailures;
  const work = async (): Promise<void> => {
    for (let run = left.shift(); run !== undefined; run = left.shift()) {
      const wrong = await runOnModel(harness, run, { ...options, isEnough });
      if (wrong.length > 0) found.push(`${describeRun(run)}\n${wrong.map((w) => `  => ${w}`).join('\n')}`);
      if (isEnough()) left.length = 0;
    }
  };
  await Promise.all(Array.from({ length: concurrencyFor(runs) }, work));
  return found;
}

const upgrades = (seeds: readonly number[]): RandomRun[] => seeds.map((seed) => generate(seed));

it.each(selectedShapes.flatMap((shape) => selectedInPlaceKinds.map((kind) => [kind, shape] as const)))(
  `R-SAGA-1: random runs keep the invariants on models: %s, %s, seeds from ${first}`,
  async (kind, shape) => {
    const length = Number(process.env['ROLLGATE_SEEDS'] ?? (shape === 'shards' ? 4 : 15));
    const runs = Array.from({ length }, (_, i) =>
      (shape === 'shards' ? generateShards : generate)(first + i, kind),
    );
    const ends: Record<string, number> = {};
    const onEnd = (end: string): void => void (ends[end] = (ends[end] ?? 0) + 1);
    const found = await findFailures(runs, { onEnd });
    process.stderr.write(`${kind}, ${shape}: ${JSON.stringify(ends)}\n`);
    expect(found).toEqual([]);
    // A refused run proves nothing. One cluster file in 25 is wrong, and a small sample can have more.
    expect(ends['refused'] ?? 0).toBeLessThanOrEqual(2 + length / 10);
  },
);

it('regression seeds: routing was restored to a node, or terminated runs left a node down', async () => {
  expect(await findFailures(upgrades([5054, 20_021, 20_173]))).toEqual([]);
});

it('sharded seeds: a stopping node becomes primary, or a terminated run stops a node late', async () => {
  expect(await findFailures([generateShards(10), generateShards(54), generateShards(93, 'growth')])).toEqual(
    [],
  );
});

it('growth seed 7 on a stalled host: the second run rolls back before it reaches the half-joined node, and reports that node', async () => {
  const run = generate(7, 'growth');
  // The primary stays down for longer than a gate waits.
  const mishaps = run.mishaps.map((mishap) =>
    mishap.kind === 'killed-node' ? { ...mishap, ms: 9000 } : mishap,
  );
  expect(await findFailures([{ ...run, mishaps }])).toEqual([]);
});

it('control: detects a violation if nodes ignore fencing tokens', async () => {
  const seeds = Array.from({ length: 400 }, (_, i) => i + 1);
  expect(await findFailures(upgrades(seeds), { tokens: false }, 1)).not.toEqual([]);
});

it('control: detects swapped data directories if the server identity check is disabled', async () => {
  const seeds = Array.from({ length: 100 }, (_, i) => i + 1).filter((seed) => generate(seed).swapped);
  expect(await findFailures(upgrades(seeds))).toEqual([]);
  expect(await findFailures(upgrades(seeds), { compares: false }, 1)).not.toEqual([]);
});

it('control: detects an unjustified plan refusal', async () => {
  const single = { ...generate(1), nodes: 1, groups: ['default'], swapped: false, mishaps: [] };
  expect(await findFailures([single])).toEqual([expect.stringContaining('the plan is refused: SINGLE_NODE')]);
});
