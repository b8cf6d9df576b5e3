import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { inspectNodes } from '../../../lab/scenario/leftovers.js';
import { createBench, type Bench } from '../../support/postgres/bench.js';
import { outcomeOf, currentFailure } from '../../../core/index.js';

const risk = 'asynchronous-replication';

let bench: Bench;
beforeAll(async () => {
  bench = await createBench({ synchronous: null });
});
afterAll(() => bench.close());

describe('R-PLAN-2: a cluster with asynchronous replication', () => {
  it('is rejected with the name of the risk, and is left unchanged', async () => {
    const before = await inspectNodes(bench.sample);
    expect(before.map((n) => n.synchronousStandbyNames)).toEqual(['', '', '']);

    const state = await bench.run({});

    expect(outcomeOf(state)).toBe('failed');
    expect(state.plan?.kind).toBe('refused');
    expect(state.plan?.refusals).toMatchObject([
      {
        code: 'PG_ASYNCHRONOUS',
        node: 'pg-1',
        acceptAs: risk,
        remedy: expect.stringContaining(risk) as string,
      },
    ]);
    expect(currentFailure(state)?.code).toBe('PLAN_REFUSED');
    expect(currentFailure(state)?.message).toContain('PG_ASYNCHRONOUS');
    expect(state).toMatchObject({ steps: [], switchovers: [], borrowed: [], leftUndone: [] });
    expect(await bench.changes(state.run.id)).toEqual({ 'pg-1': [], 'pg-2': [], 'pg-3': [] });
    expect(await inspectNodes(bench.sample)).toEqual(before);
  });
});
