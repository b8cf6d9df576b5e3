import { afterAll, beforeAll, expect, it } from 'vitest';
import { startDedicatedTemporal, type DedicatedTemporal } from '../../support/dedicated-temporal.js';
import {
  describeRun,
  generate,
  generateShards,
  generateVariant,
  isVariant,
  type KindOfRun,
  selectedShapes,
  type Variant,
} from '../generate.js';
import { runOnCluster } from '../on-cluster.js';
import { runOnService } from '../on-service.js';
import { runOnShelf } from '../on-shelf.js';
import { services } from '../services.js';

const first = Number(process.env['ROLLGATE_SEED'] ?? 1);
const count = Number(process.env['ROLLGATE_SEEDS'] ?? 3);
const seeds = Array.from({ length: count }, (_, i) => first + i);

/** Defines one test on real servers for each seed and cluster shape. */
export function testRandomRuns(kind: KindOfRun | Variant): void {
  let temporal: DedicatedTemporal;
  beforeAll(async () => {
    temporal = await startDedicatedTemporal();
  });
  afterAll(() => temporal.stop());

  const shapes = selectedShapes.filter(
    (shape) => (kind !== 'major' && !isVariant(kind)) || shape !== 'shards',
  );
  it.each(shapes.flatMap((shape) => seeds.map((seed) => [shape, seed] as const)))(
    `R-SAGA-1: a random run keeps the invariants on real servers: ${kind}, %s, seed %i`,
    async (shape, seed) => {
      const run = isVariant(kind)
        ? generateVariant(seed, kind)
        : shape === 'shards'
          ? { ...generateShards(seed, kind, 2), transfers: undefined }
          : generate(seed, kind);
      process.stderr.write(`${describeRun(run)}\n`);
      const { summary, violations } = await (isVariant(kind) && kind !== 'in-place'
        ? runOnService(services[kind], run, temporal)
        : (shape === 'shards' ? runOnShelf : runOnCluster)(run, temporal));
      process.stderr.write(`  result: ${summary}\n`);
      expect(violations).toEqual([]);
    },
  );
}
