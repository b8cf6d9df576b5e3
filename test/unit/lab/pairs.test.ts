import { expect, it } from 'vitest';
import { type Change, generatePairs } from '../../../lab/pairs/generate.js';
import { testbeds } from '../../../lab/pairs/testbeds.js';

const namesOf = (changes: readonly Change[]): string[] => changes.map((c) => c.name);
const pairs = (on: string, seed: number, count: number): string[][] =>
  generatePairs(testbeds[on]?.changes ?? [], seed, count).map((pair) => namesOf(pair.changes));

it.each(Object.entries(testbeds))(
  '%s: pairs are deterministic for a seed and cover every change',
  (on, ground) => {
    const all = namesOf(ground.changes);
    expect(new Set(all).size).toBe(all.length);
    for (const seed of [1, 2, 3]) {
      const made = pairs(on, seed, all.length);
      expect(pairs(on, seed, all.length)).toEqual(made);
      expect(new Set(made.flat())).toEqual(new Set(all));
      for (const pair of made) expect(new Set(pair).size).toBe(2);
    }
    expect(pairs(on, 1, 5)).not.toEqual(pairs(on, 2, 5));
  },
);

it('never pairs conflicting changes', () => {
  const change = (name: string, ...of: string[]): Change => ({ name, of, expects: 'possible' });
  const all = [change('a', 'x'), change('b', 'x', 'y'), change('c', 'y'), change('d')];
  const made = generatePairs(all, 1, 50).map((pair) => namesOf(pair.changes).sort().join(''));
  expect([...new Set(made)].sort()).toEqual(['ac', 'ad', 'bd', 'cd']);
});
