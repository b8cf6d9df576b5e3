import { spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { join, relative } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { nodeSpec } from '../../../../../core/index.js';
import { baselineOf, restartedObstacles } from '../../../../../core/safety/restart.js';
import { createSecretResolver } from '../../../../../adapters/registry/secrets.js';
import { pluginFileObstacles } from '../../../../../adapters/systems/postgres/standby/plugin-files.js';
import { createHostContext } from '../../../../../adapters/systems/postgres/clone/host-context.js';
import { queryPrimary } from '../../../../../adapters/systems/postgres/clone/members.js';
import { createSessions } from '../../../../../adapters/systems/postgres/server/sessions.js';
import { conversionFixture } from './conversion-fixture.js';
import { withStuckSender } from '../../../../support/postgres/stuck-sender.js';
import { debianVersion } from '../../../../../lab/postgres/binaries.js';

test('a missing plugin or a write after the drain stops the conversion, and the spare has the slots before it starts', async () => {
  const f = await conversionFixture({ mode: 'link', replicas: ['pg-2'], spare: 'pg-3' }, { logical: true });
  const { real, facet, job, ctx } = f;
  const consume = (id: string) =>
    f.value(
      id,
      "SELECT count(*)::int FROM pg_logical_slot_get_changes('feed', NULL, NULL) WHERE data ~ 'INSERT'",
    );
  await f.run('prepare');

  // The new version cannot load a library that was built for the old one.
  const library = await f.value('pg-1', "SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'");
  await f.shell('pg-1', `cp ${String(library)}/test_decoding.so .`);
  await real.sql('pg-1', "SELECT pg_create_logical_replication_slot('old', '../test_decoding')");
  await expect(facet.awaitConsumers?.(job, ctx)).rejects.toThrow('test_decoding');
  await real.sql('pg-1', "SELECT pg_drop_replication_slot('old')");

  await real.sql('pg-1', "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')");
  const racing = f.intercepted(async (id, call, proceed) => {
    if (id === 'pg-1' && call === 'stop') {
      await real.sql(id, 'BEGIN; SAVEPOINT s; CREATE TABLE public.late AS SELECT 1; COMMIT');
      await real.sql(id, "SELECT pg_create_logical_replication_slot('late', 'test_decoding')");
    }
    return proceed();
  });
  await expect(racing.convert(job, ctx)).rejects.toThrow(/slot late.*transaction \d+/s);
  expect(await facet.rollBack(job, ctx)).toMatchObject({ primary: 'pg-1' });
  expect(await consume('pg-1')).toBe(1);

  await f.run('discard', 'prepare', 'convert');
  let slotsAtStart: string | undefined;
  const observing = f.intercepted(async (id, call, proceed) => {
    if (id === 'pg-3' && call === 'start')
      slotsAtStart ??= await f.shell(id, `ls ${f.dataOf(id)}/pg_replslot`);
    return proceed();
  });
  expect(await observing.rollBack(job, ctx)).toMatchObject({ primary: 'pg-3' });
  expect(slotsAtStart).toContain('feed');
  await f.run('discard');
  await f.expectServing(14, 'pg-3');
  expect(await consume('pg-3')).toBe(1);
}, 300_000);

test('a catalog change after the drain, as by autovacuum, does not stop an upgrade from version 17', async () => {
  const f = await conversionFixture(
    { mode: 'link', replicas: ['pg-2'], spare: 'pg-3' },
    { logical: true, version: '17.10' },
  );
  await f.run('prepare');
  await f.real.sql('pg-1', "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')");
  const racing = f.intercepted(async (id, call, proceed) => {
    if (id === 'pg-1' && call === 'stop') await f.real.sql(id, 'ANALYZE pg_class');
    return proceed();
  });
  await racing.convert(f.job, f.ctx);
  await f.run('open');
  expect(
    await f.value(
      'pg-1',
      "SELECT count(*)::int FROM pg_logical_slot_get_changes('feed', NULL, NULL) WHERE data ~ 'INSERT'",
    ),
  ).toBe(0);
}, 300_000);

test('the plan reports a plugin that the new version lacks, and a server without a free slot', async () => {
  const f = await conversionFixture(
    { mode: 'copy', replicas: [] },
    { logical: true, nodes: 1, synchronous: null },
  );
  const { real, job, ctx } = f;
  await f.configure('pg-1', { max_replication_slots: '1' });
  await real.sql('pg-1', "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')");
  const codes = (await f.facet.inspect(job, ctx)).obstacles.map(({ code }) => code);
  expect(codes).toContain('PG_NO_ROOM');
  expect(codes).not.toContain('PG_OUTPUT_PLUGIN');

  const primary = await queryPrimary(createSessions(createSecretResolver()), job.cluster);
  const libraries = relative(primary.bin, primary.libraries);
  const bin = await f.shell(
    'pg-1',
    `mkdir -p bare/bin; cd bare/bin; mkdir -p ${libraries}; touch ${libraries}/pgoutput.so; pwd`,
  );
  const host = createHostContext(real.host(nodeSpec(job.cluster, 'pg-1')), ctx);
  expect(await pluginFileObstacles(primary, host, bin)).toMatchObject([{ code: 'PG_OUTPUT_PLUGIN' }]);
});

test('a non-transactional message after the drain stops the conversion', async () => {
  const f = await conversionFixture(
    { mode: 'copy', replicas: [] },
    { logical: true, nodes: 1, synchronous: null, version: '17.10' },
  );
  await f.run('prepare');
  await f.real.sql('pg-1', "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')");
  const racing = f.intercepted(async (id, call, proceed) => {
    if (call === 'stop') await f.real.sql(id, "SELECT pg_logical_emit_message(false, 'outbox', 'late')");
    return proceed();
  });
  await expect(racing.convert(f.job, f.ctx)).rejects.toThrow('logical message');
}, 300_000);

test('replication that the upgrade has interrupted is a task until it is restored', async () => {
  const single = { logical: true, nodes: 1, synchronous: null } as const;
  const f = await conversionFixture({ mode: 'copy', replicas: [] }, single);
  const publisher = await conversionFixture({ mode: 'copy', replicas: [] }, single);
  const { real, facet, ctx } = f;
  const job = { ...f.job, accept: ['logical-slots-lost'] };
  const sql = (statement: string) => real.sql('pg-1', statement);
  const conninfo = ({ sample }: typeof real) => {
    const { host, port, user, password } = sample.connection('pg-1');
    return `host=${host} port=${port} user=${user} password=${password} dbname=postgres`;
  };
  const startReceiver = async (version: string) => {
    const binary = join(job.cluster.artifacts[version]?.path ?? '', 'bin/pg_receivewal');
    const directory = mkdtempSync(join(real.sample.directory, 'wal-'));
    const receiver = spawn(binary, [
      '-n',
      '--synchronous',
      '-S',
      'backup',
      '-D',
      directory,
      '-d',
      `${conninfo(real)} user=replicator`,
    ]);
    onTestFinished(() => void receiver.kill('SIGKILL'));
    await expect
      .poll(() => sql("SELECT FROM pg_stat_replication WHERE state = 'streaming'"), { timeout: 30_000 })
      .toHaveLength(1);
  };
  const createFeed = "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')";
  await publisher.real.sql('pg-1', 'CREATE PUBLICATION orders FOR TABLE public.t');
  await sql(
    `CREATE SUBSCRIPTION orders CONNECTION '${conninfo(publisher.real)}' PUBLICATION orders WITH (copy_data = false)`,
  );
  await sql(`ALTER ROLE replicator PASSWORD '${real.sample.connection('pg-1').password}'`);
  await sql("SELECT pg_create_physical_replication_slot('backup', true)");
  await sql(createFeed);
  await startReceiver('14.23');
  for (const step of ['prepare', 'convert', 'open', 'restoreRedundancy'] as const)
    await facet[step](job, ctx);

  const broken = [
    'PG_UPGRADE_SUBSCRIPTIONS',
    'PG_REPLICA_LEFT_OUT',
    'PG_REPLICA_LEFT_OUT',
    'PG_LOGICAL_SLOTS',
  ];
  expect((await facet.refresh(job, ctx)).flatMap(({ code }) => code ?? [])).toEqual(broken);
  const remaining = async () => (await facet.remainingTasks?.(job, ctx))?.map(({ code }) => code);
  await sql(
    "TRUNCATE public.t; ALTER TABLE public.t ADD CONSTRAINT fails CHECK (false); ALTER SUBSCRIPTION orders ENABLE; CREATE EXTENSION hstore SCHEMA public VERSION '1.4'",
  );
  expect(await remaining()).toEqual([...broken, 'PG_EXTENSION_VERSION']);
  await sql('ALTER SUBSCRIPTION orders REFRESH PUBLICATION');
  await sql('ALTER EXTENSION hstore UPDATE');
  await sql(createFeed);
  await startReceiver('18.4');
  expect(await remaining()).toEqual(['PG_UPGRADE_SUBSCRIPTIONS']);
  await sql('ALTER TABLE public.t DROP CONSTRAINT fails');
  await expect.poll(remaining, { timeout: 60_000 }).toEqual([]);
  await expect.poll(() => sql('SELECT FROM public.t'), { timeout: 30_000 }).toHaveLength(1000);
}, 300_000);

test('a stuck WAL sender stops the conversion early, and writes resume', async () => {
  const f = await conversionFixture(
    { mode: 'copy', replicas: [] },
    { logical: true, nodes: 1, synchronous: null },
  );
  await f.run('prepare');
  await withStuckSender(f.real.sample.connection('pg-1'), async () => {
    await expect(f.run('convert')).rejects.toThrow('3000 ms');
    expect(await f.facet.rollBack(f.job, f.ctx)).toMatchObject({ primary: 'pg-1' });
    await f.expectServing(14);
  });
}, 300_000);

test.each(['16.14', '17.10'] as const)(
  'a slot of another plugin is permitted in output_plugin_libraries after an upgrade from %s',
  async (version) => {
    const f = await conversionFixture(
      { mode: 'copy', replicas: ['pg-2'] },
      { logical: true, version, nodes: 2, synchronous: null, artifacts: [await debianVersion(18)] },
    );
    // The server compares plugin names literally, so the default setting excludes this one.
    await f.real.sql('pg-1', "SELECT pg_create_logical_replication_slot('feed', 'test_decoding.so')");
    const { safety } = f.real.system;
    const readFacts = async () => ({
      id: 'pg-1',
      facts: {},
      ...(await safety?.readNode(f.real.cluster, 'pg-1', f.ctx)),
    });
    const baseline = baselineOf(await readFacts());
    await f.run('prepare', 'convert', 'open');
    await f.expectServing(18);
    const upgraded = await readFacts();
    expect(upgraded.facts).toHaveProperty(['setting/output_plugin_libraries', 'isDefault'], false);
    expect(restartedObstacles(upgraded, undefined, baseline, { howToChange: {} })).toEqual([]);
    expect(
      await f.value(
        'pg-1',
        "SELECT count(*)::int FROM pg_logical_slot_get_changes('feed', NULL, NULL) WHERE data ~ 'INSERT'",
      ),
    ).toBe(1);
    expect(await f.value('pg-2', 'SHOW output_plugin_libraries')).toContain('test_decoding.so');
  },
  300_000,
);
