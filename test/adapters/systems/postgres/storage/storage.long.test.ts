import { existsSync } from 'node:fs';
import {
  appendFile,
  chmod,
  chown,
  mkdir,
  readFile,
  realpath,
  rename,
  rm,
  stat,
  symlink,
  writeFile,
} from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkPages, findStorageLeftovers } from '../../../../../lab/postgres/storage.js';
import { codesOf, until } from '../fixture.js';
import { storageSteps, node, startTwoNodes } from './storage-fixture.js';
import { readKeptFiles } from '../../../../support/kept-files.js';

test('R-MIG-6: reports corruption in the new copy, and the node keeps its storage', async () => {
  const { real, ask, disk, data } = await startTwoNodes();
  // The checkpoint keeps these tables' pages out of the WAL that the copy replays.
  await real.sql('pg-1', 'CHECKPOINT');
  await real.sql('pg-1', 'SET synchronous_commit = remote_apply; INSERT INTO orders DEFAULT VALUES');
  const change = storageSteps(real, { directory: join(disk, node) });
  const at = await change.make();
  expect(await change.compare(at)).toMatchObject({ verdict: 'pass', position: at });
  for (const table of ['notes', 'pg_largeobject']) {
    const file = join(disk, node, String(await ask(`SELECT pg_relation_filepath('${table}')`)));
    await writeFile(file, (await readFile(file, 'latin1')).replace('needle', 'noodle'), 'latin1');
  }
  const { verdict, observed } = await change.compare(at);
  expect(observed).toMatch(/^2 of \d+ .* differ: postgres.pg_catalog.pg_largeobject, postgres.public.notes$/);
  expect(verdict).toBe('hold');
  await expect(change.drop('old')).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
  await change.drop('new');
  expect(await change.look()).toEqual({ serves: 'old', name: `${data}, without checksums`, hasOther: false });
  expect(await findStorageLeftovers(real.sample, node)).toEqual([]);
  expect(existsSync(join(disk, node))).toBe(false);
});

test('R-MIG-6: keeps all acknowledged commits across a cutover and a rollback from broken storage', async () => {
  const { real, ask, set, order, disk, data } = await startTwoNodes();
  const change = storageSteps(real, { directory: join(disk, node), checksums: true });
  const [wire, options] = [await change.wire(), await readFile(join(data, 'postmaster.opts'), 'utf8')];
  const has = (count: number) =>
    until(`${count} orders are there`, async () => (await ask('SELECT count(*)::int FROM orders')) === count);
  await change.make();
  await change.feed();
  await order(10);
  expect(await change.compare()).toMatchObject({ verdict: 'pass' });
  expect(codesOf(await real.observe())).toEqual([]);
  await expect(change.cutOver('new')).rejects.toThrow('node was started');

  /**
   * Writes orders across several WAL segments so that only the active storage can supply them. Kills the
   * server on the other storage first, and stops the primary afterward.
   */
  const orderAlone = async (): Promise<void> => {
    process.kill(parseInt(await readFile(`${data}.rollgate-other/postmaster.pid`, 'utf8')), 'SIGQUIT');
    for (let i = 0; i < 2; i++) {
      await real.sql('pg-1', 'SELECT pg_switch_wal()');
      await order(100);
    }
    await real.stop('pg-1');
  };
  await set('work_mem', '7MB');
  await ask("SELECT pg_create_physical_replication_slot('barman', true)");
  await orderAlone();
  await change.restartOn('new');
  await has(210);
  expect(await realpath(data)).toBe(join(disk, node));
  expect([await ask('SHOW data_checksums'), await ask('SHOW work_mem'), await change.wire()]).toEqual([
    'on',
    '7MB',
    wire,
  ]);
  expect(await ask("SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'barman'")).toBe(
    'reserved',
  );

  await real.start('pg-1');
  await real.ready('pg-1');
  await change.feed();
  await orderAlone();
  await real.stop(node);
  expect(await checkPages(real.sample, node)).toBe('Bad checksums: 0');
  await writeFile(join(data, 'global/pg_control'), '');
  await appendFile(join(data, 'postgresql.conf'), 'no such = line =');
  await change.cutOver('old');
  expect(await readFile(join(data, 'postmaster.opts'), 'utf8')).toBe(options);
  await real.start(node);
  await has(410);
  await change.drop('new');
  expect([await realpath(data), await ask('SHOW data_checksums')]).toEqual([data, 'off']);
  expect(await findStorageLeftovers(real.sample, node)).toEqual([]);
});

test('R-MIG-6: detects partially deleted old storage and finishes deleting it', async () => {
  const { real, data } = await startTwoNodes();
  const change = storageSteps(real, { checksums: true });
  await change.forward();
  expect(await change.look()).not.toHaveProperty('isOldPartial');
  const closed = `${data}.rollgate-other/base/closed`;
  await writeFile(`${data}.rollgate-other/nightly.dump`, 'rows');
  await mkdir(closed);
  await writeFile(join(closed, 'file'), '');
  await chmod(closed, 0o555);
  await expect(change.drop('old')).rejects.toThrow('Permission denied');
  await chmod(closed, 0o755);
  await rm(closed, { recursive: true });
  await expect(change.feed()).rejects.toMatchObject({ code: 'SYSTEM_REFUSED' });
  expect(await change.look()).toMatchObject({ serves: 'new', hasOther: true, isOldPartial: true });
  expect(await change.obstacles()).toEqual([]);
  await change.drop('old');
  expect(await readKeptFiles(data)).toEqual({ 'nightly.dump': 'rows' });
  expect(await change.look()).toEqual({ serves: 'new', name: `${data}, with checksums`, hasOther: false });
  expect(await findStorageLeftovers(real.sample, node)).toEqual([]);
});

test('R-MIG-6: reports each condition that would make a storage change fail', async () => {
  const { real, set, disk, data } = await startTwoNodes();
  const refused = async (to: Parameters<typeof storageSteps>[1]) =>
    (await storageSteps(real, to).obstacles()).join('\n');
  expect(await refused({ checksums: true })).toBe('');
  expect(await refused({ engine: 'bolt' })).toMatch(/^PG_STORAGE_WANTED/);
  expect(await refused({ directory: join(data, 'new') })).toMatch(
    /^PG_STORAGE_DIRECTORY: .* inside the current data/,
  );
  const space = join(disk, 'space');
  const { uid, gid } = await stat(disk);
  await mkdir(space);
  await chown(space, uid, gid);
  expect(await refused({ directory: disk })).toMatch(/^PG_STORAGE_DIRECTORY: .* contains files/);

  await real.stop(node);
  await rename(join(data, 'pg_wal'), space);
  await symlink(space, join(data, 'pg_wal'));
  await writeFile(join(data, 'pg_hba.conf'), 'host all all 127.0.0.1/32 scram-sha-256\n');
  await real.start(node);
  await real.ready(node);
  await set('recovery_min_apply_delay', '1h');
  await set('synchronous_standby_names', '*');
  await real.sql(node, "SELECT pg_create_physical_replication_slot('s' || i) FROM generate_series(1, 10) i");
  const all = await refused({ checksums: true });
  expect(all).toMatch(/^PG_STORAGE_LAYOUT: .*pg_wal, a link to/m);
  expect(all).toMatch(/^PG_STORAGE_SETTINGS: max_replication_slots is 10 .* at least 11/m);
  expect(all).toMatch(/^PG_STORAGE_SETTINGS: recovery_min_apply_delay/m);
  expect(all).toMatch(/^REPLICATION_LOGIN: .*no pg_hba.conf entry/m);
  expect(all).toMatch(/^PG_STORAGE_ANY_STANDBY/m);

  await symlink(join(data, '../current/bin/pg_controldata'), join(disk, 'pg_controldata'));
  await writeFile(join(data, 'postmaster.opts'), `${disk}/postgres "-D" "${data}"\n`);
  expect(await refused({ checksums: true })).toMatch(/^PG_STORAGE_PROGRAMS: .*pg_checksums/m);
  expect(await findStorageLeftovers(real.sample, node)).toEqual([]);
});
