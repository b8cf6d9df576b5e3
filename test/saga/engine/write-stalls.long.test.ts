import { expect, it, onTestFinished } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { createTemporalHarness } from '../workflows/harness.js';
import { failingOnce, simulateStalls } from '../workflows/simulated-stalls.js';

it(
  'R-SAGA-1: a run that stays blocked through 10,000 write stalls keeps a bounded history and state',
  { timeout: 40 * 60_000 },
  async () => {
    const harness = await createTemporalHarness();
    onTestFinished(() => harness.close());
    const model = failingOnce();
    const run = await harness.start(model);
    const { status, steps } = await run.until('blocked', (s) => s.status.kind === 'blocked');
    await simulateStalls(model, 10_000, 35 * 60_000);
    const state = await run.status();
    expect(state).toMatchObject({ status, steps });
    await run.update('retry');
    expect(outcomeOf(await run.result())).toBe('completed');

    const executions = [];
    for await (const execution of harness.client.workflow.list({
      query: `WorkflowId = '${run.handle.workflowId}'`,
    }))
      executions.push(execution);
    const figures = {
      executions: executions.length,
      events: Math.max(...executions.map((e) => e.historyLength)),
      historyBytes: Math.max(...executions.map((e) => e.historySize ?? 0)),
      stateBytes: JSON.stringify(state).length,
    };
    console.log(figures);
    expect(figures.executions).toBeGreaterThan(10);
    expect(figures.events).toBeLessThan(4500);
    expect(figures.historyBytes).toBeLessThan(5 * 2 ** 20);
    expect(figures.stateBytes).toBeLessThan(400 * 2 ** 10);
  },
);
