import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { nodeSpec } from '../../../../../core/index.js';
import type { StandbyStart } from '../../../../../core/ports/standby-start.js';
import { until } from '../../../../../lab/postgres/sample-cluster.js';
import { layoutOf } from '../../../../../adapters/hosts/local/layout.js';
import { createStandbyFixture, ctx, type StandbyFixture } from './standby-fixture.js';

let stage: StandbyFixture;
beforeAll(async () => {
  // With checksums, reading a page can write a WAL record between the slot's LSN and the commit.
  stage = await createStandbyFixture({ version: '14.23', checksums: false }, 2);
  await stage.ask('pg-1', 'ALTER SYSTEM SET autovacuum = off');
  // PostgreSQL 15 removed this setting.
  await stage.ask('pg-1', "ALTER SYSTEM SET stats_temp_directory = 'pg_stat_tmp'");
  await stage.ask('pg-1', 'SELECT pg_reload_conf(); CREATE TABLE entry (no serial PRIMARY KEY, what text)');
  // Like pgaudit's, this event trigger fails on a server that lacks the source's configuration.
  await stage.ask(
    'pg-1',
    `CREATE FUNCTION audit() RETURNS event_trigger LANGUAGE plpgsql
       AS $$ BEGIN ASSERT current_setting('listen_addresses') <> '', 'the library must be preloaded'; END $$;
     CREATE EVENT TRIGGER audit ON ddl_command_end WHEN TAG IN ('DROP PUBLICATION') EXECUTE FUNCTION audit()`,
  );
  await stage.standby.prepare(stage.pair, ctx);
});
afterAll(() => stage.dispose());

const entries = (node: string) => stage.ask(node, 'SELECT what FROM entry ORDER BY no');
const included = { 'recovery_target_inclusive=false': 'recovery_target_inclusive=true' };

/**
 * Promotes a standby while one transaction commits exactly at the slot's LSN and another spans it. Slot
 * creation waits for running write transactions twice, but not for those that start later.
 */
async function promoteAtCommit(standby: StandbyStart, node: string): Promise<unknown> {
  const begin = async (what: string) => {
    const client = await stage.connect('pg-1');
    await client.query(`BEGIN; INSERT INTO entry (what) VALUES ('${what}')`);
    const { rows } = await client.query<{ pid: number }>('SELECT pg_backend_pid() AS pid');
    const isWaitedFor = `SELECT 1 FROM pg_stat_activity WHERE ${rows[0]?.pid ?? 0} = ANY (pg_blocking_pids(pid))`;
    const waitedFor = () =>
      until(`${what} is waited for`, async () => (await stage.ask('pg-1', isWaitedFor)).length > 0);
    return { client, waitedFor };
  };
  // Every 15 s the background writer logs the running transactions, and that record could precede the commit.
  const [writer] = await stage.ask(
    'pg-1',
    "SELECT pid FROM pg_stat_activity WHERE backend_type = 'background writer'",
  );
  process.kill(Number(writer), 'SIGSTOP');
  onTestFinished(() => void process.kill(Number(writer), 'SIGCONT'));
  const first = await begin('first');
  const promoted = standby.promote(stage.pair, node, ctx).catch((error: unknown) => error);
  await first.waitedFor();
  const second = await begin('second');
  await first.client.query('COMMIT');
  await second.waitedFor();
  const [at, across] = [await begin('at the position'), await begin('across')];
  // The lock delays rollgate's bookkeeping write of the LSN until after this commit.
  await at.client.query('LOCK TABLE rollgate_migration.fact IN SHARE MODE');
  await second.client.query('COMMIT');
  await at.waitedFor();
  await at.client.query('COMMIT');
  const ended = await promoted;
  await across.client.query('COMMIT');

  const { source } = stage.pair;
  const [position] = await stage.ask(
    'pg-1',
    "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE slot_type = 'logical'",
  );
  const dump = `${source.artifacts['14.23']?.path ?? ''}/bin/pg_waldump`;
  const log = `${layoutOf(nodeSpec(source, 'pg-1')).dataDir}/pg_wal`;
  expect(execFileSync(dump, ['-p', log, '-s', String(position), '-n', '1'], { encoding: 'utf8' })).toMatch(
    /desc: COMMIT/,
  );
  return ended;
}

describe("R-MIG-8: a standby is promoted exactly at the logical slot's LSN", () => {
  it('discards a standby that replayed one commit too many, and retries with the spare', async () => {
    const { standby, pair } = stage;
    expect(await standby.follow(pair, {}, ctx)).toEqual(['new-1', 'new-2']);
    expect(await promoteAtCommit(stage.altered(included), 'new-1')).toMatchObject({
      code: 'MIGRATION_RESTART',
      message: expect.stringContaining('was promoted at LSN') as string,
    });
    // Disable `pg_basebackup` to prove that the spare standby is reused.
    const without = stage.altered({ '"$bindir/pg_basebackup"': 'false' });
    expect(await without.follow(pair, {}, ctx)).toEqual(['new-2']);
    expect(readdirSync(stage.workOf('new-1'))).not.toContain('old');
    expect(await stage.ask('pg-1', 'SELECT slot_name FROM pg_replication_slots')).toEqual([
      'rollgate_standby_2',
    ]);
  });

  it('the standby has all earlier commits, and replication delivers each later one once', async () => {
    const before = await entries('pg-1');
    expect(await promoteAtCommit(stage.standby, 'new-2')).toHaveProperty('text');
    expect(await stage.serve('new-2')).toEqual([expect.stringMatching(/on new-2 .*: stats_temp_directory$/)]);
    expect(await entries('new-2')).toEqual([...before, 'first', 'second']);
    await stage.flow();
    expect(await entries('new-2')).toEqual([...before, 'first', 'second', 'at the position', 'across']);
  });

  it('control: an inclusive recovery target makes replication fail on a duplicate commit', async () => {
    const { standby, migration, pair } = stage;
    expect(await standby.follow(pair, {}, ctx)).toEqual(['new-1', 'new-2']);
    await promoteAtCommit(
      stage.altered({ ...included, '[ "$promoted_at" = "$slot_lsn" ]': 'true' }),
      'new-1',
    );
    await stage.serve('new-1');
    const starting = migration
      .startStream(pair, 'forward', { synchronous: false }, ctx)
      .catch(() => undefined);
    await until('it has failed at a key', async () => {
      const { error = '' } = await migration.stream(pair, 'forward', ctx);
      return error.includes('insert_exists');
    });
    expect((await entries('new-1')).at(-1)).toBe('at the position');
    await starting;
  });
});
