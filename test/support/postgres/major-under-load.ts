import { expect } from 'vitest';
import { currentFailure, outcomeOf, type RunState, awaitedApproval } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { startShoppers, type Shoppers } from '../../../lab/postgres/shoppers.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';
import type { SamplePairOptions } from '../../../lab/postgres/sample-pair.js';

/** Runs a blue/green upgrade with a cutover, a failback and a second cutover, and verifies every client's writes. */
export async function expectUpgradeUnderLoad({
  version,
  to,
  from,
}: Required<Pick<SamplePairOptions, 'version' | 'to' | 'from'>>): Promise<void> {
  let shoppers: Shoppers | undefined;
  let lost: readonly string[] | undefined;
  const { state } = await runMigrationScenario({
    sample: { version, to, from, nodes: 2, destinationNodes: 2 },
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
  console.log(JSON.stringify({ version, to, from, confirmed: shoppers?.confirmed(), gapsMs }));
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
}
