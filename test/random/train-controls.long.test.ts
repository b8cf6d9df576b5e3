import { expect, it } from 'vitest';
import { controls } from './train/sabotage.js';
import { simulate } from './train/simulate.js';

it.each(controls)('control, failure 16: check %s fails if %s', async (rule, _what, sabotage) => {
  let broken;
  for (let seed = 1; seed <= 40 && !broken; seed++) ({ broken } = await simulate(seed, sabotage));
  expect(broken?.rule, broken?.text).toBe(rule);
});
