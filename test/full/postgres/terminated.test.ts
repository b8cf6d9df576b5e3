import { expect, it } from 'vitest';
import { currentFailure, outcomeOf } from '../../../core/run/status.js';
import { RollingUpgradeSpec } from '../../../core/spec.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { runScenario } from '../../../lab/scenario/run.js';
import { mortalTemporal } from '../../support/mortal-temporal.js';

it('R-SAGA-1: a run is terminated when nobody takes writes, and the next one goes on', async () => {
  const temporal = await mortalTemporal();
  try {
    const { state } = await runScenario({
      // Its worker dies when the old primary is fenced; Temporal gives the effect to another one 1.5 s later.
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
