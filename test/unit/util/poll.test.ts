import { describe, expect, it, vi } from 'vitest';
import { poll, sleepUnlessAborted, waitUntil } from '../../../adapters/util/poll.js';

function counter() {
  let count = 0;
  return () => ++count;
}

describe('poll', () => {
  it('returns the accepted result and sends a heartbeat before each pause', async () => {
    const heartbeat = vi.fn();
    const result = await poll(
      counter(),
      (n) => n === 3,
      { pollMs: 1, details: (n) => ({ n }) },
      { heartbeat },
    );
    expect(result).toBe(3);
    expect(heartbeat.mock.calls).toEqual([[{ n: 1 }], [{ n: 2 }]]);
  });

  it('checks once and returns that result if the timeout has already expired', async () => {
    expect(await poll(counter(), () => false, { pollMs: 1, timeoutMs: -1 })).toBe(1);
  });

  it('starts with short pauses if `soon` is set', async () => {
    expect(await poll(counter(), (n) => n === 3, { pollMs: 3_600_000, soon: true })).toBe(3);
  });
});

describe('waitUntil', () => {
  it('returns whether the condition was met in time', async () => {
    expect(await waitUntil(() => true, { pollMs: 1, timeoutMs: 0 })).toBe(true);
    expect(await waitUntil(() => false, { pollMs: 1, timeoutMs: 5 })).toBe(false);
  });

  it('does not retry after an error', async () => {
    await expect(waitUntil(() => Promise.reject(new Error('failed')), { pollMs: 1 })).rejects.toThrow(
      'failed',
    );
  });

  it('rejects if the signal is aborted during a pause', async () => {
    const waiting = waitUntil(() => false, { pollMs: 3_600_000 }, { signal: AbortSignal.timeout(5) });
    await expect(waiting).rejects.toMatchObject({ name: 'AbortError' });
  });
});

describe('sleepUnlessAborted', () => {
  it('returns whether the full time elapsed', async () => {
    expect(await sleepUnlessAborted(1, new AbortController().signal)).toBe(true);
    expect(await sleepUnlessAborted(3_600_000, AbortSignal.abort())).toBe(false);
  });
});
