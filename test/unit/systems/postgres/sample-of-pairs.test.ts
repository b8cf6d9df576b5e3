import { expect, test } from 'vitest';
import { sampleOf } from '../../../../systems/postgres/upgrade/preflight/sample.js';
import { createRandom } from '../../core/random.js';

const pairsOf = (ids: readonly string[]) =>
  ids.flatMap((heir) =>
    ids.filter((id) => id !== heir).map((follower) => ({ follower: { id: follower }, heir: { id: heir } })),
  );

test('R-PLAN-5: each follower meets each set of rules, each heir is tried, and the first ones by everybody', () => {
  const { pick } = createRandom(1);
  for (let nodes = 7; nodes <= 30; nodes++) {
    const rules = Array.from({ length: nodes }, () => pick(['a', 'b', 'c', undefined]));
    const rulesOf = new Map(rules.map((rule, i) => [`n${i}`, rule]));
    const all = pairsOf([...rulesOf.keys()]);
    const tried = sampleOf(all, ['n0', 'n1'], rulesOf);
    const meetings = (pairs: typeof all) =>
      new Set(pairs.map(({ follower, heir }) => `${follower.id} ${rulesOf.get(heir.id) ?? heir.id}`));
    expect(meetings(tried)).toEqual(meetings(all));
    expect(new Set(tried.map((p) => p.heir.id))).toEqual(new Set(rulesOf.keys()));
    expect(tried).toEqual(expect.arrayContaining(all.filter((p) => ['n0', 'n1'].includes(p.heir.id))));
  }
});

test('of 30 nodes with the same rules nobody logs in more than three times', () => {
  const ids = Array.from({ length: 30 }, (_, i) => `n${i}`);
  const tried = sampleOf(pairsOf(ids), ['n0', 'n1'], new Map(ids.map((id) => [id, 'same'])));
  expect(Math.max(...ids.map((id) => tried.filter((p) => p.follower.id === id).length))).toBe(3);
});
