import { copyFileSync, readdirSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Client } from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import type { Direction, Side } from '../../../../../../core/index.js';
import { openLink } from '../../../../../../lab/network-cut.js';
import { isDrained, skipTo } from '../../../../../../adapters/systems/postgres/cdc/drain.js';
import { readUserSlots } from '../../../../../../adapters/systems/postgres/cdc/slots.js';
import { renameSlot } from '../../../../../../adapters/systems/postgres/cdc/kept-slots.js';
import { cutOver } from '../../../../../../adapters/systems/postgres/major/cutover/cut-over.js';
import { startRecvlogical } from '../../../../../support/postgres/recvlogical.js';
import { createCutoverPair, mutedPublications, validated } from './cutover-pair.js';
import { durabilityFollowUps } from '../../../../../../adapters/systems/postgres/major/obstacles/durability.js';
import { withStuckSender } from '../../../../../support/postgres/stuck-sender.js';

async function replicatingPair(...setup: string[]) {
  const two = await createCutoverPair();
  onTestFinished(() => two.destroy());
  const { pair, change, ctx } = two;
  await two.sql('source', "CREATE ROLE cdc LOGIN REPLICATION PASSWORD 'cdc'");
  for (const statement of setup) await two.sql('source', statement);
  await two.exported();
  for (const direction of ['forward', 'back'] as const)
    await change.startStream(pair, direction, { synchronous: false }, ctx);
  const fence = (direction: Direction, timeoutMs = 20_000) =>
    change.fence(pair, direction, { maxWritePauseMs: 10_000, timeoutMs }, ctx);
  return {
    ...two,
    fence,
    move: async (direction: Direction) =>
      change.cutOver(pair, direction, await fence(direction), validated(direction), ctx),
    write: (side: Side, n: number) => two.sql(side, `INSERT INTO notes VALUES (${n}, '<token ${n}>')`),
    values: async (side: Side, query: string) =>
      (await two.sql<Record<string, string>>(side, query)).flatMap((row) => Object.values(row)),
  };
}

const slots = "SELECT slot_name FROM pg_replication_slots WHERE slot_name ~ 'feed'";

test('a test_decoding slot that is created during the run survives a reverted cutover and a lost target', async () => {
  const { pair, change, ctx, sample, sessions, sql, values, write, fence, move } = await replicatingPair();
  const [data = ''] = await values('source', 'SHOW data_directory');
  const [library = ''] = await values('source', "SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'");
  copyFileSync(`${library}/test_decoding.so`, `${data}/private.so`);
  await sql('source', "SELECT pg_create_logical_replication_slot('other', './private')");
  expect(await change.obstacles(pair, 'forward', ctx)).toMatchObject([{ code: 'PG_OUTPUT_PLUGIN' }]);
  await sql('source', "SELECT pg_drop_replication_slot('other')");

  await sql(
    'source',
    "SELECT pg_create_logical_replication_slot('feed', 'test_decoding', false, true, true)",
  );
  await expect(fence('forward', 500)).rejects.toMatchObject({ code: 'GATE_HELD' });
  const config = { ...sample.source.connection('pg-1'), replication: 'database' };
  const custom = new Client(config);
  await custom.connect();
  const streaming = expect(custom.query('START_REPLICATION SLOT feed LOGICAL 0/0')).rejects.toThrow();
  await expect
    .poll(async () => (await change.inspect(pair, ctx)).obstacles.map(({ code }) => code))
    .toContain('PG_SLOT_UNCONFIRMED');
  // This consumer receives every change, and confirms none.
  await expect(fence('forward', 2000)).rejects.toMatchObject({ code: 'GATE_HELD' });
  await custom.end();
  await streaming;

  const servers = [sample.source.connection('pg-1')];
  const consumer = await startRecvlogical({
    servers,
    database: 'postgres',
    user: 'cdc',
    password: 'cdc',
    slot: 'feed',
  });
  onTestFinished(() => consumer.stop());

  const crash = new Error('the worker has crashed');
  const onStep = (step: string) => (step === 'verified' ? Promise.reject(crash) : Promise.resolve());
  await expect(
    cutOver(sessions, pair, 'forward', await fence('forward'), validated('forward'), ctx, { onStep }),
  ).rejects.toBe(crash);
  expect(await values('destination', `${slots} AND failover`)).toEqual(['feed']);
  await change.unfence(pair, 'forward', ctx);
  expect([await values('source', slots), await values('destination', slots)]).toEqual([['feed'], []]);
  expect(await values('source', `${slots} AND failover AND two_phase`)).toEqual(['feed']);

  await write('source', 1);
  expect(await move('forward')).toMatchObject({ slots: [{ name: 'feed' }] });
  expect(await values('source', slots)).toEqual(['rollgate_kept_feed']);
  await write('destination', 2);
  await expect.poll(() => values('source', 'SELECT id FROM notes')).toHaveLength(2);
  await sample.destination.stop();
  await change.openSurvivor(pair, ctx);
  await write('source', 3);
  await expect.poll(consumer.tokens).toEqual([1, 3]);
  expect(await values('source', slots)).toEqual(['feed']);
  const saved = readdirSync(data).filter((name) => name.startsWith('rollgate_kept_feed'));
  expect(saved).not.toEqual([]);
  for (const name of saved) expect(readFileSync(`${data}/${name}`, 'utf8')).not.toContain('<token 2>');
});

test('the cutover waits until a test_decoding consumer has confirmed the last change', async () => {
  const { sample, values, write, move } = await replicatingPair(
    "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')",
  );
  const servers = [sample.source.connection('pg-1')];
  const consumer = await startRecvlogical(
    { servers, database: 'postgres', user: 'cdc', password: 'cdc', slot: 'feed' },
    2,
  );
  onTestFinished(() => consumer.stop());
  await write('source', 1);
  const lsn = (await move('forward')).slots?.[0]?.oldLsn ?? '';
  const unconfirmed = `SELECT data FROM pg_logical_slot_peek_changes('rollgate_kept_feed', '${lsn}', NULL) WHERE lsn < '${lsn}' AND data ~ '^table'`;
  expect(await values('source', unconfirmed)).toEqual([]);
  expect(consumer.tokens()).toEqual([1]);
});

test("a stopped pgoutput consumer finds each cluster's own writes, and the target is kept until it has", async () => {
  const two = await replicatingPair(
    'CREATE PUBLICATION feed FOR TABLE notes (id, text) WHERE (id > 0)',
    "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')",
  );
  const { pair, change, ctx, values, write, move } = two;
  const consume = (side: Side) =>
    values(
      side,
      `SELECT (regexp_matches(encode(data, 'escape'), '<token (.*)>'))[1]
         FROM pg_logical_slot_get_binary_changes('feed', NULL, NULL, 'proto_version', '1', 'publication_names', 'feed')`,
    );
  await two.fence('forward');
  await change.unfence(pair, 'forward', ctx);
  await write('source', 1);
  await move('forward');
  for (const n of [-1, 2]) await write('destination', n);
  expect(await change.auditFence?.(pair, 'source', ctx)).not.toHaveProperty('drainedSlots');
  await move('back');
  await write('source', 3);
  await expect(change.discard(pair, ctx)).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
  expect([await consume('source'), await consume('destination')]).toEqual([['1', '3'], ['2']]);
  expect(await mutedPublications(two, 'source')).toEqual([]);
  await change.discard(pair, ctx);
  expect([await values('source', slots), await values('destination', slots)]).toEqual([['feed'], []]);
});

test('a consumer that reconnects faster than the worker queries receives no change twice', async () => {
  const { sample, ctx, values, write } = await replicatingPair(
    "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')",
  );
  const server = sample.source.connection('pg-1');
  const consumer = await startRecvlogical(
    { servers: [server], database: 'postgres', user: 'cdc', password: 'cdc', slot: 'feed' },
    600,
  );
  onTestFinished(() => consumer.stop());
  const link = await openLink(`${server.host}:${server.port}`, 500);
  onTestFinished(() => link.close());
  const client = new Client({
    ...server,
    port: Number(link.address.split(':')[1]),
    connectionTimeoutMillis: 0,
  });
  await client.connect();
  onTestFinished(() => client.end());
  await write('source', 1);
  await expect.poll(consumer.tokens, { timeout: 30_000 }).toEqual([1]);
  await expect.soft(renameSlot(client, 'feed', 'kept_feed', ctx)).resolves.toBeUndefined();
  expect(consumer.tokens()).toEqual([1]);
  expect(await values('source', slots)).toEqual(['kept_feed']);
});

test('a slot is drained only after its last commit was sent, and is advanced despite a slow WAL sender', async () => {
  const { sample, sessions, pair, ctx, sql, values, write } = await replicatingPair(
    'CREATE PUBLICATION feed FOR TABLE notes',
    "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')",
  );
  const server = sample.source.connection('pg-1');
  const client = new Client(server);
  await client.connect();
  onTestFinished(() => client.end());
  await write('source', 1);
  // Confirm the start of the commit record, as the reply to an earlier keepalive can.
  const [commit = ''] = await values(
    'source',
    `SELECT encode(substr(data, 2, 4), 'hex') || '/' || encode(substr(data, 6, 4), 'hex')
       FROM pg_logical_slot_peek_binary_changes('feed', NULL, NULL, 'proto_version', '1', 'publication_names', 'feed')
      WHERE get_byte(data, 0) = ascii('B')`,
  );
  await sql('source', `SELECT pg_replication_slot_advance('feed', '${commit}')`);
  const [lsn = ''] = await values('source', 'SELECT pg_current_wal_flush_lsn()');
  const drained = async () =>
    Promise.all((await readUserSlots(client)).map((slot) => isDrained(client, slot, lsn)));
  expect.soft(await drained()).toEqual([false]);

  const login = { database: 'postgres', user: 'cdc', password: 'cdc' };
  const consumer = await startRecvlogical(
    { servers: [server], ...login, slot: 'feed', publication: 'feed' },
    600,
  );
  onTestFinished(() => consumer.stop());
  await expect.poll(consumer.tokens, { timeout: 30_000 }).toEqual([1]);
  await expect.poll(drained, { timeout: 30_000 }).toEqual([true]);
  // A logical consumer is not a streaming backup.
  expect(await durabilityFollowUps(sessions, pair)).toEqual([]);

  const [pid] = await values(
    'source',
    "SELECT active_pid FROM pg_replication_slots WHERE slot_name = 'feed'",
  );
  // A null PID would signal the whole process group.
  expect(Number(pid)).toBeGreaterThan(0);
  process.kill(Number(pid), 'SIGSTOP');
  await Promise.all([
    skipTo(client, 'feed', lsn, ctx),
    sleep(1500).then(() => process.kill(Number(pid), 'SIGCONT')),
  ]);
  expect(await readUserSlots(client)).toMatchObject([{ confirmed: lsn }]);
});

test('idle-consumers covers a slot that was not idle when the run started', async () => {
  const { pair, change, ctx, sql, fence } = await replicatingPair('CREATE PUBLICATION feed FOR TABLE notes');
  await sql('source', "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')");
  await expect(fence('forward', 500)).rejects.toMatchObject({ code: 'GATE_HELD' });
  const options = { maxWritePauseMs: 10_000, timeoutMs: 20_000, accept: ['idle-consumers'] };
  expect(await change.fence(pair, 'forward', options, ctx)).toMatchObject({ side: 'source' });
});

test('a consumer that stopped before the preparation needs idle-consumers too', async () => {
  const { pair, change, ctx } = await replicatingPair(
    'CREATE PUBLICATION feed FOR TABLE notes',
    "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')",
  );
  const fence = (accept: string[], timeoutMs: number) =>
    change.fence(pair, 'forward', { maxWritePauseMs: 10_000, timeoutMs, accept }, ctx);
  await expect(fence([], 3000)).rejects.toMatchObject({ code: 'GATE_HELD' });
  expect(await fence(['idle-consumers'], 20_000)).toMatchObject({ side: 'source' });
});

test('a stuck WAL sender becomes a task instead of failing the finalization', async () => {
  const { pair, change, ctx, sample } = await replicatingPair();
  await withStuckSender(sample.source.connection('pg-1'), async () => {
    expect(await change.followUps?.(pair, ctx)).toMatchObject([
      { what: expect.stringContaining('stuck') as string },
    ]);
  });
});
