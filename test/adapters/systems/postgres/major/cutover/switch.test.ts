import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { until } from '../../../../../../lab/postgres/sample-cluster.js';
import { withReverseStandby } from '../../../../../../adapters/systems/postgres/major/cutover/synchronous-reverse.js';
import { readLogins, createCutoverPair, type CutoverPair, validated } from './cutover-pair.js';
import { switchUnderLoad } from './under-load.js';

let two: CutoverPair;
beforeAll(async () => {
  two = await createCutoverPair();
});
afterAll(() => two.destroy());

const limits = { maxWritePauseMs: 15_000, timeoutMs: 60_000 };

describe('R-MIG-2: cutover and failback under load', () => {
  it('six switches lose no rows, repeat no rows or sequence values, and preserve logins', async () => {
    await two.exported();
    const before = await readLogins(two, 'source');
    await two.stream.startStream(two.pair, 'forward', { synchronous: false }, two.ctx);
    await switchUnderLoad(two, ['forward', 'back', 'forward', 'back', 'forward', 'back']);
    expect(await readLogins(two, 'source')).toEqual(before);
  });

  it('copies a large object that is created just before the fence, and rejects one behind it', async () => {
    const { stream, change, pair, ctx } = two;
    const hold = async (): Promise<void> => {
      await two.sql('source', 'SELECT lo_create(4710)');
    };
    await stream.startStream(pair, 'back', { synchronous: false }, ctx);
    const fence = await change.fence(pair, 'forward', { ...limits, hold }, ctx);
    expect(await two.sql('destination', 'SELECT oid FROM pg_largeobject_metadata')).toEqual([{ oid: 4710 }]);
    await two.sql('source', 'SELECT lo_create(4711)');
    await expect(change.cutOver(pair, 'forward', fence, validated('forward'), ctx)).rejects.toMatchObject({
      code: 'FENCE_VOID',
      message: expect.stringContaining('1 new large object') as string,
    });
    expect(await change.open(pair, ctx)).toMatchObject({ destination: { kind: 'known', value: false } });
    await two.sql('source', 'SELECT lo_unlink(4710), lo_unlink(4711)');
    await change.unfence(pair, 'forward', ctx);
    await stream.stopStream(pair, 'back', ctx);
  });

  it('copies the last changes to sequences that are divided among sessions', async () => {
    const { change, pair, ctx } = two;
    const onBoth = (sql: string) =>
      Promise.all(
        (['source', 'destination'] as const).map((side) =>
          two.sql(side, `SET rollgate.migration = on; ${sql}`),
        ),
      );
    await onBoth(
      `CREATE SCHEMA many; ${Array.from({ length: 2050 }, (_, i) => `CREATE SEQUENCE many.s${i}`).join('; ')}`,
    );
    const hold = async (): Promise<void> => {
      await two.sql(
        'source',
        "SELECT nextval('many.s0'), nextval('many.s2048'), setval('many.s2049', 70, false)",
      );
    };
    await change.fence(pair, 'forward', { ...limits, hold }, ctx);
    expect(
      await two.sql(
        'destination',
        "SELECT nextval('many.s' || i)::int AS n FROM unnest('{0,2047,2048,2049}'::int[]) i",
      ),
    ).toEqual([34, 1, 34, 70].map((n) => ({ n })));
    await change.unfence(pair, 'forward', ctx);
    await onBoth('DROP SCHEMA many CASCADE');
  });

  it('synchronous reverse replication delivers each commit before it is acknowledged', async () => {
    const { stream, change, pair, ctx } = two;
    await stream.startStream(pair, 'back', { synchronous: true }, ctx);
    const there = await change.fence(pair, 'forward', limits, ctx);
    await change.cutOver(pair, 'forward', there, validated('forward'), ctx);
    await stream.stopStream(pair, 'forward', ctx);
    const rule = withReverseStandby('');
    if (rule.kind === 'refused') throw new Error(rule.reason);
    await two.sql('destination', `ALTER SYSTEM SET synchronous_standby_names = '${rule.value}'`);
    await two.sql('destination', 'SELECT pg_reload_conf()');
    await until('A is a synchronous standby of B', async () => {
      const rows = await two.sql<{ state: string }>(
        'destination',
        "SELECT sync_state AS state FROM pg_stat_replication WHERE application_name = 'rollgate_back'",
      );
      return rows[0]?.state === 'sync';
    });
    const app = await two.login('destination', 'app');
    for (let id = 1; id <= 20; id++) {
      await app.query('INSERT INTO notes VALUES ($1)', [id]);
      expect(await two.sql('source', 'SELECT id FROM notes WHERE id = $1', [id])).toEqual([{ id }]);
    }
    await app.end();
    await expect(stream.stopStream(pair, 'back', ctx)).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });

    await stream.startStream(pair, 'forward', { synchronous: false }, ctx);
    const back = await change.fence(pair, 'back', limits, ctx);
    await change.cutOver(pair, 'back', back, validated('back'), ctx);
    await two.sql('destination', 'ALTER SYSTEM RESET synchronous_standby_names');
    await two.sql('destination', 'SELECT pg_reload_conf()');
    await stream.stopStream(pair, 'back', ctx);
    expect(await change.open(pair, ctx)).toEqual({
      source: { kind: 'known', value: true },
      destination: { kind: 'known', value: false },
    });
  });

  it('fails promptly if the fenced cluster has failed over and had a write transaction', async () => {
    const { stream, change, pair, ctx } = two;
    await stream.startStream(pair, 'back', { synchronous: false }, ctx);
    const fence = await change.fence(pair, 'forward', limits, ctx);
    // Drop the slots, which a newly promoted primary would not have.
    await two.sql('destination', 'ALTER SUBSCRIPTION rollgate_forward DISABLE');
    await until('its slot is gone', async () => {
      await two.sql(
        'source',
        'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active',
      );
      return (await two.sql('source', 'SELECT FROM pg_replication_slots')).length === 0;
    });
    await two.sql('source', 'SELECT pg_current_xact_id()');
    await expect(change.cutOver(pair, 'forward', fence, validated('forward'), ctx)).rejects.toMatchObject({
      code: 'FENCE_VOID',
    });
    await change.unfence(pair, 'forward', ctx);
    expect(await change.open(pair, ctx)).toMatchObject({
      source: { value: true },
      destination: { value: false },
    });
  });
});
