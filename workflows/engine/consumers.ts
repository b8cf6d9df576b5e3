import { patched } from '@temporalio/workflow';
import { act } from './activities.js';
import { failStep, failureOf } from './failure.js';
import { addEvent } from './record.js';
import { interruptible, type Run } from './run.js';

/** A rollback does not wait for consumers. */
export const hasConsumersToVerify = ({ state: { consumers = [], direction, switchovers } }: Run): boolean =>
  consumers.length > 0 &&
  direction === 'forward' &&
  switchovers.some((s) => s.result === 'done') &&
  patched('consumers-are-verified');

/** A switchover abandons a subscriber only if that risk was acknowledged. Unarchived WAL can remain after any run that ends early. */
export const mayHaveAbandonedConsumers = ({ state, settings }: Run): boolean =>
  state.consumers !== undefined &&
  (settings.accept.length > 0 || state.consumers.some(({ kind }) => kind === 'archive')) &&
  patched('abandoned-consumers-are-reported');

/** Record what the operator has to clean up on previous primaries. A failure of this check does not fail the run. */
export async function reportAbandonedConsumers(run: Run): Promise<void> {
  const { state, settings, target } = run;
  const nodes = [...new Set(state.switchovers.map(({ from }) => from))];
  try {
    state.followUps = await act(
      'findAbandonedConsumers',
      'check previous primaries for abandoned slots and unarchived WAL',
      { ...target, nodes, accept: settings.accept },
    );
    for (const { what, command } of state.followUps) addEvent(run, 'step', `${what}: ${command}`);
  } catch (error) {
    addEvent(
      run,
      'failure',
      `${nodes.join(', ')} could not be checked for abandoned slots and unarchived WAL: ${failureOf(error).message}`,
    );
  }
}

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
      `the checks after the switchover failed (time limit ${timeouts.rejoin} ms): ${stalled.join('; ')}`,
      'Check the logs of the nodes and tools named above, and point each subscriber at the new primary. Then retry, or roll back.',
    );
  }
  addEvent(
    run,
    'step',
    'archiving and subscribers that worked before the switchover continue, unless their loss was acknowledged',
  );
}
