import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Direction, opposite } from '../../../../../../core/index.js';
import { createAccept, readResidue } from '../../../../../../systems/postgres/migration/closing-down.js';
import { createInspect } from '../../../../../../systems/postgres/migration/inspect.js';
import { createObstacles } from '../../../../../../systems/postgres/migration/obstacles/again.js';
import { twoSides, type TwoSides, validated } from './two-sides.js';
import { drained } from './under-load.js';

// The tests share one pair of clusters and run in order.
describe.each(['13.23', '17.10'] as const)(
  'R-MIG-2: clients that the fence does not stop, from %s',
  (version) => {
    let two: TwoSides;
    beforeAll(async () => {
      two = await twoSides({ version });
      await two.exported();
      await two.stream.startStream(two.pair, 'forward', { synchronous: false }, two.ctx);
    });
    afterAll(() => two.destroy());

    async function move(direction: Direction): Promise<void> {
      const { pair, ctx, stream, change } = two;
      await stream.startStream(pair, opposite(direction), { synchronous: false }, ctx);
      const fence = await change.fence(pair, direction, { maxWritePauseMs: 15_000, timeoutMs: 60_000 }, ctx);
      await change.cutOver(pair, direction, fence, validated(direction), ctx);
      await stream.stopStream(pair, direction, ctx);
    }
    async function application(): Promise<Client> {
      const client = new Client({ ...two.sample.source.connection('pg-1'), application_name: 'shop' });
      await client.connect();
      onTestFinished(() => client.end());
      return client;
    }
    const codes = async (direction: Direction) =>
      (await createObstacles(two.sessions)(two.pair, direction, two.ctx)).map(({ code }) => code);
    const accept = (options = {}) => createAccept(two.sessions)(two.pair, options, two.ctx);
    /** Makes a repair on the source, then runs the statement from the remedy. */
    async function acknowledge(): Promise<void> {
      const [finding] = await createObstacles(two.sessions)(two.pair, 'back', two.ctx);
      await two.sql('source', "UPDATE notes SET text = 'repaired'");
      await two.sql('source', /UPDATE .*?;/.exec(finding?.remedy ?? '')?.[0] ?? '');
    }

    it('the plan and the check before the cutover reject a session of settings.user only', async () => {
      const otherSuperuser = await two.login('source', 'root');
      onTestFinished(() => otherSuperuser.end());
      expect(await codes('forward')).not.toContain('PG_UNFENCED_SESSIONS');
      await application();
      expect(await codes('forward')).toContain('PG_UNFENCED_SESSIONS');
      const { obstacles } = await createInspect(two.sessions)(two.pair, two.ctx);
      expect(obstacles.map(({ code }) => code)).toContain('PG_UNFENCED_SESSIONS');
    });

    it('earlier writes, reverse replication and VACUUM are not reported, and the slot advances', async () => {
      await two.sql('source', "INSERT INTO notes VALUES (1, 'before')");
      await move('forward');
      await two.sql('destination', "TRUNCATE events; INSERT INTO notes VALUES (2, 'after')");
      await drained(two, 'back');
      await two.sql('source', 'VACUUM ANALYZE');
      const [before] = await two.sql<{ lsn: string }>('source', 'SELECT pg_current_wal_lsn() AS lsn');
      expect(await codes('back')).not.toContain('FENCE_BYPASSED');
      const advanced = 'SELECT slot_name FROM pg_replication_slots WHERE confirmed_flush_lsn >= $1';
      expect(await two.sql('source', advanced, [before?.lsn])).toEqual([{ slot_name: 'rollgate_look' }]);
    });

    it.each([
      ["SET synchronous_commit = off; INSERT INTO notes VALUES (3, 'lost')", /: public.notes$/],
      ["BEGIN; SAVEPOINT s; UPDATE notes SET text = 'lost'; COMMIT", /: public.notes$/],
      ['DELETE FROM notes WHERE id = 3', /: public.notes$/],
      ['TRUNCATE events, orders', /: public.events\b.* public.orders$/],
    ])(
      '%s blocks finalization until it is acknowledged and the clusters are compared',
      async (statement, message) => {
        await (await application()).query(statement);
        await expect(accept()).rejects.toMatchObject({ code: 'FENCE_BYPASSED', message });
        await expect(accept({ compared: true })).rejects.toMatchObject({ code: 'FENCE_BYPASSED' });
        await acknowledge();
        await expect(accept()).rejects.toMatchObject({ code: 'FENCE_UNVERIFIED' });
      },
    );

    it('an uncommitted write blocks finalization', async () => {
      await (await application()).query("BEGIN; INSERT INTO events VALUES ('open')");
      await expect(accept()).rejects.toMatchObject({ code: 'FENCE_BYPASSED', message: /shop \(pid/ });
    });

    it('a failback drops the slot, and the next cutover starts without findings', async () => {
      await two.sql('source', "INSERT INTO events VALUES ('kept')");
      expect(await codes('back')).toContain('FENCE_BYPASSED');
      await move('back');
      expect(await readResidue(two.sessions, two.pair.source)).not.toContain('slot rollgate_look');
      await move('forward');
      expect(await codes('back')).not.toContain('FENCE_BYPASSED');
    });

    it('without the slot or the fence, finalization needs a comparison', async () => {
      await two.sql('source', "DELETE FROM rollgate_migration.fact WHERE name LIKE 'fenced-write%'");
      await two.sql('source', "SELECT pg_drop_replication_slot('rollgate_look')");
      await expect(accept()).rejects.toMatchObject({ code: 'FENCE_UNVERIFIED' });
      expect(await codes('back')).toContain('FENCE_UNVERIFIED');
      await two.sql('source', "DELETE FROM rollgate_migration.fact WHERE name = 'fence/source'");
      await expect(accept()).rejects.toMatchObject({ code: 'FENCE_UNVERIFIED' });
      await accept({ compared: true });
      await accept();
      expect(await readResidue(two.sessions, two.pair.source)).toEqual([]);
    });
  },
);
