import { expect, it, onTestFinished } from 'vitest';
import { watchReplication } from '../../../../../activities/kinds/major-upgrade/watch-replication.js';
import { StorageMigrationSpec } from '../../../../../core/kinds/major-upgrade/spec.js';
import { loseNode } from '../../../../../lab/postgres/sample-cluster.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { createSampleWal } from '../../../../../adapters/systems/postgres/major/stream/wal-sample.js';
import { limitRetainedWal } from '../../../../../adapters/systems/postgres/major/stream/wal-retention.js';
import { locatePrimary } from '../../../../../adapters/systems/postgres/server/primary.js';
import { ctx } from '../standby/standby-fixture.js';
import { createDatabasesFixture, oddName } from './databases/fixture.js';

const addNotes = 'INSERT INTO note SELECT FROM generate_series(1, 100000)';
const specFor = (copy: object) =>
  StorageMigrationSpec.parse({ name: 'm', source: 'a', destination: 'b', copy });

it.each(['13.23', '17.10'] as const)(
  'R-PLAN: measures all databases of PostgreSQL %s without writing, and follows the slowest one during replication',
  async (version) => {
    const { pair, sessions, migration, plan, seed, connect, sql, asApp, dispose } =
      await createDatabasesFixture('rows', version);
    onTestFinished(dispose);
    await asApp('source', oddName, `${addNotes}; ANALYZE note`);
    const view = await plan();
    const measure = (copy = {}) => migration.measure?.(pair, view, specFor(copy), ctx);
    const nextXids = () =>
      Promise.all(
        (['source', 'destination'] as const).map((side) =>
          sql(side, 'postgres', 'SELECT pg_snapshot_xmax(pg_current_snapshot())::text'),
        ),
      );
    const before = await nextXids();
    const [rows, standby] = [await measure(), await measure({ from: 'standby', maxRate: '1MiB' })];
    expect(await nextXids()).toEqual(before);
    for (const field of ['walBytesPerSecond', 'copyMs', 'indexMs', 'validationMs', 'targetBytes'] as const)
      expect(rows?.[field], field).toBeGreaterThan(0);
    const [bytes] = await sql('source', 'postgres', 'SELECT sum(pg_database_size(oid)) FROM pg_database');
    expect(standby?.copyMs).toBeGreaterThan((900 * Number(bytes)) / 2 ** 20);

    const locker = await connect('source', oddName);
    await locker.query('BEGIN; LOCK TABLE note');
    const largest = { ...view, tables: view.tables.filter(({ pages }) => pages > 100) };
    await expect(migration.measure?.(pair, largest, specFor({}), ctx)).rejects.toMatchObject({
      code: '55P03',
    });
    await locker.end();

    const sample = async () => {
      const result = await migration.sampleWal?.(pair, ctx);
      return result && { ...result, lag: result.written - result.applied };
    };
    const lag = async () => (await sample())?.lag;
    await expect(sample()).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
    await seed(view.databases);
    expect(await sample()).toMatchObject({ isReplicating: true, limitBytes: undefined });
    await limitRetainedWal(await locatePrimary(sessions, pair.source), 'forward', 2 ** 31);
    await expect.poll(sample).toMatchObject({ limitBytes: 2 ** 31 });
    await sql('source', 'postgres', "ALTER SYSTEM SET max_slot_wal_keep_size = '1GB'");
    // With a recent source version, a larger transaction starts a parallel apply worker on the target.
    await sql('source', 'postgres', "ALTER SYSTEM SET logical_decoding_work_mem = '64kB'");
    await sql('source', 'postgres', 'SELECT pg_reload_conf()');
    await expect.poll(sample).toMatchObject({ limitBytes: 2 ** 30 });

    const blocker = await connect('destination', oddName);
    await blocker.query('BEGIN; LOCK TABLE note');
    await asApp('source', oddName, 'INSERT INTO note DEFAULT VALUES');
    await asApp('source', 'postgres', addNotes);
    await expect
      .poll(() => sql('destination', 'postgres', 'SELECT count(*)::int FROM note'))
      .toEqual([100_001]);
    expect(await lag()).toBeGreaterThan(2 ** 22);
    expect(await sample()).toMatchObject({ isReplicating: true, slowestDatabase: oddName });
    await blocker.end();
    await expect.poll(lag).toBeLessThan(2 ** 20);
  },
  240_000,
);

it('reports a blocked apply worker and a stopped target as stalled, and a slot that has lost its WAL as an error', async () => {
  const { clusters, pair, sessions, plan, seed, connect, sql, asApp, dispose } = await createDatabasesFixture(
    'rows',
    '17.10',
  );
  onTestFinished(dispose);
  await seed((await plan()).databases);
  const sample = () => createSampleWal(sessions)(pair, ctx);
  const input = { known: undefined, waitMs: 0, timeoutMs: 0, limits: { maxLag: 2 ** 20 } };
  const forecast = () => watchReplication({ secrets: createSecretResolver() }, sample, input, ctx);

  const blocker = await connect('destination', oddName);
  await blocker.query('BEGIN; LOCK TABLE note');
  await asApp('source', oddName, addNotes);
  await expect.poll(forecast).toMatchObject({ kind: 'stalled', database: oddName });
  await blocker.end();
  await expect.poll(forecast).toMatchObject({ kind: 'keeping-up' });

  await loseNode(clusters.destination, 'new-1');
  expect(await forecast()).toMatchObject({ kind: 'stalled' });

  await sql('source', 'postgres', 'ALTER SYSTEM SET max_slot_wal_keep_size = 0');
  await sql('source', 'postgres', 'SELECT pg_reload_conf()');
  const recycleWal =
    'SELECT pg_switch_wal(); CHECKPOINT; SELECT DISTINCT wal_status FROM pg_replication_slots';
  await expect.poll(() => sql('source', 'postgres', recycleWal)).toEqual(['lost']);
  expect(await forecast()).toEqual({
    kind: 'unknown',
    reason: expect.stringContaining('rollgate rollback') as string,
  });
});
