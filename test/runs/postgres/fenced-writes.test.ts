import { Client } from 'pg';
import { expect, it } from 'vitest';
import { currentFailure, migrationIn, outcomeOf, type Side, awaitedApproval } from '../../../core/index.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';
import { dropSlotWhenIdle } from '../../support/postgres/slots.js';

it('R-MIG-2: a write on the fenced source blocks finalization, with or without its WAL, until the destination has it', async () => {
  const { state } = await runMigrationScenario({
    rows: 200,
    sample: { nodes: 1, destinationNodes: 1 },
    migration: {
      onFailure: 'rollback',
      cutover: { approval: false, maxWritePause: '10s' },
      observe: { for: '0ms', acceptance: true },
    },
    during: async ({ until, handle, sample: { pair } }) => {
      const sql = async (side: Side, statement: string): Promise<void> => {
        const client = new Client(pair[side].connection(pair[side].cluster.nodes[0]?.id ?? ''));
        await client.connect();
        await client.query(statement).finally(() => client.end());
      };
      const blocked = (code: string) =>
        until(code, (s) => s.status.kind === 'blocked' && currentFailure(s)?.code === code);
      const write = 'UPDATE shop.orders SET amount = 4711 WHERE id = 1';

      const { plan } = await until('accept waits', (s) => awaitedApproval(s)?.step === 'accept');
      await sql('source', write);
      const failure = currentFailure(await blocked('FENCE_BYPASSED'));
      expect(failure?.message).toContain('shop.orders');

      // A release before 0.2.0 dropped this slot after the cutover.
      await dropSlotWhenIdle(pair.source, 'pg-1', 'rollgate_look');
      await sql('source', /UPDATE .*?;/.exec(failure?.remedy ?? '')?.[0] ?? '');
      await handle.retry();
      await until('accept waits again', (s) => awaitedApproval(s)?.step === 'accept');
      await handle.approve({ step: 'accept', planHash: plan?.hash });
      await blocked('FENCE_UNVERIFIED');

      await sql('destination', write);
      await handle.retry();
    },
  });
  expect([outcomeOf(state), state.writes?.lost, state.leftUndone]).toEqual(['completed', 0, []]);
  expect(migrationIn(state)?.validations.at(-1)).toMatchObject({ cut: 'before-accept', mismatches: 0 });
  expect(migrationIn(state)).toMatchObject({
    sourceVerifiedBy: 'comparison',
    foreignWrites: { source: ['shop.orders'] },
  });
});
