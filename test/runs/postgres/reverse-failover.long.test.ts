import { Client } from 'pg';
import { expect, it } from 'vitest';
import type { RunMessage } from '../../../core/hooks/run-message.js';
import { awaitedApproval, currentFailure, outcomeOf } from '../../../core/index.js';
import { loseNode, startAgain, until as eventually } from '../../../lab/postgres/sample-cluster.js';
import { runMigrationScenario } from '../../../lab/scenario/migration.js';
import { serveHttp } from '../../support/hooks/http-server.js';
import { sql } from '../../support/postgres/lag.js';
import { isReadyFor, reverseOf, withSlotSync } from '../../support/postgres/reverse-failover.js';

it('warns at observe.maxReverseLag, outlasts the loss of a replica, and leaves nothing after finalization', async () => {
  const { url, bodies } = await serveHttp<RunMessage>();
  const scenario = withSlotSync({ maxReverseLag: '1MiB' });
  const { state } = await runMigrationScenario({
    ...scenario,
    migration: { ...scenario.migration, notify: [{ webhook: url }] },
    sample: { destinationNodes: 3, version: '13.23' },
    during: async ({ until, handle, sample: { pair } }) => {
      const { source, destination } = pair;
      await until('the finalization waits', (s) => awaitedApproval(s)?.step === 'accept');
      await until('both replicas have the slot', isReadyFor('new-2 or new-3'));
      const locker = new Client(source.connection('pg-1'));
      await locker.connect();
      await locker.query('BEGIN; LOCK TABLE rollgate.ledger IN SHARE MODE');
      const grow = "SELECT pg_logical_emit_message(true, 'test', repeat('x', 200000))";
      await eventually('the run warns', async () => {
        await sql(destination, 'new-1', grow);
        return bodies().some(({ kind }) => kind === 'warning');
      });
      expect(bodies().at(-1)?.text).toMatch(
        /Reverse replication fell .* behind, and observe.maxReverseLag is 1/,
      );
      await locker.end();

      await sql(destination, 'new-3', 'ALTER SYSTEM SET sync_replication_slots = off');
      await sql(destination, 'new-3', 'SELECT pg_reload_conf()');
      await until(
        'the status names the cause',
        isReadyFor('new-2 (new-3 needs sync_replication_slots = on)'),
      );
      await sql(destination, 'new-3', 'ALTER SYSTEM SET sync_replication_slots = on');
      await loseNode(destination, 'new-3');
      await until('the source has caught up without new-3', isReadyFor('new-2'));
      await startAgain(destination, 'new-3');
      const { plan } = await until('new-3 is back', isReadyFor('new-2 or new-3'));
      await handle.approve({ by: 'the test', planHash: plan?.hash });
    },
    after: async ({ sample: { pair } }) => {
      const leftovers = `SELECT slot_name FROM pg_replication_slots WHERE slot_type = 'logical'
        UNION ALL SELECT name FROM pg_file_settings WHERE name = 'synchronized_standby_slots'`;
      for (const { id } of pair.destination.cluster.nodes)
        await expect.poll(() => sql(pair.destination, id, leftovers), { timeout: 60_000 }).toEqual([]);
    },
  });
  expect(outcomeOf(state)).toBe('completed');
});

it('rejects a failback if the promoted replica lacks transactions that the source has', async () => {
  const scenario = withSlotSync();
  await runMigrationScenario({
    ...scenario,
    migration: { ...scenario.migration, probe: { enabled: false } },
    sample: { destinationNodes: 2, destinationSynchronous: null },
    during: async ({ until, handle, sample: { pair } }) => {
      const { source, destination } = pair;
      await until('the finalization waits', (s) => awaitedApproval(s)?.step === 'accept');
      await until('the replica has the slot', isReadyFor('new-2'));
      await loseNode(destination, 'new-2');
      await sql(destination, 'new-1', 'UPDATE shop.orders SET amount = 4711 WHERE id = 1');
      const changed = () => sql(source, 'pg-1', 'SELECT FROM shop.orders WHERE amount = 4711');
      await expect.poll(changed, { timeout: 60_000 }).toHaveLength(1);
      await loseNode(destination, 'new-1');
      await handle.rollback({ by: 'the test' });
      await until('the target has no primary', (s) => s.status.kind === 'blocked');
      await startAgain(destination, 'new-2');
      await eventually(
        'new-2 is promoted',
        async () => (await sql(destination, 'new-2', 'SELECT pg_promote()')).length > 0,
      );

      await handle.retry({ by: 'the test' });
      const blocked = await until(
        'the failback is held',
        (s) => s.status.kind === 'blocked' && s.status.failure.code === 'GATE_HELD',
      );
      expect(currentFailure(blocked)?.message).toMatch(/but the new primary new-2 has it only up to/);
      expect(await sql(source, 'pg-1', 'SELECT FROM pg_subscription WHERE subenabled')).toEqual([]);
      await handle.skip({ by: 'the test' });
      await until('the run warns', (s) => reverseOf(s)?.kind === 'broken');
      await expect(handle.rollback({ by: 'the test' })).rejects.toThrow('stay on the target and finalize');
      await loseNode(destination, 'new-2');
      await until('the target is down', (s) => reverseOf(s)?.kind === 'unavailable');
      await handle.rollback({ by: 'the test' });
      await until('the target is missed', (s) => currentFailure(s)?.code === 'SYSTEM_UNREACHABLE');
      await handle.skip({ by: 'the test' });
    },
  });
});

it("leaves a user's synchronized_standby_slots alone, and reports its effects", async () => {
  const scenario = withSlotSync();
  await runMigrationScenario({
    ...scenario,
    sample: { destinationNodes: 3 },
    async before(sample) {
      await sql(sample.pair.destination, 'new-1', "ALTER SYSTEM SET synchronized_standby_slots = 'new_2'");
      return (await scenario.before?.(sample)) ?? sample.cluster;
    },
    during: async ({ until, handle, sample: { pair } }) => {
      const isReady = isReadyFor('new-2 (synchronized_standby_slots on new-1 does not list new_3)');
      await until('the finalization waits', (s) => awaitedApproval(s)?.step === 'accept');
      await until('only new-2 is ready', isReady);
      await loseNode(pair.destination, 'new-2');
      const stall = 'replication waits for the inactive slot new_2';
      await until('the status names the stall', (s) => reverseOf(s)?.message.includes(stall) === true);
      await startAgain(pair.destination, 'new-2');
      const { plan } = await until('new-2 is back', isReady);
      await handle.approve({ by: 'the test', planHash: plan?.hash });
    },
    after: async ({ sample: { pair } }) => {
      const rows = await sql(pair.destination, 'new-1', 'SHOW synchronized_standby_slots');
      expect(rows).toEqual([{ synchronized_standby_slots: 'new_2' }]);
    },
  });
});
