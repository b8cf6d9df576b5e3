import { describe, expect, it } from 'vitest';
import { runScenario } from '../../lab/scenario/run.js';
import { postponeRetry } from '../support/postpone-retry.js';

const kill = { activity: 'settlePrimary', at: 'during', step: 'promote', nth: 1, node: 'pg-1' } as const;

describe('R-SAGA-1: the worker is killed between fence and promotion', () => {
  it('a backup worker promotes the candidate, and the run records the evidence', async () => {
    const { state, fired } = await runScenario({
      faults: [kill],
      workers: 2,
      inventory: true,
      upgrade: { soak: '0ms' },
      async during(context) {
        await postponeRetry(context);
      },
    });
    expect(fired).toHaveLength(1);
    const events = state.timeline.map((e) => e.text);
    expect(events.filter((text) => /backup worker/i.test(text)).join(' ')).toMatch(
      /^Backup worker \d+@\S+ took over the switchover from unresponsive worker \d+@\S+$/,
    );
    expect(events.find((text) => text.startsWith('Promoted'))).toMatch(/^Promoted pg-2 .*epoch 2/);
    const [switchover] = state.switchovers;
    expect(switchover).toMatchObject({ result: 'done', to: 'pg-2', epochAfter: 2 });
    expect(switchover?.takeover?.by).toMatch(/^\d+@/);
    expect(switchover?.candidatePosition?.offset).toBeGreaterThan(0);
    expect(state.writes?.lost).toBe(0);
  });
});
