import { expect, it } from 'vitest';
import { neededForCommits } from '../../../../adapters/systems/postgres/upgrade/switchover/followers.js';

it.each([
  ['', ['a']],
  ['ANY 1 (*)', ['a', 'b']],
  ['ANY 2 (e, d, c, b, old)', ['b', 'c', 'd']],
  ['D', ['d']],
  ['FIRST 1 (other_name)', ['a', 'b', 'c', 'd', 'e']],
])('with synchronous_standby_names = %j, the pause repoints %j', (setting, expected) => {
  expect(neededForCommits(['a', 'b', 'c', 'd', 'e'], setting)).toEqual(expected);
});
