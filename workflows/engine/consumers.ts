import { patched } from '@temporalio/workflow';
import { act } from './activities.js';
import { failStep } from './failure.js';
import { addEvent } from './record.js';
import { interruptible, type Run } from './run.js';

/** A rollback does not wait for consumers. */
export const hasConsumersToVerify = ({ state: { consumers = [], direction, switchovers } }: Run): boolean =>
  consumers.length > 0 &&
  direction === 'forward' &&
  switchovers.some((s) => s.result === 'done') &&
  patched('consumers-are-verified');

/** The consumers that worked before the first switchover must work on the final primary. */
export async function verifyConsumers(run: Run): Promise<void> {
  const { consumers = [] } = run.state;
  const { accept, timeouts } = run.settings;
  const stalled = await interruptible(run, () =>
    act('findStalledConsumers', 'verify that archiving and subscribers continue', {
      ...run.target,
      consumers,
      accept,
      timeoutMs: timeouts.rejoin,
    }),
  );
  if (stalled.length > 0) {
    failStep(
      'CONSUMER_STALLED',
      `this worked before the switchover, and has not resumed within ${timeouts.rejoin} ms: ${stalled.join('; ')}`,
      'Check the server log of the new primary, and point each subscriber at it. Then retry, or roll back.',
    );
  }
  addEvent(
    run,
    'step',
    'archiving and subscribers that worked before the switchover continue, unless their loss was acknowledged',
  );
}
