import { expect, it } from 'vitest';
import { known, unknown } from '../../../../core/index.js';
import { describeReverseMode, judgeReverse } from '../../../../core/kinds/major-upgrade/reverse.js';
import { StorageMigrationSpec } from '../../../../core/kinds/major-upgrade/spec.js';

it.each([
  [known(1000), false, 'current'],
  [known(1001), false, 'behind'],
  [known(501), true, 'behind'],
  [known(500), true, 'current'],
  [unknown('the slot is missing'), false, 'broken'],
])('judges a lag of %j with a limit of 1000 (behind before: %s) as %s', (lag, wasBehind, kind) => {
  expect(judgeReverse({ flowing: known(true), lag }, 1000, undefined, wasBehind).kind).toBe(kind);
});

it.each([
  [true, { isSynchronous: true }, /can halve the commit rate.*synchronousReverse: false would avoid/],
  [false, { isSynchronous: true }, /losing the whole target.*256.*A rollback survives a failover/],
  [
    false,
    { isSynchronous: false, whyNoSlotSync: 'it is off' },
    /losing the target primary.*prevents a rollback, because it is off/,
  ],
  [false, undefined, /only if you set sync_replication_slots/],
])('describes synchronousReverse: %s with the target %j', (synchronousReverse, target, text) => {
  const { observe } = StorageMigrationSpec.parse({
    name: 'm',
    source: 'a',
    destination: 'b',
    observe: { synchronousReverse },
  });
  expect(describeReverseMode(observe, target).join(' ')).toMatch(text);
});
