import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { errorCode } from '../../../../../adapters/util/errors.js';
import { until } from '../fixture.js';
import { conversionFixture } from './conversion-fixture.js';

const gateError = { code: '58P01' };
const slotNames = "SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots";

test('link mode preserves tablespaces, WAL directories, unlogged tables, slots and the archive', async () => {
  const synchronous = 'FIRST 2 ("pg-3", "pg-2")';
  const f = await conversionFixture({ mode: 'link', replicas: ['pg-2'], spare: 'pg-3' }, { synchronous });
  const { real, facet, job, ctx } = f;
  // The nodes share a host, so each one moves the tablespace to its own path.
  await real.sql('pg-1', 'ALTER SYSTEM SET allow_in_place_tablespaces = on');
  await f.shell('pg-1', 'mkdir archive; mkdir data/log; echo old >data/log/server.log');
  await f.configure('pg-1', { archive_mode: 'on', archive_command: 'cp -n %p ../archive/%f' });
  await real.sql('pg-1', "CREATE TABLESPACE space LOCATION ''");
  await real.sql(
    'pg-1',
    `SET synchronous_commit = remote_apply; ALTER TABLE public.t SET TABLESPACE space; SELECT lo_from_bytea(7, 'large');
     CREATE UNLOGGED TABLE public.u AS SELECT 1 AS n; CREATE TABLE public.damaged AS SELECT generate_series(1, 1000)`,
  );
  await real.sql('pg-1', "SELECT pg_create_physical_replication_slot('barman', true)");
  await real.sql('pg-1', 'VACUUM FREEZE');
  const fileOf = async (table: string) =>
    String(await f.value('pg-1', `SELECT pg_relation_filepath('public.${table}')`));
  const damage = {
    'pg-1': `truncate -s +16384 data/${await fileOf('t')}`,
    'pg-2': `truncate -s 8192 data/${await fileOf('damaged')}`,
    'pg-3': 'true',
  };
  for (const id of Object.keys(damage)) await real.stop(id);
  for (const [id, command] of Object.entries(damage)) {
    await f.shell(
      id,
      `${command}; link=$(echo data/pg_tblspc/*); mv $link "the space"; ln -s "$PWD/the space" $link; mv data/pg_wal wal; ln -s "$PWD/wal" data/pg_wal`,
    );
    await real.start(id);
  }
  await real.streaming('pg-1', ['pg-2', 'pg-3']);
  const inode = async () => statSync(`${f.dataOf('pg-2')}/${await fileOf('t')}`).ino;
  const original = await inode();

  await f.run('prepare', 'prepare');
  await expect(f.run('open')).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
  await f.run('convert', 'convert');
  await expect(f.write('pg-1')).rejects.toMatchObject(gateError);
  await expect(f.run('finalize')).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
  expect(await facet.inspect(job, ctx)).toMatchObject({ unfinished: 'prepared', layout: job.layout });
  // The shutdown completes a WAL segment, which must not be archived yet.
  const archived = await f.shell('pg-1', 'ls archive');
  await real.stop('pg-1');
  expect(await f.shell('pg-1', 'ls archive')).toBe(archived);

  await f.run('open', 'convert', 'open', 'restoreRedundancy');
  await f.expectServing(18, 'pg-1', ['pg-1', 'pg-2']);
  expect(await inode()).toBe(original);
  expect(await f.value('pg-2', 'SELECT count(*)::int FROM public.damaged')).toBe(1000);
  expect(await f.value('pg-2', "SELECT convert_from(lo_get(7), 'utf8')")).toBe('large');
  expect(await f.value('pg-1', 'TABLE public.u')).toBe(1);
  expect(await f.value('pg-1', slotNames)).toBe('barman pg_2');
  await until('archiving resumes', async () => (await f.shell('pg-1', 'ls archive')) !== archived);
  expect(await facet.rollBack(job, ctx)).toEqual({ kind: 'opened' });
  await expect(f.run('discard')).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
  expect(existsSync(`${f.dataOf('pg-3')}.rollgate-fenced/global/pg_control`)).toBe(true);

  await f.run('finalize');
  expect(await facet.finalize(job, ctx)).toMatchObject([
    { what: expect.stringContaining(`${f.dataOf('pg-1')}.rollgate-2`) as unknown },
  ]);
  await f.expectServing(18);
  expect(await f.value('pg-1', 'SHOW synchronous_standby_names')).toBe(synchronous);
  expect(await facet.rollBack(job, ctx)).toEqual({ kind: 'opened' });
  expect(f.leftovers()).toEqual(['pg-1/data.rollgate-TIME']);
  expect(await f.shell('pg-1', 'cd data.rollgate-2*; find . -type f')).toBe('./log/server.log');
  for (const [id, wal] of Object.entries({ 'pg-1': 'wal_18', 'pg-2': 'wal_18', 'pg-3': 'wal' }))
    expect(await f.shell(id, 'echo wal* $(readlink data/pg_wal) $(ls "the space" | cut -c 1-5)')).toBe(
      `${wal} ${dirname(f.dataOf(id))}/${wal} PG_18`,
    );
}, 240_000);

test('copy mode converts a cascading replica and rebuilds a delayed one, even if the files are renamed', async () => {
  // Before PostgreSQL 15, pg_upgrade does not preserve database OIDs and file names.
  const f = await conversionFixture(
    { mode: 'copy', replicas: ['pg-2', 'pg-3'] },
    { nodes: 4, version: '13.23', artifacts: ['14.23'] },
  );
  const { real } = f;
  await real.sql('pg-1', 'VACUUM FULL public.t');
  for (const id of ['pg-3', 'pg-4']) {
    const slot = id.replace('-', '_');
    await real.sql('pg-2', 'SELECT pg_create_physical_replication_slot($1, true)', [slot]);
    const conninfo = String(await f.value(id, 'SHOW primary_conninfo'));
    await f.configure(id, {
      primary_conninfo: conninfo.replace(/port=\d+/, `port=${real.sample.connection('pg-2').port}`),
      recovery_min_apply_delay: id === 'pg-4' ? '1h' : '0',
    });
    await real.sql('pg-1', 'SELECT pg_drop_replication_slot($1)', [slot]);
  }
  await f.write('pg-1');
  await real.streaming('pg-2', ['pg-3', 'pg-4']);

  await f.run('prepare', 'convert', 'open');
  await f.expectServing(14, 'pg-1', ['pg-1', 'pg-2', 'pg-3']);
  expect((await real.status('pg-4')).kind).toBe('stopped');
  const slowRebuild = f.intercepted(async (_, call, proceed) => {
    const analyzed = "SELECT analyze_count > 1 FROM pg_stat_user_tables WHERE relname = 't'";
    if (call.includes('pg_basebackup'))
      await until(
        'both passes have analyzed the table',
        async () => (await f.value('pg-1', analyzed)) === true,
      );
    return proceed();
  });
  await slowRebuild.restoreRedundancy(f.job, f.ctx);
  await f.run('restoreRedundancy');
  await real.streaming('pg-2', ['pg-3', 'pg-4']);
  expect(await f.value('pg-4', 'SHOW recovery_min_apply_delay')).toBe('1h');
  expect(await f.value('pg-1', slotNames)).toBe('pg_2');
  expect(existsSync(`${f.dataOf('pg-4')}.rollgate-fenced/base`)).toBe(true);
  await f.run('finalize');
  expect(f.leftovers()).toEqual([]);
}, 240_000);

test('the rebuilt spare gets no replication slot if it had none', async () => {
  const f = await conversionFixture({ mode: 'link', replicas: ['pg-2'], spare: 'pg-3' });
  await f.configure('pg-3', { primary_slot_name: '' });
  const dropIdle =
    'SELECT count(pg_drop_replication_slot(slot_name))::int FROM pg_replication_slots WHERE NOT active';
  await until('the slot is dropped', async () => (await f.value('pg-1', dropIdle)) === 1);
  await f.real.streaming('pg-1', ['pg-2', 'pg-3']);

  await f.run('prepare', 'convert', 'open', 'restoreRedundancy', 'finalize');
  await f.real.streaming('pg-1', ['pg-2', 'pg-3']);
  expect(await f.value('pg-3', 'SHOW primary_slot_name')).toBe('');
  expect(await f.value('pg-1', slotNames)).toBe('pg_2');
}, 240_000);

test('an upgrade survives a worker crash after every host operation, and the restart of the services', async () => {
  const f = await conversionFixture({ mode: 'link', replicas: ['pg-2'], spare: 'pg-3' });
  const { real, job, ctx } = f;
  await f.withCrashes((facet) => facet.prepare(job, ctx));
  const errors = new Set<unknown>();
  await f.withCrashes(
    (facet) => facet.convert(job, ctx),
    async () => {
      if (!existsSync(`${f.dataOf('pg-1')}.rollgate-fenced`)) return;
      // A start fails unless the new data is in place.
      await Promise.allSettled([real.start('pg-1')]);
      await until('pg-1 rejects clients or has exited', async () => {
        const code = await f.write('pg-1').then(() => 'committed', errorCode);
        errors.add(code);
        return code === gateError.code || (await real.status('pg-1')).kind === 'stopped';
      });
    },
  );
  expect(errors).toContain(gateError.code);
  expect(errors).not.toContain('committed');
  await real.kill('pg-1', 'SIGQUIT');
  for (const step of ['open', 'restoreRedundancy', 'finalize'] as const)
    await f.withCrashes<unknown>((facet) => facet[step](job, ctx));
  await f.expectServing(18);
  expect(f.leftovers()).toEqual([]);
}, 400_000);

test('a single node recovers from crashes before and during pg_upgrade, and cannot roll back linked files', async () => {
  const f = await conversionFixture(
    { mode: 'link', replicas: [] },
    { nodes: 1, synchronous: null, version: '17.10', checksums: false },
  );
  const { real, facet, job, ctx } = f;
  await f.run('prepare');
  await f.write('pg-1');
  await real.kill('pg-1', 'SIGQUIT');
  const interrupted = expect(f.run('convert')).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  const pidFile = `${f.dataOf('pg-1')}.rollgate-fenced/postmaster.pid`;
  await expect.poll(() => readFileSync(pidFile, 'utf8'), { interval: 5, timeout: 60_000 }).toContain('ready');
  process.kill(
    -parseInt(readFileSync(`${f.dataOf('pg-1')}.rollgate-upgrade/job/pid`, 'utf8'), 10),
    'SIGKILL',
  );
  process.kill(parseInt(readFileSync(pidFile, 'utf8'), 10), 'SIGQUIT');
  await interrupted;

  await f.run('convert');
  expect(await facet.rollBack(job, ctx)).toEqual({ kind: 'opened' });
  await f.run('open', 'restoreRedundancy', 'finalize');
  await f.expectServing(18);
  expect(await f.value('pg-1', 'SHOW data_checksums')).toBe('off');
}, 240_000);

test('a subscription acknowledges nothing until the new version is opened', async () => {
  const f = await conversionFixture({ mode: 'copy', replicas: ['pg-2'] }, { nodes: 2, version: '17.10' });
  const publisher = await conversionFixture({ mode: 'copy', replicas: [] }, { nodes: 1, synchronous: null });
  await publisher.configure('pg-1', { wal_level: 'logical' });
  for (const { real } of [f, publisher]) await real.sql('pg-1', 'CREATE TABLE public.events (n int)');
  await publisher.real.sql('pg-1', 'CREATE PUBLICATION p FOR TABLE public.events');
  const { host, port, user, password, database } = publisher.real.sample.connection('pg-1');
  await f.real.sql(
    'pg-1',
    `CREATE SUBSCRIPTION s CONNECTION 'host=${host} port=${port} user=${user} dbname=${database} password=${password}' PUBLICATION p WITH (copy_data = false)`,
  );
  await f.run('prepare', 'convert');
  await publisher.real.sql('pg-1', 'INSERT INTO public.events VALUES (1)');
  await delay(1000);
  expect(await publisher.value('pg-1', 'SELECT active FROM pg_replication_slots')).toBe(false);
  // The limit of the pause no longer applies to converted data.
  await f.facet.convert(f.job, f.ctx, AbortSignal.abort());
  await f.withCrashes((facet) => facet.open(f.job, f.ctx));
  await f.expectServing(18);
  await until('the row arrives', async () => (await f.value('pg-2', 'TABLE public.events')) === 1);
}, 240_000);

test('the plan rejects an inactive slot, overrides of the login gate, and a WAL link into the data directory', async () => {
  const f = await conversionFixture({ mode: 'copy', replicas: [] }, { nodes: 1, synchronous: null });
  const codes = async () => (await f.facet.inspect(f.job, f.ctx)).obstacles.map(({ code }) => code);
  await f.real.sql('pg-1', "ALTER ROLE replicator SET session_preload_libraries = 'plpgsql'");
  expect(await codes()).toEqual([]);
  await f.real.sql('pg-1', "SELECT pg_create_physical_replication_slot('away', true)");
  expect(await codes()).toEqual(['PG_REPLICA_LEFT_OUT']);
  await f.real.sql('pg-1', "SELECT pg_drop_replication_slot('away')");
  await f.real.sql('pg-1', "ALTER ROLE replicator SET local_preload_libraries = 'plpgsql'");
  await f.real.stop('pg-1');
  await f.shell('pg-1', 'mv data/pg_wal data/wal; ln -s "$PWD/data/wal" data/pg_wal');
  await f.real.start('pg-1');
  await f.real.ready('pg-1');
  expect(await codes()).toEqual(['PG_UPGRADE_SOURCE', 'PG_JOINER_DISK']);
}, 120_000);

test('the plan tests the login with which a cascading replica is rebuilt from the primary', async () => {
  const f = await conversionFixture({ mode: 'link', replicas: [] }, { synchronous: null });
  const { real } = f;
  const [primary, upstream] = ['pg-1', 'pg-2'].map((id) => real.sample.connection(id).port);
  await real.sql('pg-2', "SELECT pg_create_physical_replication_slot('pg_3', true)");
  const conninfo = String(await f.value('pg-3', 'SHOW primary_conninfo'));
  const all = readFileSync(join(real.sample.directory, 'replication.pgpass'), 'utf8');
  await f.shell(
    'pg-3',
    `umask 077; echo '${all.replace('*:*', `*:${upstream}`)}' >${f.dataOf('pg-3')}/cascade.pgpass`,
  );
  await f.configure('pg-3', {
    primary_conninfo: `${conninfo} port=${upstream} passfile=${f.dataOf('pg-3')}/cascade.pgpass`,
    recovery_min_apply_delay: '1ms',
  });
  await real.streaming('pg-2', ['pg-3']);
  const { obstacles } = await f.facet.inspect(f.job, f.ctx);
  expect(obstacles.filter(({ code }) => code === 'REPLICATION_LOGIN')).toMatchObject([
    { node: 'pg-3', remedy: expect.stringContaining(`:${primary}:`) },
  ]);
});

test('a rebuilt spare keeps the name under which it reaches the primary', async () => {
  const f = await conversionFixture(
    { mode: 'link', replicas: [], spare: 'pg-2' },
    { nodes: 2, synchronous: null },
  );
  const file = join(f.real.sample.directory, 'replication.pgpass');
  writeFileSync(file, readFileSync(file, 'utf8').replace('*:*', '127.1:*'));
  const conninfo = String(await f.value('pg-2', 'SHOW primary_conninfo'));
  await f.configure('pg-2', { primary_conninfo: conninfo.replace('127.0.0.1', '127.1') });
  await f.real.streaming('pg-1', ['pg-2']);
  await f.run('prepare', 'convert', 'open', 'restoreRedundancy', 'finalize');
  await f.real.streaming('pg-1', ['pg-2']);
  expect(await f.value('pg-2', 'SHOW primary_conninfo')).toContain("host='127.1'");
});
