import { once } from 'node:events';
import { MockActivityEnvironment } from '@temporalio/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { createTrainActivities } from '../../../activities/train/activities.js';
import type { TrainPorts } from '../../../core/ports/train.js';
import type { TrainDecision } from '../../../core/train/state.js';
import { Model, modelDependencies } from '../../fakes/model.js';
import { numbered, createTrain } from './simulator.js';

const { watchTrain } = createTrainActivities(modelDependencies(new Model()), {
  runs: { look: () => Promise.resolve({ kind: 'none' }) },
} as unknown as TrainPorts);

it('R-TRAIN-1: an idle watch heartbeats in time, but less than twice per timeout', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const train = createTrain({}, ['a']);
  train.ask('pause');
  train.settle();
  vi.setSystemTime(train.now);
  const activity = new MockActivityEnvironment({ heartbeatTimeoutMs: 5000 });
  const beats: number[] = [];
  activity.on('heartbeat', () => beats.push(Date.now() - train.now));
  const begun = once(activity, 'heartbeat');
  const watching = activity.run(watchTrain, { runId: 'r', train: train.state });
  await begun;
  await vi.advanceTimersByTimeAsync(10_000);
  activity.cancel();
  await expect(watching).rejects.toMatchObject({ name: 'CancelledFailure' });
  expect(beats).toEqual([0, 3000, 6000, 9000]);
});

it("R-TRAIN-1: refreshes the memo's cluster count after an update", async () => {
  const train = createTrain({}, ['db-0']);
  train.settle();
  train.update({}, numbered(3));
  const decision: TrainDecision | undefined = await new MockActivityEnvironment().run(watchTrain, {
    runId: 'r',
    train: train.state,
  });
  expect(decision?.memo?.['clusters']).toBe(3);
});
