import { expect, it } from 'vitest';
import { generate } from '../../random/generate.js';
import { type Evidence, checkRunInvariants } from '../../random/judge.js';
import { ended } from '../../support/client/run-states.js';

const [earlier, at, later] = ['2026-01-01T00:00:01Z', '2026-01-01T00:00:02Z', '2026-01-01T00:00:03Z'];
const cause = { code: 'GATE_HELD', message: 'a gate held', remedy: '', at };
const states = {
  completed: ended('completed', { borrowed: [] }),
  'rolled-back': ended('rolled-back', { borrowed: [], cause }),
};
const clean: Evidence = { injected: [], retries: 0, acknowledged: 500, lost: 0, fences: 1, plannedFences: 1 };
const crash = { kind: 'killed-node', node: 0, ms: 10 } as const;

it.each<[keyof typeof states, Partial<Evidence>, number]>([
  ['completed', {}, 0],
  ['completed', { acknowledged: 0 }, 1],
  ['completed', { lost: 1 }, 1],
  ['completed', { fences: 2 }, 1],
  ['completed', { fences: 2, retries: 1 }, 0],
  ['rolled-back', {}, 1],
  ['rolled-back', { injected: [{ ...crash, at: earlier }] }, 0],
  ['rolled-back', { injected: [{ ...crash, at: later }] }, 1],
  ['rolled-back', { injected: [{ kind: 'killed-worker', at: earlier }] }, 1],
  ['rolled-back', { injected: [{ kind: 'operator', asks: 'pause', at: earlier }] }, 1],
])('the judge of random runs: %s with %j has %i violations', (outcome, evidence, count) => {
  expect(checkRunInvariants(generate(1), states[outcome], { ...clean, ...evidence }).violations).toHaveLength(
    count,
  );
});
