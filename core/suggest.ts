export function didYouMean(word: string, known: readonly string[]): string | undefined {
  const near = nearestWord(word, known);
  return near === undefined ? undefined : `Did you mean "${near}"?`;
}

/** Returns the closest known word, or undefined if it needs more than about one edit per three characters. */
export function nearestWord(word: string, known: readonly string[]): string | undefined {
  const wanted = normalize(word);
  const ranked = known
    .map((candidate) => ({ candidate, distance: editDistance(wanted, normalize(candidate)) }))
    .sort((a, b) => a.distance - b.distance);
  const best = ranked[0];
  const limit = Math.max(1, Math.floor(word.length / 3));
  return best && best.distance <= limit ? best.candidate : undefined;
}

const normalize = (word: string): string => word.toLowerCase().replaceAll(/[-_]/g, '');

/** Counts the insertions, deletions, substitutions and adjacent transpositions that turn `a` into `b`. */
function editDistance(a: string, b: string): number {
  // Entry `j` of row `i` is the distance between the prefixes of length `i` and `j`. Only the two
  // previous rows are needed.
  let beforeLast: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const replace = (last[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      let cost = Math.min(replace, (last[j] ?? 0) + 1, (row[j - 1] ?? 0) + 1);
      if (a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]) cost = Math.min(cost, (beforeLast[j - 2] ?? 0) + 1);
      row.push(cost);
    }
    beforeLast = last;
    last = row;
  }
  return last[b.length] ?? 0;
}
