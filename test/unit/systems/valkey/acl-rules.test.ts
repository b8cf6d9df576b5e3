import { expect, it } from 'vitest';
import { canonicalRules } from '../../../../adapters/systems/valkey/facts/acl-rules.js';

it.each([
  [
    'on ~a ~b -@all +ping -del +config|get +config|set',
    'on ~b ~a alldbs -@all +config|set +config|get -del +ping',
    true,
  ],
  ['on -@all (~a -@all +get +set)', 'on -@all (~a -@all +set +get)', true],
  ['on -@all +config -config|set', 'on -@all -config|set +config', false],
  ['on -@all +@read -keys', 'on -@all -keys +@read', false],
  ['on -@all +get (~a -@all +set)', 'on -@all +set (~a -@all +get)', false],
])('"%s" and "%s" are the same user: %s', (one, other, isSame) => {
  expect(canonicalRules(one.split(' ')) === canonicalRules(other.split(' '))).toBe(isSame);
});
