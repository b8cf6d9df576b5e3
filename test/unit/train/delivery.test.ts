import { expect, it } from 'vitest';
import { createTrain } from './simulator.js';

function finishWith(advice: object) {
  const train = createTrain({}, ['a']);
  train.answer = ({ kind }) =>
    kind === 'notify' ? { kind: 'unknown', why: 'no_service', ...advice } : undefined;
  train.settle();
  train.finish('a');
  return { now: train.now, ...train.state.progress };
}

it('a train drops a permanently rejected notification and records the reason before its closing event', () => {
  const { outbox, events, isOver } = finishWith({ isPermanent: true });
  expect([outbox, isOver]).toEqual([[], true]);
  expect(events.slice(-2).map((e) => e.text.includes('no_service'))).toEqual([true, false]);
});

it('a train postpones a notification until Retry-After expires', () => {
  const { outbox, now } = finishWith({ retryAfterMs: 120_000 });
  expect(outbox[0]?.nextAt).toBe(new Date(now + 120_000).toISOString());
});
