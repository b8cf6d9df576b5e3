import { expect, it } from 'vitest';
import { MigrationModel } from '../../fakes/model-migration.js';
import { createHarness } from '../workflows/harness.js';
import { expectAccepted } from '../workflows/migration-run.js';

it('R-SAGA-1: write stalls during a long copy fill at most half of the history', async () => {
  const model = new MigrationModel();
  let continueCopy = (): void => undefined;
  const held = new Promise<void>((resolve) => (continueCopy = resolve));
  model.onEffect = (effect) => (effect.startsWith('copy') ? held : undefined);
  let stalls = 0;
  Object.defineProperty(model.clusters.source, 'unwritable', {
    get: () => (stalls < 6000 ? [{ since: new Date().toISOString(), reason: `stall ${++stalls}` }] : []),
  });
  const run = await (await createHarness()).migrate(model);
  await expect.poll(() => stalls, { timeout: 300_000 }).toBeGreaterThan(3000);
  await run.until('the monitor stops', ({ timeline }) => timeline.at(-1)?.kind === 'probe');
  // Each stall adds six events.
  expect(6 * stalls).toBeLessThan(25_600);
  stalls = Infinity;
  continueCopy();
  expectAccepted(model, await run.result());
});
