import { expect, it } from 'vitest';
import { createMeter, type Measurement, progressText } from '../../../core/run/progress.js';

it.each<[string, number[], Partial<Measurement>, string]>([
  ['a steady copy', [0, 10, 20], {}, '20 B of 1000 B (2%), 10 B/s, about 1 min 38 s left'],
  [
    'a copy that another worker started',
    [880, 890, 900],
    {},
    '900 B of 1000 B (90%), 10 B/s, about 10 s left',
  ],
  ['a restarted copy', [700, 800, 900, 10], {}, '10 B of 1000 B (1%)'],
  ['a stalled copy', [0, ...Array<number>(31).fill(500)], {}, '500 B of 1000 B (50%), 0 B/s'],
  ['an unknown total', [0, 1000, 2000], { total: undefined, unit: 'rows' }, '2,000 rows, 1,000 rows/s'],
  ['an exceeded total', [0, 10, 20], { total: 15 }, '20 B, 10 B/s'],
  [
    'whole tables',
    [100, 500, 500, 600, 600, 700, 700],
    { isStepwise: true },
    '700 B of 1000 B (70%), 50 B/s, about 6 s left',
  ],
])('describes the progress of %s', (_, amounts, changes, text) => {
  const meter = createMeter();
  const texts = amounts
    .map((done, second) =>
      meter({ id: '', label: 'Copy', unit: 'bytes', total: 1000, done, ...changes }, second * 1000),
    )
    .map((progress) => progressText(progress, progress.at));
  expect(texts.at(-1)).toBe(`Copy: ${text}`);
});
