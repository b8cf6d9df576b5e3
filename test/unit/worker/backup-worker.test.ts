import proto from '@temporalio/proto';
import { MockActivityEnvironment } from '@temporalio/testing';
import { describe, expect, it } from 'vitest';
import { attemptStatusOf, attemptStatusReader } from '../../../worker/backup-workers.js';

type Pending = Parameters<typeof attemptStatusOf>[1][number];

const is = proto.temporal.api.enums.v1.PendingActivityState;
const at = (ms: number) => ({ seconds: Math.floor(ms / 1000), nanos: (ms % 1000) * 1e6 }) as never;
const pending = (id: number, name: string, heardMs: number, more: Pending = {}): Pending => ({
  activityId: String(id),
  activityType: { name },
  state: is.PENDING_ACTIVITY_STATE_STARTED,
  attempt: 1,
  lastWorkerIdentity: 'other',
  lastStartedTime: at(10_050),
  lastHeartbeatTime: at(heardMs),
  ...more,
});
const watch = pending(3, 'watchWriters', 99_000);

describe('R-SAGA-1: the attempt that a backup worker monitors', () => {
  const line = [
    watch,
    pending(9, 'settlePrimary', 10_600),
    pending(10, 'standBy', 11_100, { lastWorkerIdentity: 'third' }),
  ];

  it('a second backup also monitors the first and has a higher fencing token', () => {
    expect(attemptStatusOf(10, line, 'me')).toEqual({
      heardAt: 10_600,
      token: 10_051,
      workers: { silent: 'other', by: 'me' },
    });
    expect(attemptStatusOf(11, line, 'me')).toMatchObject({ heardAt: 11_100, token: 10_052 });
  });

  it('monitors the cutover of a major upgrade in the same way', () => {
    const cutover = [
      pending(9, 'fenceSide', 10_600),
      pending(10, 'standByCutover', 11_100, { lastWorkerIdentity: 'third' }),
    ];
    expect(attemptStatusOf(11, cutover, 'me')).toMatchObject({ heardAt: 11_100, token: 10_052 });
  });

  it('accepts the activity IDs of embedded workers', () => {
    const embedded = pending(9, 'settlePrimary', 10_600, { activityId: '9/run' });
    expect(attemptStatusOf(10, [embedded], 'me')).toMatchObject({ token: 10_051 });
  });

  it('ignores a backup in the same process as the attempt', () => {
    const beside = [pending(9, 'settlePrimary', 10_600), pending(10, 'standBy', 11_100)];
    expect(attemptStatusOf(11, beside, 'me')).toMatchObject({ heardAt: 10_600 });
  });

  it('stops monitoring a terminated run whose activities Temporal still lists', async () => {
    const look = (workflowExecutionInfo: object) => {
      const connection = {
        withDeadline: (_at: number, ask: () => unknown) => ask(),
        workflowService: {
          describeWorkflowExecution: () => ({ pendingActivities: line, workflowExecutionInfo }),
        },
      };
      return new MockActivityEnvironment({ activityId: '10' }).run(
        attemptStatusReader(connection as never, 'default'),
      );
    };
    expect(await look({})).toMatchObject({ heardAt: 10_600 });
    expect(await look({ closeTime: at(11_000) })).toBe('over');
  });

  it('uses the start time until the first heartbeat', () => {
    const mute = pending(9, 'settlePrimary', 0, { lastHeartbeatTime: null });
    expect(attemptStatusOf(10, [mute], 'me')).toMatchObject({ heardAt: 10_050 });
  });

  it.each<[string, number, Pending, string]>([
    ['a queued attempt', 9, { state: is.PENDING_ACTIVITY_STATE_SCHEDULED, attempt: 2 }, 'queued'],
    ['a later attempt', 9, { attempt: 2 }, 'over'],
    ['an attempt that is being canceled', 9, { state: is.PENDING_ACTIVITY_STATE_CANCEL_REQUESTED }, 'over'],
    ['an attempt of its own process', 9, { lastWorkerIdentity: 'me' }, 'over'],
    ['a later call', 12, {}, 'over'],
  ])('does not take over %s', (_, id, differs, seen) => {
    expect(attemptStatusOf(10, [watch, pending(id, 'settlePrimary', 0, differs)], 'me')).toBe(seen);
  });
});
