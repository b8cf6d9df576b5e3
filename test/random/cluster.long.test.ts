import { afterAll, beforeAll, expect, it } from 'vitest';
import { startDedicatedTemporal, type DedicatedTemporal } from '../support/dedicated-temporal.js';
import {
  selectedInPlaceKinds,
  selectedKinds,
  selectedShapes,
  describeRun,
  generate,
  generateShards,
} from './generate.js';
import { runOnCluster } from './on-cluster.js';
import { runOnShelf } from './on-shelf.js';

const first = Number(process.env['ROLLGATE_SEED'] ?? 1);
const count = Number(process.env['ROLLGATE_SEEDS'] ?? 3);

let temporal: DedicatedTemporal;
beforeAll(async () => {
  temporal = await startDedicatedTemporal();
});
afterAll(() => temporal.stop());

const seeds = Array.from({ length: count }, (_, i) => first + i);

it.each(
  selectedShapes.flatMap((shape) =>
    (shape === 'shards' ? selectedInPlaceKinds : selectedKinds).flatMap((kind) =>
      seeds.map((seed) => [kind, shape, seed] as const),
    ),
  ),
)(
  'R-SAGA-1: a random run keeps the invariants on real servers: %s, %s, seed %i',
  async (kind, shape, seed) => {
    const run =
      shape === 'shards' ? { ...generateShards(seed, kind, 2), transfers: undefined } : generate(seed, kind);
    process.stderr.write(`${describeRun(run)}\n`);
    const { summary, violations } = await (shape === 'shards' ? runOnShelf : runOnCluster)(run, temporal);
    process.stderr.write(`  result: ${summary}\n`);
    expect(violations).toEqual([]);
  },
);
