import { readFile } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { Client } from 'pg';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { nodeSpec, type Side } from '../../../../../../core/index.js';
import { sampleLaunch, until } from '../../../../../../lab/postgres/sample-cluster.js';
import { createLocalHost } from '../../../../../../adapters/hosts/local/host.js';
import { layoutOf } from '../../../../../../adapters/hosts/local/layout.js';
import { readResidue } from '../../../../../../adapters/systems/postgres/major/finalize.js';
import { limitRetainedWal } from '../../../../../../adapters/systems/postgres/major/stream/wal-retention.js';
import { bypassDdlGuard } from '../../../../../../adapters/systems/postgres/server/objects.js';
import { locatePrimary } from '../../../../../../adapters/systems/postgres/server/primary.js';
import { createCutoverPair, type CutoverPair, unmuteManually } from '../cutover/cutover-pair.js';

let two: CutoverPair;
beforeAll(async () => {
  two = await createCutoverPair();
  await two.exported();
});
afterAll(() => two.destroy());

const words = async (side: Side, word: string): Promise<number> =>
  (await two.sql<{ n: number }>(side, 'SELECT count(*)::int AS n FROM events WHERE word = $1', [word]))[0]
    ?.n ?? -1;
const arrives = (side: Side, word: string): Promise<void> =>
  until(`${word} is on the ${side}`, async () => (await words(side, word)) > 0);
const add = (side: Side, word: string): Promise<unknown> =>
  two.sql(side, 'INSERT INTO events VALUES ($1)', [word]);
const subscriptions = (side: Side): Promise<{ name: string; level: string; pid: number | null }[]> =>
  two.sql(
    side,
    `SELECT s.subname AS name, s.subsynccommit AS level, w.pid
       FROM pg_subscription s LEFT JOIN pg_stat_subscription w ON w.subid = s.oid ORDER BY 1`,
  );
const walWriter = async (): Promise<string[]> =>
  (
    await two.sql<{ value: string }>(
      'source',
      "SELECT current_setting(n) AS value FROM unnest(ARRAY['wal_writer_delay', 'wal_writer_flush_after']) n",
    )
  ).map((row) => row.value);
const ofStreams = async (side: Side): Promise<string[]> =>
  (await readResidue(two.sessions, two.pair[side])).filter((name) => name.includes('rollgate_forward'));

describe('R-MIG-1: logical replication starts at the export', () => {
  it('delivers writes made since the export, and starts idempotently', async () => {
    await add('source', 'early');
    await two.stream.startStream(two.pair, 'forward', { synchronous: false }, two.ctx);
    await arrives('destination', 'early');
    const before = await subscriptions('destination');
    await two.stream.startStream(two.pair, 'forward', { synchronous: false }, two.ctx);
    expect(await subscriptions('destination')).toEqual(before);
    expect(before).toMatchObject([{ name: 'rollgate_forward', level: 'off' }]);
    await until('the stream is caught up', async () => {
      const view = await two.stream.stream(two.pair, 'forward', two.ctx);
      return view.lag.kind === 'known' && view.lag.value === 0;
    });
    expect(await two.stream.stream(two.pair, 'forward', two.ctx)).toEqual({
      flowing: { kind: 'known', value: true },
      lag: { kind: 'known', value: 0 },
      commitWaitMs: 0,
    });
  });

  it('reverse replication is synchronous on request, and changes do not loop back', async () => {
    const before = await walWriter();
    await two.stream.startStream(two.pair, 'back', { synchronous: true }, two.ctx);
    expect(await subscriptions('source')).toMatchObject([{ name: 'rollgate_back', level: 'off' }]);
    expect(await walWriter()).toEqual(['1ms', '0']);
    // Neither cluster is muted now. From PostgreSQL 16 on, origin filtering is a second safeguard.
    await unmuteManually(two, 'back');
    await add('source', 'there');
    await arrives('destination', 'there');
    // Once this row arrives, the source has applied everything that the target sent earlier.
    await add('destination', 'back');
    await arrives('source', 'back');
    await add('source', 'last');
    await arrives('destination', 'last');
    for (const side of ['source', 'destination'] as const) {
      for (const word of ['there', 'back', 'last'])
        expect([side, word, await words(side, word)]).toEqual([side, word, 1]);
    }
    await two.stream.startStream(two.pair, 'back', { synchronous: false }, two.ctx);
    expect(await subscriptions('source')).toMatchObject([{ name: 'rollgate_back', level: 'off' }]);
    expect(await walWriter()).toEqual(before);
  });

  it('flushEachCommit makes the apply worker flush and restores the WAL writer settings', async () => {
    const before = await walWriter();
    await two.stream.startStream(two.pair, 'back', { synchronous: true }, two.ctx);
    const source = { ...two.pair.source, settings: { ...two.pair.source.settings, flushEachCommit: true } };
    await two.stream.startStream({ ...two.pair, source }, 'back', { synchronous: true }, two.ctx);
    expect(await subscriptions('source')).toMatchObject([{ name: 'rollgate_back', level: 'on' }]);
    expect(await walWriter()).toEqual(before);
  });

  it('commits acknowledged by the target survive an immediate shutdown of the source', async () => {
    await two.stream.startStream(two.pair, 'back', { synchronous: true }, two.ctx);
    await two.sql('destination', "ALTER SYSTEM SET synchronous_standby_names = 'FIRST 1 (rollgate_back)'");
    await two.sql('destination', 'SELECT pg_reload_conf()');
    const node = nodeSpec(two.pair.source, 'pg-1');
    const host = createLocalHost();
    const confirmed: number[] = [];
    let over = false;
    const isRunning = (): boolean => !over;
    const writing = Array.from({ length: 8 }, async (_, writer) => {
      const client = new Client(two.sample.destination.connection('new-1'));
      await client.connect();
      for (let id = 1000 + writer; isRunning(); id += 8) {
        await client.query("INSERT INTO notes VALUES ($1, 'confirmed')", [id]);
        if (isRunning()) confirmed.push(id);
      }
      await client.end();
    });
    await until('many are confirmed', () => Promise.resolve(confirmed.length > 500));
    const now = await host(node).lifecycle.status(sampleLaunch(node), two.ctx);
    if (now.kind !== 'running') throw new Error('it does not run');
    process.kill(now.pid, 'SIGQUIT');
    await until(
      'A is gone',
      async () => (await host(node).lifecycle.status(sampleLaunch(node), two.ctx)).kind === 'stopped',
    );
    over = true;
    await two.sql('destination', 'ALTER SYSTEM RESET synchronous_standby_names');
    await two.sql('destination', 'SELECT pg_reload_conf()');
    await Promise.all(writing);
    // Drop the slot so that the target cannot resend changes that the source failed to flush.
    await until('nobody reads the slot', async () => {
      const slot = "SELECT FROM pg_replication_slots WHERE slot_name = 'rollgate_back' AND NOT active";
      return (await two.sql('destination', slot)).length === 1;
    });
    await two.sql('destination', "SELECT pg_drop_replication_slot('rollgate_back')");
    await host(node).lifecycle.start(sampleLaunch(node), two.ctx);
    await until('A answers', () =>
      two.sql('source', 'SELECT 1').then(
        () => true,
        () => false,
      ),
    );
    const there = await two.sql<{ id: number }>('source', 'SELECT id FROM notes WHERE id >= 1000');
    const ids = new Set(there.map((row) => row.id));
    expect(confirmed.filter((id) => !ids.has(id))).toEqual([]);
  });

  it("no password appears in the subscriber's server log", async () => {
    await two.sql('source', "ALTER SYSTEM SET log_statement = 'all'");
    await two.sql('source', 'SELECT pg_reload_conf()');
    await two.stream.stopStream(two.pair, 'back', two.ctx);
    await two.stream.startStream(two.pair, 'back', { synchronous: false }, two.ctx);
    await two.sql('source', "SELECT 'it is logged'");
    const log = await readFile(layoutOf(nodeSpec(two.pair.source, 'pg-1')).log, 'utf8');
    expect(log).toContain('it is logged');
    expect(log).toContain('SET LOCAL log_statement');
    expect(log).not.toContain(two.sample.destination.connection('new-1').password);
    await two.sql('source', 'ALTER SYSTEM RESET log_statement');
    await two.sql('source', 'SELECT pg_reload_conf()');
  });
});

describe('R-SAGA-1: a stream that fails or stops', () => {
  it('reports an apply conflict until it is resolved', async () => {
    await two.stream.stopStream(two.pair, 'back', two.ctx);
    await two.sql('destination', "INSERT INTO notes VALUES (1, 'in the way')");
    await two.sql('source', "INSERT INTO notes VALUES (1, 'right')");
    await until('the error is told', async () => {
      const { error } = await two.stream.stream(two.pair, 'forward', two.ctx);
      return (
        error !== undefined && /rollgate_forward on new-1 had \d+ apply error.*insert_exists/.test(error)
      );
    });
    await two.sql('destination', 'DELETE FROM notes WHERE id = 1');
    await until('it has been overcome', async () => {
      const { error, flowing } = await two.stream.stream(two.pair, 'forward', two.ctx);
      return error === undefined && flowing.kind === 'known' && flowing.value;
    });
    expect(await two.sql('destination', 'SELECT text FROM notes WHERE id = 1')).toEqual([{ text: 'right' }]);
  });

  it('cleans up the subscriber while the publisher is down, and the publisher when it returns', async () => {
    const host = createLocalHost();
    const node = nodeSpec(two.pair.source, 'pg-1');
    const now = await host(node).lifecycle.status(sampleLaunch(node), two.ctx);
    if (now.kind !== 'running') throw new Error('it does not run');
    process.kill(now.pid, 'SIGKILL');
    await until(
      'it is gone',
      async () => (await host(node).lifecycle.status(sampleLaunch(node), two.ctx)).kind === 'stopped',
    );

    const view = await two.stream.stream(two.pair, 'forward', two.ctx);
    expect(view.lag).toMatchObject({ kind: 'unknown' });
    await two.stream.stopStream(two.pair, 'forward', two.ctx);
    expect(await ofStreams('destination')).toEqual([]);
    await two.stream.stopStream(two.pair, 'forward', two.ctx);

    await host(node).lifecycle.start(sampleLaunch(node), two.ctx);
    await until('it answers', async () => (await two.sql('source', 'SELECT 1')).length === 1);
    expect(await ofStreams('source')).toEqual([
      'publication rollgate_forward',
      'publication rollgate_forward_look',
      'publication rollgate_forward_marker',
      'slot rollgate_forward',
    ]);
    // The slot has been consumed, and the subscriber's progress was dropped with the subscription.
    await expect(
      two.stream.startStream(two.pair, 'forward', { synchronous: false }, two.ctx),
    ).rejects.toMatchObject({ code: 'MIGRATION_RESTART' });
    await two.stream.stopStream(two.pair, 'forward', two.ctx);
    await two.stream.stopStream(two.pair, 'forward', two.ctx);
    expect(await ofStreams('source')).toEqual([]);
    await expect(
      two.stream.startStream(two.pair, 'forward', { synchronous: false }, two.ctx),
    ).rejects.toMatchObject({ code: 'MIGRATION_RESTART' });
  });

  it('removes an active stream from both clusters', async () => {
    await two.stream.startStream(two.pair, 'back', { synchronous: false }, two.ctx);
    await two.stream.stopStream(two.pair, 'back', two.ctx);
    expect(await subscriptions('source')).toEqual([]);
    expect(
      await two.sql('destination', "SELECT FROM pg_replication_slots WHERE slot_name LIKE 'rollgate%'"),
    ).toEqual([]);
    expect(await two.sql('destination', 'SELECT FROM pg_publication')).toEqual([]);
    expect((await two.stream.stream(two.pair, 'back', two.ctx)).flowing).toEqual({
      kind: 'known',
      value: false,
    });
  });
});

describe('R-MIG-5: a publisher with a stalled subscriber', () => {
  const slots = async (): Promise<number> =>
    (await two.sql('destination', "SELECT FROM pg_replication_slots WHERE slot_name = 'rollgate_back'"))
      .length;
  const standbys = async (rule: string): Promise<void> => {
    await two.sql('destination', `ALTER SYSTEM ${rule}`);
    await two.sql('destination', 'SELECT pg_reload_conf()');
  };

  it('drops the slot at the WAL limit and reports it, unless commits wait for the subscriber', async () => {
    await two.stream.startStream(two.pair, 'back', { synchronous: false }, two.ctx);
    await two.sql('source', `BEGIN; ${bypassDdlGuard}; ALTER SUBSCRIPTION rollgate_back DISABLE; COMMIT`);
    await standbys("SET synchronous_standby_names = 'FIRST 1 (rollgate_back)'");
    await limitRetainedWal(await locatePrimary(two.sessions, two.pair.destination), 'back', 1024 ** 2);
    await two.sql(
      'destination',
      "SELECT count(pg_logical_emit_message(false, 'filler', repeat('x', 1000000))) FROM generate_series(1, 20)",
    );
    await delay(2500);
    expect(await slots()).toBe(1);
    await standbys('RESET synchronous_standby_names');
    await until('it is dropped', async () => (await slots()) === 0);
    await until('its watch has ended', async () => {
      const watch = "SELECT FROM pg_stat_activity WHERE application_name = 'rollgate hold wal-back'";
      return (await two.sql('destination', watch)).length === 0;
    });
    const { lag } = await two.stream.stream(two.pair, 'back', two.ctx);
    expect(lag).toMatchObject({
      kind: 'unknown',
      reason: expect.stringMatching(/\d+ MiB of WAL .* 1\.0 MiB/) as string,
    });
    await two.stream.stopStream(two.pair, 'back', two.ctx);
  });
});
