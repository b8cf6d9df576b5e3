import { expect, it } from 'vitest';
import { aligned, counted, duration, formatBytes, formatMs, listed, namesAre } from '../../../core/format.js';

it.each([
  [0, '0ms', '0 ms'],
  [1250, '1250ms', '1.2 s'],
  [59_999, '59999ms', '59.9 s'],
  [90_000, '90s', '1 min 30 s'],
  [7_440_000, '124m', '2 h 4 min'],
  [90_000_000, '25h', '1 d 1 h'],
])('formats %d ms as %s if configured and as %s if measured', (ms, configured, measured) => {
  expect(duration(ms)).toBe(configured);
  expect(formatMs(ms)).toBe(measured);
});

it.each([
  [0, '0 B'],
  [812.4, '812 B'],
  [1024, '1.0 KiB'],
  [1.5 * 2 ** 30, '1.5 GiB'],
  [2 ** 50, '1024.0 TiB'],
])('formats %d bytes as %s', (bytes, text) => {
  expect(formatBytes(bytes)).toBe(text);
});

it('makes a noun agree with its count', () => {
  expect([0, 1, 1_234_567].map((n) => counted(n, 'row'))).toEqual(['0 rows', '1 row', '1,234,567 rows']);
  expect(counted(2, 'index', 'indexes')).toBe('2 indexes');
});

it('truncates a list only above the limit', () => {
  expect(listed(['a', 'b'], 2)).toBe('a, b');
  expect(listed(['a', 'b', 'c'], 2)).toBe('a, b and 1 more');
});

it('makes the verb agree with a list of names', () => {
  expect(namesAre(['a'])).toBe('a is');
  expect(namesAre(['a', 'b', 'c'])).toBe('a, b and c are');
});

it('aligns columns without trailing whitespace', () => {
  expect(
    aligned([
      ['node', 'role'],
      ['a', 'primary'],
      ['b', ''],
    ]),
  ).toEqual(['node  role', 'a     primary', 'b']);
  expect(aligned([])).toEqual([]);
});
