import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { asChecks, queueIfCheck } from '../../../adapters/util/check-queue.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(async () => {
  await vi.runAllTimersAsync();
  vi.useRealTimers();
});

/** Starts five calls that each end when the test says so. */
function startFive(address: string) {
  const started: PromiseWithResolvers<undefined>[] = [];
  const work = () => {
    const call = Promise.withResolvers<undefined>();
    started.push(call);
    return call.promise;
  };
  const results = Promise.allSettled(Array.from({ length: 5 }, () => queueIfCheck(address, work)));
  return { started, results };
}
const asFiveChecks = (address: string) => asChecks(() => Promise.resolve(startFive(address)));

test('three checks use a server at a time, and one that ends or fails admits the next', async () => {
  const [{ started, results }, other] = await Promise.all([asFiveChecks('a:1'), asFiveChecks('b:1')]);
  expect(started).toHaveLength(3);
  started[0]?.reject(new Error('failed'));
  started[1]?.resolve(undefined);
  await vi.advanceTimersByTimeAsync(0);
  expect([started.length, other.started.length]).toEqual([5, 3]);
  for (const call of started) call.resolve(undefined);
  expect((await results).map(({ status }) => status).join()).toBe(`rejected${',fulfilled'.repeat(4)}`);
});

test('checks that hang do not block the others', async () => {
  const { started } = await asFiveChecks('a:1');
  await vi.advanceTimersByTimeAsync(1000);
  expect(started).toHaveLength(5);
});

test('other operations, and calls within a check, do not wait', async () => {
  const nested = await asChecks(() => queueIfCheck('a:1', () => Promise.resolve(startFive('a:1'))));
  expect(nested.started).toHaveLength(5);
  await asFiveChecks('a:1');
  expect(startFive('a:1').started).toHaveLength(5);
});
