import { patched } from '@temporalio/workflow';
import { act } from './activities.js';
import { failStep } from './failure.js';
import { addEvent, recordError } from './record.js';
import { interruptible, type Run } from './run.js';
import { addUnverified } from './follow-ups.js';

/*
 * Checks at the end of a run that the consumers of the primary's WAL (archiving and logical subscribers)
 * survived its switchovers.
 */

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

/** A failure of this check does not fail the run. */
export async function reportAbandonedConsumers(run: Run): Promise<void> {
  const { state, settings, target } = run;
  const nodes = [...new Set(state.switchovers.map(({ from }) => from))];
  try {
    const followUps = await act(
      'findAbandonedConsumers',
      'Check previous primaries for abandoned replication slots and unarchived WAL',
      { ...target, nodes, accept: settings.accept },
    );
    state.followUps = [...(state.followUps ?? []), ...followUps];
    for (const { what, command } of followUps) addEvent(run, 'step', `${what}: ${command}`);
  } catch (error) {
    recordError(
      run,
      `Could not check ${nodes.join(', ')} for abandoned replication slots and unarchived WAL`,
      error,
    );
  }
}

/** The consumers that worked before the first switchover must work on the final primary. */
export async function verifyConsumers(run: Run): Promise<void> {
  const { consumers = [] } = run.state;
  const { accept, timeouts } = run.settings;
  if (run.state.skippedDeletionChecks?.includes('CONSUMER_STALLED')) {
    addUnverified(run, ['an operator skipped the check for CONSUMER_STALLED']);
    return;
  }
  addEvent(run, 'step', 'Waiting for WAL archiving and subscribers to resume');
  const stalled = await interruptible(run, () =>
    act('findStalledConsumers', 'Verify that WAL archiving and subscribers resumed', {
      ...run.target,
      consumers,
      accept,
      timeoutMs: timeouts.rejoin,
    }),
  );
  if (stalled.length > 0) {
    failStep(
      'CONSUMER_STALLED',
      `could not verify within ${timeouts.rejoin} ms that WAL archiving and subscribers resumed after the switchover: ${stalled.join('; ')}`,
      'Check the logs of the affected nodes and tools, and restart them or point them at the new primary. Then retry the step or roll back.',
    );
  }
  addEvent(
    run,
    'step',
    'Verified that previously active WAL archiving and subscribers resumed after the switchover (except those whose interruption you acknowledged as a risk)',
  );
}
