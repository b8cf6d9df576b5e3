const unitMs = { w: 604_800_000, d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 } as const;

/** Units are lowercase, because `1M` can mean a month. */
const term = String.raw`(\d+(?:\.\d+)?)( ?(?:second|sec|minute|min|hour|hr|day|week)s?|ms|[smhdw])`;

/** Matches `0`, or a sum of terms such as `1h30m` or `2 days`. */
export const durationPattern = new RegExp(`^(?:0|(?:${term} ?)+)$`);

export function durationMs(text: string): number {
  const terms = [...text.matchAll(new RegExp(term, 'g'))].map(
    ([, amount, unit = '']) =>
      Number(amount) * unitMs[(unit === 'ms' ? unit : unit.trim()[0]) as keyof typeof unitMs],
  );
  return Math.round(terms.reduce((sum, ms) => sum + ms, 0));
}

/** Rewrites a duration with a single unit, which is the only form that workers of every release can read. */
export function canonicalDuration(text: string): string {
  if (/^[\d.]+(ms|s|m|h|d)$/.test(text)) return text;
  const ms = durationMs(text);
  const unit = (['d', 'h', 'm', 's'] as const).find((candidate) => ms % unitMs[candidate] === 0) ?? 'ms';
  return ms === 0 ? '0s' : `${ms / unitMs[unit]}${unit}`;
}

export const maxDurationMs = 366 * 86_400_000;

/** The requirements for a duration, as they appear after "expected" in an error message. */
export const durationRules = {
  syntax: 'a duration such as 500ms, 30s, 5m, 2h or 1d',
  limit: 'a duration of at most 366d',
} as const;
