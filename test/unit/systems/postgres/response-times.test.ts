import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { ClusterSpec } from '../../../../core/spec.js';
import { queryInTime } from '../../../../adapters/systems/postgres/server/response-times.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

let port = 5432;
/** Returns a function that queries a new node, which responds after the given time. */
function newNode(settings: object = {}) {
  const cluster = {
    settings: { user: 'postgres', ...settings },
    nodes: [{ id: 'a', address: `127.0.0.1:${port++}` }],
  } as unknown as ClusterSpec;
  return async (responseMs: number) => {
    const result = queryInTime(
      cluster,
      'a',
      200,
      () => new Promise<object>((resolve) => setTimeout(resolve, responseMs, {})),
    );
    await vi.advanceTimersByTimeAsync(responseMs + 1);
    return result;
  };
}

it('a late response raises the timeout, until it is no longer recent', async () => {
  const query = newNode();
  expect(await query(500)).toContain('within 200 ms');
  expect(await query(1900)).toEqual({});
  await vi.advanceTimersByTimeAsync(120_000);
  expect(await query(500)).toContain('within 200 ms');
});

it('one very late response raises the timeout to 10 s at most', async () => {
  const query = newNode();
  await query(30_000);
  expect(await query(11_000)).toContain('within 10000 ms');
});

it('responseTimeout replaces the derived timeout', async () => {
  const query = newNode({ responseTimeout: '1s' });
  expect(await query(900)).toEqual({});
  expect(await query(1500)).toContain('within 1000 ms');
});
