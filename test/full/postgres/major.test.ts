import { describe, expect, it } from 'vitest';
import {
  currentFailure,
  migrationIn,
  outcomeOf,
  type RunState,
  awaitedApproval,
} from '../../../core/index.js';
import { startShoppers, type Shoppers } from '../../../lab/postgres/shoppers.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';

const versions = ['13.23', '14.23', '15.18', '16.14', '17.10'] as const;

describe.each(['rows', 'standby'] as const)('R-MIG-1, R-PROOF-1: upgrade to 18, copying from %s', (from) => {
  it.each(versions)(
    'from %s: keeps both clusters equal through cutover, failback and a second cutover under load',
    async (version) => {
      let shoppers: Shoppers | undefined;
      let lost: readonly string[] | undefined;
      const { state } = await runMigrationScenario({
        sample: { version, from, nodes: 2, destinationNodes: 2 },
        migration: {
          cutover: { approval: true, maxWritePause: '10s' },
          observe: { for: '1s', acceptance: true },
        },
        before: ({ cluster, pair: { source, destination } }) => {
          const nodes = [source, destination].flatMap((side) =>
            side.cluster.nodes.map((node) => side.connection(node.id)),
          );
          shoppers = startShoppers(nodes, { count: 4, pauseMs: 20 });
          return cluster;
        },
        during: async ({ until, handle }) => {
          const waits = async (step: string): Promise<RunState> => {
            const now = await until(
              `${step} waits`,
              (s) => awaitedApproval(s)?.step === step || !!currentFailure(s),
            );
            expect(currentFailure(now)).toBeUndefined();
            return now;
          };
          const approve = async (step: string): Promise<void> => {
            await handle.approve({ by: 'the test', planHash: (await waits(step)).plan?.hash, step });
          };
          await approve('cutover');
          await waits('accept');
          await handle.rollback({ by: 'the test' });
          await approve('cutover/2');
          await approve('accept');
          await until('it has ended', (s) => s.status.kind === 'ended');
          lost = await shoppers?.finish();
        },
      }).finally(() => shoppers?.leave());
      const { switches = [], validations = [] } = migrationIn(state) ?? {};
      const gapsMs = switches.map((s) => s.writeGapMs);
      console.log(JSON.stringify({ version, from, confirmed: shoppers?.confirmed(), gapsMs }));
      expect([outcomeOf(state), lost, state.writes?.lost]).toEqual(['completed', [], 0]);
      expect(shoppers?.confirmed()).toBeGreaterThan(200);
      expect(switches.map((s) => s.result)).toEqual(['done', 'done', 'done']);
      // The comparison counts duplicates, so it would also detect a row that was replicated twice.
      expect(validations.map((v) => [v.cut, v.mismatches])).toEqual(
        [
          ...(from === 'rows' ? ['at-export'] : []),
          'before-cutover-1',
          'cutover-1',
          'cut-back-1',
          'cutover-2',
        ].map((cut) => [cut, 0]),
      );
    },
  );
});
