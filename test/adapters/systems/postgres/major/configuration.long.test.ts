import { spawn } from 'node:child_process';
import { appendFile, mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Side } from '../../../../../core/index.js';
import { startAgain, until } from '../../../../../lab/postgres/sample-cluster.js';
import { createMigration } from '../../../../../adapters/systems/postgres/major/migration.js';
import { createCutoverPair, type CutoverPair } from './cutover/cutover-pair.js';

/* The tests share one pair of clusters and run in order. */

let two: CutoverPair;
beforeAll(async () => {
  two = await createCutoverPair({ version: '14.23' });
});
afterAll(() => two.destroy());

async function restartWith(side: Side, ...lines: string[]): Promise<void> {
  const [file] = await two.sql<{ config_file: string }>(side, 'SHOW config_file');
  await appendFile(file?.config_file ?? '', `\n${lines.join('\n')}\n`);
  await two.sample[side].stop();
  await startAgain(two.sample[side], two.pair[side].nodes[0]?.id ?? '');
  await until('the server is up', async () => (await two.sql(side, 'SELECT')).length === 1);
}
const inspect = () => createMigration(two.sessions).inspect(two.pair, two.ctx);
const blockers = async (code: RegExp) => (await inspect()).obstacles.filter((o) => code.test(o.code));
const followUps = () => createMigration(two.sessions).followUps?.(two.pair, two.ctx);

it('R-MIG-4: a setting that is not on the reviewed list must be equal on both clusters', async () => {
  expect(await blockers(/SETTINGS/)).toEqual([]);
  const needed = ["app.jwt_secret = 'hunter2'", 'track_commit_timestamp = on'];
  await restartWith('source', ...needed, 'work_mem = 9MB', 'vacuum_defer_cleanup_age = 1');
  const found = await blockers(/SETTINGS/);
  expect(found).toMatchObject([
    {
      acceptAs: 'server-settings',
      message: expect.stringMatching(/app\.jwt_secret.*track_commit_timestamp/) as string,
    },
  ]);
  expect(found[0]?.message).not.toMatch(/hunter2|work_mem|vacuum_defer/);
  await restartWith('destination', ...needed);
  expect(await blockers(/SETTINGS/)).toEqual([]);
});

it('R-MIG-4: if the source archives its WAL, the destination needs a separate archive', async () => {
  const archiveTo = (name: string) => ['archive_mode = on', `archive_command = 'cp %p ../${name}-%f'`];
  await restartWith('source', ...archiveTo('old'));
  expect(await blockers(/ARCHIVE/)).toMatchObject([{ code: 'PG_NO_ARCHIVE' }]);
  expect(await followUps()).toMatchObject([{ command: expect.stringMatching(/archive_mode/) as string }]);
  await restartWith('destination', ...archiveTo('old'));
  expect(await blockers(/ARCHIVE/)).toMatchObject([{ code: 'PG_SAME_ARCHIVE' }]);
  await restartWith('destination', ...archiveTo('new'));
  expect(await blockers(/ARCHIVE|SETTINGS/)).toEqual([]);
  expect(await followUps()).toEqual([]);
});

it('R-MIG-4: the archiver of the destination is tested', async () => {
  const verifyWith = async (command: string) => {
    await restartWith('destination', 'archive_mode = on', `archive_command = '${command}'`);
    return createMigration(two.sessions).verifyArchiving?.(two.pair, two.ctx);
  };
  for (const command of ['false', 'cp %p missing/%f'])
    expect(await verifyWith(command)).toMatchObject([{ code: 'ARCHIVING_FAILED' }]);
  for (const disabled of ['', '/bin/true'])
    expect(await verifyWith(disabled)).toMatchObject([{ code: 'ARCHIVING_FAILED' }]);
  expect(
    await createMigration(two.sessions).verifyArchiving?.(two.pair, two.ctx, { mayLackArchiver: true }),
  ).toEqual([]);
  expect(await verifyWith('cp %p archived-%f')).toEqual([]);
});

it('R-MIG-4: the plan and the summary name a streaming backup of the source', async () => {
  const { host, port, password } = two.sample.source.connection('pg-1');
  await two.sql('source', `ALTER ROLE replicator PASSWORD '${password}'`);
  const directory = await mkdtemp(join(two.sample.source.directory, 'wal-'));
  const receiver = spawn(
    join(two.pair.source.artifacts['14.23']?.path ?? '', 'bin/pg_receivewal'),
    ['-D', directory, '-d', `host=${host} port=${port} user=replicator application_name=barman`],
    { env: { PGPASSWORD: password }, stdio: 'inherit' },
  );
  onTestFinished(() => void receiver.kill('SIGKILL'));
  await expect.poll(followUps).toMatchObject([{ what: expect.stringMatching(/barman/) as string }]);
  expect((await inspect()).notes?.join()).toMatch(/barman/);
});

it('R-MIG-4: the plan and the summary report the loss of synchronous replication', async () => {
  await restartWith('source', "synchronous_standby_names = 'standby'");
  expect((await inspect()).notes?.join()).toMatch(/synchronous replication/);
  expect(await followUps()).toMatchObject([
    { command: expect.stringMatching(/synchronous_standby_names/) as string },
  ]);
});
