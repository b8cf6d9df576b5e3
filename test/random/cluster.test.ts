import { afterAll, beforeAll, expect, it } from 'vitest';
import { mortalTemporal, type MortalTemporal } from '../support/mortal-temporal.js';
import { askedKinds, describeRun, generate } from './generate.js';
import { runOnCluster } from './on-cluster.js';

const first = Number(process.env['ROLLGATE_SEED'] ?? 1);
const count = Number(process.env['ROLLGATE_SEEDS'] ?? 3);

let temporal: MortalTemporal;
beforeAll(async () => {
  temporal = await mortalTemporal();
});
afterAll(() => temporal.stop());

it.each(askedKinds.flatMap((kind) => Array.from({ length: count }, (_, i) => [kind, first + i] as const)))(
  'R-SAGA-1: a random run on real servers, %s, seed %i',
  async (kind, seed) => {
    const run = generate(seed, kind);
    process.stderr.write(`${describeRun(run)}\n`);
    expect(await runOnCluster(run, temporal)).toEqual([]);
  },
);
