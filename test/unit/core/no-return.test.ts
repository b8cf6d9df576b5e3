import { expect, test } from 'vitest';
import { isPastNoReturn } from '../../../core/kinds/rolling-upgrade/undo.js';

const node = (roleAfter: string, from: string, version: string, group = 'a') => ({
  group,
  roleAfter,
  from,
  to: '2',
  version,
  status: 'pending',
});

test.each([
  ['until-switchover', false, [node('primary', '1', '1'), node('replica', '1', '2')]],
  ['until-switchover', true, [node('replica', '1', '1'), node('primary', '1', '2')]],
  // An earlier run upgraded the node that has become the primary.
  ['until-switchover', true, [node('replica', '1', '1'), node('primary', '2', '2')]],
  ['until-switchover', false, [node('primary', '1', '1'), node('primary', '2', '2', 'b')]],
  ['impossible', false, [node('primary', '1', '1'), node('replica', '2', '2')]],
  ['impossible', true, [node('primary', '1', '1'), node('replica', '1', '2')]],
  [undefined, false, [node('replica', '1', '2'), node('primary', '1', '2')]],
])(
  'case %#: with the restriction %s, changes outside the steps pass the point of no return: %s',
  (rollback, expected, nodes) => {
    expect(isPastNoReturn({ plan: { rollback }, nodes, switchovers: [] } as never)).toBe(expected);
  },
);
