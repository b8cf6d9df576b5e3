import { afterEach, describe, expect, it, vi } from 'vitest';
import { awaitStall } from '../../../activities/kinds/major-upgrade/await-stall.js';
import { known, type StreamView, unknown } from '../../../core/index.js';

const forMs = 40;
const long = 3_600_000;
const view = (commitWaitMs: number, lag: number): StreamView => ({
  flowing: known(true),
  lag: known(lag),
  commitWaitMs,
});

afterEach(() => void vi.restoreAllMocks());

/** Returns the number of polls until a stall is reported. After `first`, every poll sees a stuck commit. */
async function pollsUntilStall(first: readonly StreamView[]): Promise<number> {
  let seen = 0;
  // Use a fake clock, because polls can be delayed on a busy host.
  vi.spyOn(performance, 'now').mockImplementation(() => (seen * forMs) / 4);
  const look = (): Promise<StreamView> => Promise.resolve(first[seen++] ?? view(long, 9));
  expect(await awaitStall(look, forMs, new AbortController().signal)).toContain('not applying');
  return seen;
}

describe('R-MIG-3: detection of commits that stall waiting for the other cluster', () => {
  it.each([
    ['slow statements that wait only briefly', [view(long, 9), view(0, 9)]],
    ['waits for a standby while the other cluster has no lag', [view(long, 0), view(long, 0)]],
    ['a loaded server with a different waiting commit at each poll', [view(3, 9), view(4, 9)]],
    ['an unreachable publisher', [{ flowing: unknown('no response'), lag: unknown('no response') }]],
  ])('ignores %s', async (_, some) => {
    const first = Array.from({ length: 20 }, () => some).flat();
    expect(await pollsUntilStall(first)).toBeGreaterThan(first.length);
  });

  it('detects a commit that waits indefinitely', async () => {
    expect(await pollsUntilStall([])).toBeGreaterThan(1);
  });
});
