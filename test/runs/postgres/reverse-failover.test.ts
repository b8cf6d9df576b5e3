import { expect, it, onTestFinished } from 'vitest';
import { awaitedApproval, outcomeOf } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { loseNode } from '../../../lab/postgres/sample-cluster.js';
import { startShoppers } from '../../../lab/postgres/shoppers.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';
import { sql } from '../../support/postgres/lag.js';
import { isReadyFor, promoteLatest, withSlotSync } from '../../support/postgres/reverse-failover.js';

it("R-MIG-2: a failback loses no transaction after the target's primary was killed under load", async () => {
  const { state } = await runMigrationScenario({
    ...withSlotSync(),
    sample: { destinationNodes: 3 },
    during: async ({ until, handle, sample: { pair } }) => {
      const { source, destination } = pair;
      const nodes = [source, destination].flatMap((side) =>
        side.cluster.nodes.map(({ id }) => side.connection(id)),
      );
      const shoppers = startShoppers(nodes, { count: 8, pauseMs: 10 });
      onTestFinished(() => shoppers.leave());
      const awaitWrites = async () => {
        const wanted = shoppers.confirmed() + 200;
        await expect.poll(() => shoppers.confirmed(), { timeout: 60_000 }).toBeGreaterThan(wanted);
      };
      await until('the finalization waits', (s) => awaitedApproval(s)?.step === 'accept');
      await until('both replicas have the slot', isReadyFor('new-2 or new-3'));
      await loseNode(destination, 'new-1');
      const replicas = await promoteLatest(destination, ['new-2', 'new-3']);
      await awaitWrites();

      await handle.rollback({ by: 'the test' });
      const next = await until(
        'the failback is validated',
        (s) => awaitedApproval(s)?.step === 'cutover/2' || s.status.kind === 'blocked',
      );
      expect(next.status.failure).toBeUndefined();
      await awaitWrites();
      expect(await shoppers.finish()).toEqual([]);
      for (const node of replicas)
        expect(await sql(destination, node, 'SHOW synchronized_standby_slots')).toEqual([
          { synchronized_standby_slots: '' },
        ]);
      await handle.rollback({ by: 'the test' });
    },
  });
  expect(outcomeOf(state)).toBe('rolled-back');
  expect(migrationIn(state)?.validations.at(-1)).toMatchObject({ mismatches: 0 });
  expect(state.writes).toMatchObject({ lost: 0 });
  expect(state.writes?.throughput?.before.writing).toBeGreaterThan(20);
  expect(state.plan?.clientImpact?.join(' ')).toContain('A rollback survives a failover of the target');
});
