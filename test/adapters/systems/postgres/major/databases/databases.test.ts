import { expect, it, onTestFinished } from 'vitest';
import type { Side } from '../../../../../../core/index.js';
import { startRecvlogical } from '../../../../../support/postgres/recvlogical.js';
import { ctx } from '../../standby/standby-fixture.js';
import { addNote, createDatabasesFixture, oddName } from './fixture.js';

it('R-MIG-1: moves two databases and their logical slots in one cutover and one failback, and drops the created one', async () => {
  const { clusters, connect, pair, migration, plan, seed, move, asApp, sql, dispose } =
    await createDatabasesFixture('rows', '17.10');
  onTestFinished(dispose);
  await sql(
    'source',
    'postgres',
    `CREATE ROLE cdc LOGIN REPLICATION PASSWORD 'cdc';
    ALTER TABLE public.note ADD token text; CREATE PUBLICATION notes FOR TABLE public.note`,
  );
  const servers = [clusters.source.connection('pg-1'), clusters.destination.connection('new-1')];
  const consumers = await Promise.all(
    [{ slot: 'pgoutput', publication: 'notes' }, { slot: 'test_decoding' }].map(async (options) => {
      await sql(
        'source',
        'postgres',
        `SELECT pg_create_logical_replication_slot('${options.slot}', '${options.slot}')`,
      );
      return startRecvlogical(
        { servers, database: 'postgres', user: 'cdc', password: 'cdc', ...options },
        options.publication ? 1 : undefined,
      );
    }),
  );
  for (const consumer of consumers) onTestFinished(() => consumer.stop());
  const tokens: number[] = [];
  const expectCaptured = async (side: Side) => {
    tokens.push(tokens.length + 1);
    await asApp(side, 'postgres', `INSERT INTO note (token) VALUES ('<token ${tokens.length}>')`);
    for (const consumer of consumers) await expect.poll(consumer.tokens).toEqual(tokens);
  };
  const expectDrained = (side: Side) =>
    expect.poll(() => migration.auditFence?.(pair, side, ctx)).toMatchObject({ drainedSlots: ['pgoutput'] });
  await expectCaptured('source');

  const view = await plan();
  expect(view).toMatchObject({ databases: [oddName], obstacles: [] });
  expect(view.notes).toContainEqual(expect.stringContaining('pgoutput, test_decoding'));
  await seed(view.databases);

  const metadata = await connect('source', 'postgres', { user: 'cdc', password: 'cdc', options: '' });
  await move('forward');
  await expect(sql('source', oddName, addNote, { options: '' })).rejects.toThrow('fenced by rollgate');
  await asApp('destination', oddName, addNote);
  await expectDrained('source');
  await expectCaptured('destination');
  await move('back');
  await expectDrained('destination');
  await expectCaptured('source');
  expect(await asApp('source', oddName, `${addNote}; SELECT count(*)::int FROM note`)).toEqual([3]);
  // Neither the fence nor its removal has terminated the consumer's second session.
  await metadata.query('SELECT');
  await metadata.end();

  await migration.discard(pair, ctx);
  expect(await sql('destination', 'postgres', 'SELECT datname FROM pg_database')).not.toContain(oddName);
}, 120_000);
