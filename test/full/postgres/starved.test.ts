import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { outcomeOf } from '../../../core/index.js';
import { runScenario } from '../../../lab/scenario/run.js';

/** Lets the process run for only 50 ms of every second. */
async function starve(pid: number, forMs: number): Promise<void> {
  const end = performance.now() + forMs;
  while (performance.now() < end) {
    process.kill(pid, 'SIGSTOP');
    await sleep(950);
    process.kill(pid, 'SIGCONT');
    await sleep(50);
  }
}

it('R-SAGA-1: a worker resumes after a minute of CPU starvation during the switchover', async () => {
  const { state } = await runScenario({
    during: async ({ worker, until }) => {
      await until('the switchover begins', (s) => s.switchovers.length > 0);
      const [pid] = worker.pids;
      await starve(pid ?? 0, 60_000);
    },
    after: ({ worker }) => {
      expect(worker.pids).toHaveLength(1);
      return Promise.resolve();
    },
  });
  const timeline = state.timeline.map((e) => `${e.at} ${e.text}`).join('\n');
  expect(outcomeOf(state), timeline).toBe('completed');
  expect(state.writes?.lost).toBe(0);
});
