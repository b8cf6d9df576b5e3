import { describe, expect, test } from 'vitest';
import { createSessionClock, buildProbeHistory, type Operation } from '../../../activities/probe/history.js';
import type { Step } from '../../../activities/probe/journal.js';
import { batchesOf } from '../../support/probe/simulated-probe.js';

const step = (kind: Step['kind'], seq: number, at: number, rest: Partial<Step> = {}): Step => ({
  kind,
  session: 1,
  seq,
  at,
  ...rest,
});

async function operations(writers: Step[][], reading: Step[] = [], registers = 3): Promise<Operation[]> {
  const journals = { writers: writers.map((w) => batchesOf(w, 2)), readers: [batchesOf(reading, 3)] };
  const history = buildProbeHistory(journals, registers, (s) => s.at);
  const found: Operation[] = [];
  for await (const operation of history.operations) found.push(operation);
  let again = 0;
  for await (const operation of history.operations) expect(operation).toEqual(found[again++]);
  expect(again).toBe(found.length);
  return found;
}

describe("R-PROOF-2: the probe's operation history", () => {
  test("records a write on its writer's register, from intent to acknowledgment, in µs", async () => {
    const write = [step('intent', 1, 10.125), step('acknowledged', 1, 12.5), step('end', 0, 13)];
    expect(await operations([[], [], [], [], write])).toEqual([
      { client: 4, register: 1, kind: 'write', value: '4:1', call: 10_125, return: 12_500 },
    ]);
  });

  test('leaves writes with unknown outcomes open-ended and omits refused writes', async () => {
    const writes = [
      step('intent', 1, 1),
      step('unknown', 1, 2),
      step('intent', 2, 3),
      step('refused', 2, 4),
      step('intent', 3, 5),
      step('intent', 4, 6, { session: 2 }),
      step('acknowledged', 4, 7, { session: 2 }),
      step('intent', 5, 8, { session: 2 }),
    ];
    const base = { client: 0, register: 0, kind: 'write' };
    expect(await operations([writes])).toEqual([
      { ...base, value: '0:1', call: 1000 },
      { ...base, value: '0:3', call: 5000 },
      { ...base, value: '0:4', call: 6000, return: 7000 },
      { ...base, value: '0:5', call: 8000 },
    ]);
  });

  test('rotates reads across registers and omits failed or unrecorded reads', async () => {
    const reading = [
      step('intent', 1, 1),
      step('acknowledged', 1, 2, { saw: '4:9' }),
      step('intent', 2, 3),
      step('unknown', 2, 4),
      step('intent', 3, 5),
      step('acknowledged', 3, 6, { saw: '-' }),
      step('intent', 4, 7),
      step('acknowledged', 4, 8),
      step('intent', 5, 9),
    ];
    const base = { client: 1, kind: 'read' };
    expect(await operations([[]], reading)).toEqual([
      { ...base, register: 1, value: '4:9', call: 1000, return: 2000 },
      { ...base, register: 0, value: '', call: 5000, return: 6000 },
    ]);
  });
});

describe('R-SAGA-1: a monotonic clock across probe sessions', () => {
  const times = (steps: Step[]): number[] => {
    const clock = createSessionClock();
    for (const s of steps) clock.addStep(s);
    return steps.map(clock.timeOf);
  };

  test('keeps timestamps if the wall clock only advanced', () => {
    const steps = [step('intent', 1, 10), step('intent', 2, 900, { session: 2 })];
    expect(times(steps)).toEqual([10, 900]);
  });

  test('preserves session order and duration if the wall clock moved backward', () => {
    const steps = [
      step('intent', 1, 5000),
      step('acknowledged', 1, 5010),
      step('intent', 2, 100, { session: 2 }),
      step('acknowledged', 2, 130, { session: 2 }),
      step('intent', 3, 120, { session: 3 }),
    ];
    expect(times(steps)).toEqual([5000, 5010, 5011, 5041, 5042]);
  });
});
