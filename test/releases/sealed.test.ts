import { MockActivityEnvironment } from '@temporalio/testing';
import { DefaultLogger } from '@temporalio/worker';
import { describe, expect, it } from 'vitest';
import { guardActivities } from '../../activities/inventory/guard.js';
import { nothingPinned } from '../../activities/inventory/pin.js';
import { createSealer } from '../../activities/inventory/sealer.js';
import { createSecretResolver } from '../../adapters/registry/secrets.js';
import { ofRelease, readJson } from './release.js';

interface Event {
  readonly workflowExecutionStartedEventAttributes?: { readonly firstExecutionRunId: string };
  readonly activityTaskScheduledEventAttributes?: {
    readonly activityType: { readonly name: string };
    readonly input: { readonly payloads: [{ readonly data: string }] };
  };
}

describe.each([
  ['signed-upgrade', 'stopNode'],
  ['signed-in-place', 'finalizeInPlace'],
])('R-KEEP-2: the pins and grants in the history %s of 1a2bcf69', (history, approvedActivity) => {
  const { events } = readJson(ofRelease('1a2bcf69', `histories/ended/${history}.json.gz`)) as {
    events: Event[];
  };
  const runId = events[0]?.workflowExecutionStartedEventAttributes?.firstExecutionRunId ?? '';
  const workflowId = `rollgate/${history}`;
  const calls = events
    .flatMap((event) => event.activityTaskScheduledEventAttributes ?? [])
    .map(({ activityType: { name }, input }) => ({
      name,
      input: JSON.parse(Buffer.from(input.payloads[0].data, 'base64').toString()) as object,
    }))
    // The signatures in `verifyRequest` have expired.
    .filter(({ name, input }) => 'pin' in input && name !== 'verifyRequest');

  /** Passes a call through the guard of a worker whose inventory is empty, so that only the pin can admit it. */
  function guard(name: string, input: object): Promise<unknown> {
    const { [name]: activity = expect.unreachable() } = guardActivities<
      Record<string, (input: object) => Promise<object>>
    >(
      { [name]: () => Promise.resolve({ isAdmitted: true, directory: '/probe' }) },
      {
        read: () => Promise.resolve(nothingPinned),
        sealer: createSealer('the inventory key of the release fixtures'),
        secrets: createSecretResolver(),
        callers: {
          identify: () => Promise.resolve({ workflowId, firstRunId: runId }),
          readInput: () => expect.unreachable(),
        },
      },
    );
    const info = { workflowExecution: { workflowId, runId } };
    return new MockActivityEnvironment(info, { logger: new DefaultLogger('ERROR') }).run(activity, input);
  }

  it('admit the activities of the run', async () => {
    for (const { name, input } of calls)
      expect(await guard(name, input), name).toMatchObject({ isAdmitted: true });
  });

  it('control: an activity is denied without its grant', async () => {
    const { name, input } = calls.find((call) => call.name === approvedActivity) ?? expect.unreachable();
    await expect(guard(name, { ...input, authorization: undefined })).rejects.toMatchObject({
      type: 'POLICY_VIOLATED',
    });
  });
});
