import { expect, test } from 'vitest';
import { samplePairs } from '../../../../adapters/systems/postgres/upgrade/preflight/sample.js';
import { createRandom } from '../../core/random.js';

const pairsOf = (ids: readonly string[]) =>
  ids.flatMap((candidate) =>
    ids
      .filter((id) => id !== candidate)
      .map((follower) => ({ follower: { id: follower }, candidate: { id: candidate } })),
  );

test('R-PLAN-5: covers every candidate, and each rule set and preferred candidate from every replica', () => {
  const { pick } = createRandom(1);
  for (let nodes = 7; nodes <= 30; nodes++) {
    const rules = Array.from({ length: nodes }, () => pick(['a', 'b', 'c', undefined]));
    const rulesOf = new Map(rules.map((rule, i) => [`n${i}`, rule]));
    const all = pairsOf([...rulesOf.keys()]);
    const tried = samplePairs(all, ['n0', 'n1'], rulesOf);
    const meetings = (pairs: typeof all) =>
      new Set(
        pairs.map(({ follower, candidate }) => `${follower.id} ${rulesOf.get(candidate.id) ?? candidate.id}`),
      );
    expect(meetings(tried)).toEqual(meetings(all));
    expect(new Set(tried.map((p) => p.candidate.id))).toEqual(new Set(rulesOf.keys()));
    expect(tried).toEqual(expect.arrayContaining(all.filter((p) => ['n0', 'n1'].includes(p.candidate.id))));
  }
});

test('needs at most three logins per node for 30 nodes with the same rules', () => {
  const ids = Array.from({ length: 30 }, (_, i) => `n${i}`);
  const tried = samplePairs(pairsOf(ids), ['n0', 'n1'], new Map(ids.map((id) => [id, 'same'])));
  expect(Math.max(...ids.map((id) => tried.filter((p) => p.follower.id === id).length))).toBe(3);
});
