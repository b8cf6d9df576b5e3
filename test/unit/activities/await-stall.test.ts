import { afterEach, describe, expect, it, vi } from 'vitest';
import { awaitStall } from '../../../activities/await-stall.js';
import { known, type StreamView } from '../../../core/index.js';

const forMs = 40;
const long = 3_600_000;
const view = (commitWaitMs: number, lag: number): StreamView => ({
  flowing: known(true),
  lag: known(lag),
  commitWaitMs,
});

afterEach(() => void vi.restoreAllMocks());

/** @returns after how many looks it has ended: these first, then one commit that waits for good */
async function looks(first: readonly StreamView[]): Promise<number> {
  let seen = 0;
  // A busy machine may take longer from one look to the next.
  vi.spyOn(performance, 'now').mockImplementation(() => (seen * forMs) / 4);
  const look = (): Promise<StreamView> => Promise.resolve(first[seen++] ?? view(long, 9));
  expect(await awaitStall(look, forMs, new AbortController().signal)).toContain('not applying');
  return seen;
}

describe('R-MIG-3: a commit that has waited for the other side too long', () => {
  it.each([
    ['statements that take long and wait for a moment', [view(long, 9), view(0, 9)]],
    ['a standby that is waited for, while the other side has everything', [view(long, 0), view(long, 0)]],
    ['a server under load, where another commit waits at each look', [view(3, 9), view(4, 9)]],
  ])('%s: none', async (_, some) => {
    const first = Array.from({ length: 20 }, () => some).flat();
    expect(await looks(first)).toBeGreaterThan(first.length);
  });

  it('one that waits for good is noticed', async () => {
    expect(await looks([])).toBeGreaterThan(1);
  });
});
