import { defaultFailureConverter, defaultPayloadConverter } from '@temporalio/common';
import { msToTs } from '@temporalio/common/time';
import { expect, it } from 'vitest';
import { withLiveEvents } from '../../../client/live-events.js';
import { withLiveRetries } from '../../../client/live-retries.js';
import { buildRunView } from '../../../core/run/view.js';
import { rolling } from '../../support/client/run-states.js';

const converter = {
  payloadConverter: defaultPayloadConverter,
  failureConverter: defaultFailureConverter,
  payloadCodecs: [],
};
const time = (seconds: number): string => new Date(seconds * 1000).toISOString();

it.each([
  { title: 'adds an event that repeats an earlier switchover', recorded: 10, live: 61, shown: [10, 61] },
  { title: 'omits an event that is already recorded', recorded: 61, live: 61, shown: [61] },
  { title: 'omits a recorded event of an earlier attempt', recorded: 55, live: 55, shown: [55] },
  { title: 'omits a recorded event from a slow clock', recorded: 59, live: 40, shown: [59] },
  { title: 'omits a recorded event from a fast clock', recorded: 62, live: 90, shown: [62] },
])('$title', async ({ recorded, live, shown }) => {
  const event = { node: 'pg-1', text: 'Paused clients' };
  const state = rolling({ timeline: [{ ...event, kind: 'switchover', at: time(recorded) }] });
  const changes = [{ ...event, isSentence: true, at: time(live) }];
  const activity = {
    activityType: { name: 'settlePrimary' },
    scheduledTime: msToTs(60_000),
    heartbeatDetails: { payloads: [defaultPayloadConverter.toPayload({ changes })] },
  };
  const { timeline } = await withLiveEvents(state, { raw: { pendingActivities: [activity] } }, converter);
  expect(timeline.map(({ at }) => at)).toEqual(shown.map(time));
});

it('shows each error of a retried activity once, including an encoded one', async () => {
  const failed = (failure: object) => ({ lastFailure: { applicationFailureInfo: {}, ...failure } });
  const encodedAttributes = defaultPayloadConverter.toPayload({ message: 'disk full' });
  const down = failed({ message: 'new-1 is down' });
  const pendingActivities = [{}, down, down, failed({ message: 'Encoded failure', encodedAttributes })];
  const state = await withLiveRetries(rolling(), { raw: { pendingActivities } }, converter);
  expect(state.retriedErrors).toEqual(['new-1 is down', 'disk full']);
  expect(JSON.stringify(buildRunView(state))).toContain('new-1 is down');
});
