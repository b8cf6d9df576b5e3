import { existsSync, readdirSync } from 'node:fs';
import { Client } from 'pg';
import { describe, expect, it } from 'vitest';
import { currentFailure, nodeSpec, outcomeOf, awaitedApproval } from '../../../core/index.js';
import { migrationIn } from '../../../core/kinds/major-upgrade/types.js';
import { upgradeWorkDir } from '../../../lab/postgres/empty-destination.js';
import { type SampleCluster, until } from '../../../lab/postgres/sample-cluster.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';
import { layoutOf } from '../../../adapters/hosts/local/layout.js';
import { resolveForeignWrites } from '../../support/postgres/foreign-writes.js';

async function query(sample: SampleCluster, node: string, statement: string): Promise<unknown[]> {
  const client = new Client(sample.connection(node));
  await client.connect();
  return (await client.query<object>(statement).finally(() => client.end())).rows;
}

const by = 'the test';
const sample = { version: '14.23', from: 'standby', destinationNodes: 2 } as const;

describe('R-MIG-8: a failed major upgrade attempt', () => {
  it('restarts from the untouched standby if pg_upgrade fails, and from new backups if the data differs', async () => {
    const { state } = await runMigrationScenario({
      sample,
      migration: { approvals: { before: ['bootstrap', 'validate/first'] } },
      during: async (context) => {
        const { handle } = context;
        const { source, destination } = context.sample.pair;
        const approve = async (step: string, before: () => Promise<unknown>): Promise<void> => {
          const { plan } = await context.until(`${step} waits`, (s) => awaitedApproval(s)?.step === step);
          await before();
          await handle.approve({ by, step, planHash: plan?.hash });
        };
        const blocked = async () =>
          currentFailure(await context.until('it is blocked', (s) => s.status.kind === 'blocked'));
        // The checks of pg_upgrade miss an unknown column option, but the new server rejects it.
        const option = (value: string) => () =>
          query(
            source,
            'pg-1',
            `UPDATE pg_attribute SET attoptions = ${value} WHERE attrelid = 'shop.log'::regclass AND attnum = 1`,
          );
        await approve('bootstrap', option("'{unheard_of=1}'"));
        expect(await blocked()).toMatchObject({
          message: expect.stringContaining('unrecognized parameter "unheard_of"') as string,
          remedy: expect.stringContaining('standby on new-2') as string,
        });
        await option('NULL')();
        await handle.retry({ by });

        await approve('validate/first', () =>
          query(destination, 'new-2', "UPDATE shop.customer SET name = 'another' WHERE id = 1"),
        );
        expect(await blocked()).toMatchObject({ code: 'FENCE_BYPASSED' });
        await query(destination, 'new-2', resolveForeignWrites);
        await handle.retry({ by });
        await context.until('it compares again', (s) => currentFailure(s)?.code === 'COPIES_DIFFER');
        expect(await blocked()).toMatchObject({
          remedy: expect.stringContaining('new base backup') as string,
        });
        await handle.retry({ by });
      },
    });
    expect([outcomeOf(state), state.writes?.lost]).toEqual(['completed', 0]);
    expect(migrationIn(state)?.standby).toMatchObject({ node: 'new-1', untouched: 'new-2' });
    expect(migrationIn(state)?.validations.map((v) => v.mismatches)).toEqual([1, 1, 0, 0]);
  });

  it('reports the progress of a slow base backup and can be rolled back during it', async () => {
    const { state } = await runMigrationScenario({
      sample,
      migration: { copy: { from: 'standby', maxRate: '256KiB' } },
      during: async (context) => {
        await context.until(
          'it tells how far the copies are',
          (s) => (s.dataProgress?.[0]?.remainingMs ?? 0) > 0,
        );
        await context.handle.rollback({ by });
      },
      after: async ({ sample: { pair, destination } }) => {
        for (const node of destination.nodes) {
          const { dataDir } = layoutOf(nodeSpec(destination, node.id));
          expect([existsSync(upgradeWorkDir(node)), existsSync(dataDir) ? readdirSync(dataDir) : []]).toEqual(
            [false, []],
          );
        }
        const left = 'SELECT FROM pg_replication_slots UNION ALL SELECT FROM pg_stat_replication';
        await until(
          'the source keeps and sends nothing',
          async () => (await query(pair.source, 'pg-1', left)).length === 0,
        );
      },
    });
    expect([outcomeOf(state), state.leftUndone]).toEqual(['rolled-back', []]);
  });
});
