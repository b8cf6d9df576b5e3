import { random } from '../random.js';

/** A configuration variation that the pairwise test (`main.ts`) applies to a cluster before upgrading it. */
export interface Change {
  readonly name: string;
  /**
   * `possible` if the change must not block the plan. Otherwise, a pattern for the expected blocker or
   * warning.
   */
  readonly expects: 'possible' | RegExp;
  /** The aspects that the change affects. Changes that share an aspect are never paired. */
  readonly of?: readonly string[];
}

export interface Pair {
  readonly changes: readonly Change[];
  /** Whether the simulated operator acknowledges the risks that the plan reports. */
  readonly accepts: boolean;
}

const areCompatible = (a: Change, b: Change): boolean =>
  a !== b && !(a.of ?? []).some((aspect) => b.of?.includes(aspect) === true);

/**
 * Generates pairs deterministically from `seed`. Every change is used once before any is repeated, unless no
 * unused change is compatible.
 */
export function generatePairs(all: readonly Change[], seed: number, count: number): Pair[] {
  const next = random(seed);
  const shuffled = (): Change[] =>
    all
      .map((change) => ({ change, at: next() }))
      .sort((a, b) => a.at - b.at)
      .map(({ change }) => change);
  let unused: Change[] = [];
  return Array.from({ length: count }, () => {
    if (unused.length === 0) unused = shuffled();
    const [first, ...others] = unused;
    if (first === undefined) throw new Error('there are no changes');
    const second =
      others.find((c) => areCompatible(first, c)) ?? shuffled().find((c) => areCompatible(first, c));
    const changes = second === undefined ? [first] : [first, second];
    unused = others.filter((c) => c !== second);
    return { changes, accepts: next() < 0.7 };
  });
}
