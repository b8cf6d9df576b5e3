import { expect, it } from 'vitest';
import { throughputAround } from '../../../activities/probe/throughput.js';

const at = (second: number) => new Date(second * 1000).toISOString();
const gap = { from: at(100), to: at(101), ms: 1000 };
const line = (second: number, server: string, all: number, writing: number) =>
  JSON.stringify({ at: second * 1000, server, all, writing });

it('uses only the samples of one server within a minute of the gap', () => {
  const text = [
    line(10, 'a', 0, 0),
    line(90, 'a', 1000, 100),
    line(100, 'a', 3000, 600),
    '{"at":100500,"ser',
    '\0\0\0"writing":1}',
    line(102, 'b', 10, 700),
    line(106, 'b', 410, 780),
    line(110, 'c', 0, 9000),
    line(170, 'b', 9999, 9999),
  ].join('\n');
  expect(throughputAround(text, gap)).toEqual({
    before: { all: 200, writing: 50, ms: 10_000 },
    after: { all: 100, writing: 20, ms: 4000 },
  });
});

it('reports nothing if a period has a single sample', () => {
  const text = [line(90, 'a', 0, 0), line(99, 'a', 9, 9), line(102, 'b', 0, 0)].join('\n');
  expect(throughputAround(text, gap)).toBeUndefined();
});
