import { AsyncLocalStorage } from 'node:async_hooks';

/*
 * Preflight checks run concurrently, and a dozen of them can query one server in the same instant. Their sessions
 * would take the connection slots that applications need, so checks queue for each server. Other operations never
 * queue, because writes may be waiting for them.
 */

const maxConcurrent = 3;
/** A check gives up its place after this time, so a slow check or a dead server delays the others only briefly. */
const maxTurnMs = 1000;

const isCheck = new AsyncLocalStorage<boolean>();
const queues = new Map<string, { running: number; readonly waiting: (() => void)[] }>();

/** Makes every call of {@link queueIfCheck} within `run` wait for its turn. */
export const asChecks = <T>(run: () => Promise<T>): Promise<T> => isCheck.run(true, run);

/** Runs `work`, which uses one session on the server at `address`. Calls within `work` do not queue again. */
export async function queueIfCheck<T>(address: string, work: () => Promise<T>): Promise<T> {
  if (isCheck.getStore() !== true) return work();
  const queue = queues.get(address) ?? { running: 0, waiting: [] };
  queues.set(address, queue);
  if (queue.running < maxConcurrent) queue.running++;
  else await new Promise<void>((resolve) => queue.waiting.push(resolve));
  const turn = Promise.withResolvers<undefined>();
  const timer = setTimeout(() => turn.resolve(undefined), maxTurnMs);
  void turn.promise.then(() => {
    clearTimeout(timer);
    const next = queue.waiting.shift();
    if (next) next();
    else if (--queue.running === 0) queues.delete(address);
  });
  return isCheck.run(false, work).finally(() => turn.resolve(undefined));
}
