import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { inCheckout } from '../../../lab/checkout.js';
import { readJson } from '../../releases/release.js';
import { replayErrors } from '../../support/replay.js';

it('R-SAGA-1, R-TRAIN-1: failure 13: the histories of finished runs and trains replay', async () => {
  const directory = inCheckout('test/histories');
  const files = readdirSync(directory);
  // Histories are only ever added.
  expect(files.length).toBeGreaterThanOrEqual(39);
  expect(await replayErrors(files.map((file) => [file, readJson(`${directory}/${file}`)]))).toEqual([]);
});
