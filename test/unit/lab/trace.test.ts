import { expect, it } from 'vitest';
import { renderSvg, asText, rowsOf, type Span } from '../../../lab/bench/trace/spans.js';

const asked = (what: string, from: number, to: number): Span => ({
  kind: 'request',
  where: 'pg-1',
  what,
  from,
  to,
});

const rows = rowsOf(
  [
    asked('a\n  < b', 1060, 1200),
    asked('before', 0, 1000),
    asked('a < b', 990, 1010),
    asked('other', 1020, 1029),
  ],
  { from: 1000, to: 1070 },
);

it('groups identical requests in one row, clipped to the time range', () => {
  expect(rows.map(({ label, parts }) => [label, ...parts.map(({ from, to }) => `${from}-${to}`)])).toEqual([
    ['pg-1 a < b', '0-10', '60-70'],
    ['pg-1 other', '20-29'],
  ]);
});

it('draws to scale and escapes statements', () => {
  expect(asText(rows, 70)).toMatch(/^pg-1 other +│ {20}█{10} {40}│ 9 ms$/m);
  expect(renderSvg('title', rows, 70)).toContain('>pg-1 a &#60; b</text>');
});
