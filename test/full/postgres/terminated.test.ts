import { expect, it } from 'vitest';
import { currentFailure, outcomeOf } from '../../../core/run/status.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { runScenario } from '../../../lab/scenario/run.js';
import { startDedicatedTemporal } from '../../support/dedicated-temporal.js';

it('R-SAGA-1: a new run recovers from a run that was terminated between fence and promotion', async () => {
  const temporal = await startDedicatedTemporal();
  try {
    const { state } = await runScenario({
      // The worker dies after the fence. Temporal would retry the activity on another worker 1.5 s later.
      faults: [{ activity: 'settlePrimary', at: 'during', step: 'promote', nth: 1, node: 'pg-1' }],
      during: async ({ cluster, worker, client, startAgain }) => {
        await until('the worker has died', () => Promise.resolve(worker.pids.length > 1));
        await temporal.terminate(cluster.name);
        await until('the next worker polls', async () =>
          (await client.workers()).some(({ identity }) => identity.startsWith(`${worker.pids.at(-1)}@`)),
        );
        const upgrade = RollingUpgradeSpec.parse({ name: 'u', cluster: cluster.name, to: '17.10' });
        const plan = await client.plan(cluster, upgrade);
        expect(plan.refusals.map((r) => r.code)).toEqual(['CUT_OFF']);
        await startAgain();
      },
    });
    expect(currentFailure(state)).toBeUndefined();
    expect(outcomeOf(state)).toBe('completed');
    expect(state.writes).toMatchObject({ lost: 0 });
    expect(state.borrowed).toEqual([]);
  } finally {
    await temporal.stop();
  }
});
