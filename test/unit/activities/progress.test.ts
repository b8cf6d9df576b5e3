import type { Context } from '@temporalio/activity';
import { defaultDataConverter } from '@temporalio/common';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { startHeartbeats } from '../../../activities/heartbeats.js';
import { createProgressReporter } from '../../../activities/progress.js';
import { withLiveProgress } from '../../../client/live-progress.js';
import { rolling } from '../../support/client/run-states.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function startCopy(heartbeatDetails?: unknown) {
  const sent: unknown[] = [];
  const signal = vi.fn();
  const context = {
    info: {
      activityType: 'fillNode',
      heartbeatDetails,
      workflowExecution: {},
      scheduledTimestampMs: 0,
      currentAttemptScheduledTimestampMs: 0,
    },
    heartbeat: (details: unknown) => sent.push(details),
    client: {
      withDeadline: (_: number, call: () => unknown) => call(),
      workflow: { getHandle: () => ({ signal }) },
    },
  } as unknown as Context;
  const heartbeats = startHeartbeats(context);
  const report = createProgressReporter(context, heartbeats.setProgress);
  const copy = (polls: number, intervalMs = 2000): void => {
    for (let i = 0; i < polls; i++) {
      report([{ id: 'a', label: 'Copy', unit: 'bytes', done: i * intervalMs }]);
      vi.advanceTimersByTime(intervalMs);
    }
  };
  return { sent, signal, heartbeats, copy };
}

const [scheduled, started] = [1, 2];

async function readByClient(sent: readonly unknown[], state = started) {
  const payloads = [defaultDataConverter.payloadConverter.toPayload(sent.at(-1))];
  const activity = { activityType: { name: 'fillNode' }, state, attempt: 2, heartbeatDetails: { payloads } };
  const run = await withLiveProgress(
    rolling(),
    { raw: { pendingActivities: [activity] } },
    defaultDataConverter,
  );
  return run.dataProgress?.map(({ perSecond, isStale }) => ({ perSecond, isStale }));
}

it('keeps the progress when other code sends a heartbeat', async () => {
  const { sent, heartbeats, copy } = startCopy();
  copy(3);
  heartbeats.report({ job: 'copy' });
  expect(sent.at(-1)).toMatchObject({ job: 'copy' });
  expect(await readByClient(sent)).toEqual([{ perSecond: 1000 }]);
});

it('marks progress as stale before a retry, at its start, and when measurements stop', async () => {
  const { sent, copy } = startCopy();
  copy(3);
  expect(await readByClient(sent, scheduled)).toEqual([{ isStale: true }]);
  const retry = startCopy(sent.at(-1));
  retry.heartbeats.report();
  expect(await readByClient(retry.sent)).toEqual([{ isStale: true }]);
  vi.advanceTimersByTime(35_000);
  expect(await readByClient(sent)).toEqual([{ isStale: true }]);
});

it('keeps the released field migration.backups', async () => {
  const dataProgress = [
    { done: 1, total: 10 },
    { done: 2, total: 10 },
  ];
  const payloads = [defaultDataConverter.payloadConverter.toPayload({ dataProgress })];
  const pendingActivities = [{ activityType: { name: 'followSource' }, heartbeatDetails: { payloads } }];
  const run = await withLiveProgress(
    { kind: 'StorageMigration', migration: {} } as never,
    { raw: { pendingActivities } },
    defaultDataConverter,
  );
  expect(run).toMatchObject({ migration: { backups: { bytes: 3, totalBytes: 20 } } });
});

it('sends 30 heartbeats a minute during a long copy', () => {
  const { sent, copy } = startCopy();
  copy(30);
  sent.length = 0;
  copy(30);
  expect(sent).toHaveLength(30);
});

it('signals the workflow about 400 times in a week', () => {
  const { signal, heartbeats, copy } = startCopy();
  heartbeats.stop();
  copy(7 * 8640, 10_000);
  expect(signal.mock.calls.length).toBeGreaterThan(350);
  expect(signal.mock.calls.length).toBeLessThan(420);
});
