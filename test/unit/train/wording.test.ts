import { expect, it } from 'vitest';
import { day, type TrainSimulator, hour, createTrain } from './simulator.js';

const textKeys = ['text', 'why', 'title', 'observed', 'error', 'what', 'causes'];

/** Simulates a state that was written by a release with different wording. */
function rewordState(train: TrainSimulator): void {
  train.state = JSON.parse(JSON.stringify(train.state), (key, value: unknown) => {
    if (!textKeys.includes(key)) return value;
    return Array.isArray(value) ? value.map(() => 'other wording') : 'other wording';
  }) as TrainSimulator['state'];
}

/** Drives a train through every kind of notification. */
function simulate(beforeDecision: (train: TrainSimulator) => void) {
  const metrics = [{ name: 'burn', prometheus: 'http://prometheus.example', query: 'up', above: 1 }];
  const waves = [{ clusters: 'others', approval: true, soak: '1h' }];
  const train = createTrain({ waves, halt: { metrics }, deadline: '2027-01-11' }, ['a', 'b']);
  const steps = [
    () => (train.metrics = { burn: { verdict: 'unknown', observed: 'no data' } }),
    () => (train.metrics = { burn: { verdict: 'fine', observed: '0' } }),
    () => train.approve(),
    () => train.waits('a', 'blocked'),
    () => train.ask('resume'),
    () => train.end('a'),
    () => train.waits('b', 'paused'),
    () => train.end('b'),
  ];
  const actions = steps.map((step) => {
    step();
    return [0, hour, day].map((ms) => {
      beforeDecision(train);
      return train.settle(ms);
    });
  });
  return {
    actions,
    notifications: train.told.map((message) => message.id.split('/').slice(1)),
    eventTimes: train.state.progress.events.map((event) => event.at),
  };
}

it('R-TRAIN-4: the wording in a stored state does not affect actions, notifications or events', () => {
  const expected = simulate(() => undefined);
  expect(new Set(expected.notifications.map(([kind]) => kind))).toEqual(
    new Set(['late', 'needs-person', 'approval-wanted', 'halted', 'wave-done', 'ended']),
  );
  expect(simulate(rewordState)).toEqual(expected);
});
