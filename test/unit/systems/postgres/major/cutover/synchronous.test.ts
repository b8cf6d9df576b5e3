import { expect, it } from 'vitest';
import { withReverseStandby } from '../../../../../../adapters/systems/postgres/major/cutover/synchronous-reverse.js';

it.each([
  ['', undefined, 'FIRST 1 (rollgate_back)'],
  ['a', undefined, 'FIRST 2 (rollgate_back, a)'],
  ['FIRST 2 (a, b)', undefined, 'FIRST 3 (rollgate_back, a, b)'],
  ['ANY 2 (a, "b c")', undefined, 'FIRST 3 (rollgate_back, a, "b c")'],
  ['ANY 1 ("new-1", "new-2")', 'new-1', 'FIRST 2 (rollgate_back, "new-2")'],
  ['FIRST 1 (rollgate_back)', undefined, 'FIRST 1 (rollgate_back)'],
])('R-MIG-2: rewrites %j on node %s as %j', (former, self, value) => {
  expect(withReverseStandby(former, self)).toEqual({ kind: 'rule', value });
});

it.each([
  ['ANY 1 (a, b)', undefined, /1 of 2/],
  ['a, b', undefined, /1 of 2/],
  ['FIRST 1 (*)', undefined, /any standby/],
  ['ANY 2 (a)', undefined, /2 standbys .* 1,/],
  ['ANY 1 ("new-1")', 'new-1', /1 standby .* 0,/],
  ['ANY 1 (a b)', undefined, /could not be parsed/],
])('rejects a setting that has no exact equivalent: %j on node %s', (former, self, reason) => {
  const rule = withReverseStandby(former, self);
  expect(rule).toMatchObject({ kind: 'refused' });
  expect(rule.kind === 'refused' && rule.reason).toMatch(reason);
  expect(rule.kind === 'refused' && rule.reason).toContain(former);
});
