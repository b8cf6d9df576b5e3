import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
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
  it('is upgraded without losing writes once the risk is acknowledged, and the report names the risk', async () => {
    const state = await bench.run({ accept: [risk] });

    expect(outcomeOf(state)).toBe('completed');
    expect(currentFailure(state)).toBeUndefined();
    expect(state.plan?.windows.map((w) => w.name)).toEqual([risk]);
    expect(state.writes?.acknowledged).toBeGreaterThan(0);
    expect(state.writes).toMatchObject({ lost: 0, lostKeys: [] });
    expect(state).toMatchObject({
      borrowed: [],
      leftUndone: [],
      switchovers: [{ from: 'pg-1', result: 'done' }],
    });
    const facts = await inspectNodes(bench.sample);
    expect(facts.map((n) => n.version)).toEqual(['17.10', '17.10', '17.10']);
    expect(facts.filter((n) => n.primary)).toHaveLength(1);
    expect(facts.flatMap((n) => [...n.ours, ...n.idleSlots])).toEqual([]);
    // Replication is asynchronous again after the run.
    expect(facts.map((n) => n.synchronousStandbyNames)).toEqual(['', '', '']);
    for (const report of ['summary.json', 'summary.txt', 'report.html']) {
      expect(await readFile(join(bench.artifacts, state.run.id, report), 'utf8')).toContain(risk);
    }
  });
});
