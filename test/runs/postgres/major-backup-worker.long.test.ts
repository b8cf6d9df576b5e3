import { expect, it } from 'vitest';
import { awaitedApproval, outcomeOf } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import type { PlannedFault } from '../../../lab/faults.js';
import { until as eventually } from '../../../lab/postgres/sample-cluster.js';
import { startShoppers } from '../../../lab/postgres/shoppers.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';

/** Each list names the last step before the fault in the cutover, the failback and the second cutover. */
it.each<[PlannedFault['at'], string[]]>([
  ['during', ['logins-disabled', 'muted', 'opened']],
  ['frozen', ['verified', 'caught-up', 'opened']],
])('R-SAGA-1, R-MIG-2: two workers lose no write after faults of the kind "%s" at %j', async (at, steps) => {
  const faults = steps.map((step, index) => ({ activity: 'fenceSide', nth: index + 1, at, step }));
  const { state, fired } = await runMigrationScenario({
    workers: 2,
    faults,
    migration: {
      cutover: { approval: true, maxWritePause: '10s' },
      observe: { for: '1s', acceptance: true },
    },
    during: async ({ until, handle, sample, client }) => {
      const awaitStep = (step: string) => until(`${step} waits`, (s) => awaitedApproval(s)?.step === step);
      const approve = async (step: string) =>
        handle.approve({ by: 'the test', step, planHash: (await awaitStep(step)).plan?.hash });
      const { source, destination } = sample.pair;
      const shoppers = startShoppers([source.connection('pg-1'), destination.connection('new-1')], {
        count: 4,
        pauseMs: 20,
      });
      try {
        await eventually('both workers poll', async () => (await client.workers()).length === 2);
        await approve('cutover');
        await awaitStep('accept');
        await handle.rollback({ by: 'the test' });
        await approve('cutover/2');
        await awaitStep('accept');
      } finally {
        await shoppers.leave();
      }
      expect([shoppers.confirmed() > 0, await shoppers.finish()]).toEqual([true, []]);
      await approve('accept');
    },
  });
  expect(fired).toMatchObject(faults);
  expect([outcomeOf(state), state.writes?.lost, state.leftUndone]).toEqual(['completed', 0, []]);
  expect(migrationIn(state)?.switches.map((s) => s.result)).toEqual(['done', 'done', 'done']);
  // Temporal's retry can precede a takeover, so only one of the three faults must lead to one.
  const takeovers = state.timeline.flatMap(
    ({ text }) => /^Backup worker (\S+) took over/.exec(text)?.[1] ?? [],
  );
  expect(takeovers).not.toEqual([]);
  expect(migrationIn(state)?.switches.flatMap((s) => s.takeover?.by ?? [])).toEqual(takeovers);
});
