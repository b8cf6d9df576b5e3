import { expect, test } from 'vitest';
import type { PlanInput } from '../../../core/plan/input.js';
import { draftPrepare } from '../../../core/plan/steps.js';

test.each([
  [1, undefined, '1 writer'],
  [8, undefined, '8 writers'],
  [1, 3, '3 writers across 3 shards'],
  [16, 3, '16 writers across 3 shards'],
])('R-OWN-3: a plan with %i writers and %s shards says "%s"', (writers, probedGroups, said) => {
  const change = { probe: { enabled: true, writers, interval: 50, timeout: 5000 } };
  const { effects } = draftPrepare({ change, capabilities: { backup: false, probedGroups } } as PlanInput);
  expect(effects.at(-1)).toMatch(`(${said},`);
});
