import { copyFile, chmod, mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { dataOf } from '../../../../lab/postgres/storage.js';
import { omitNodes } from '../../../../adapters/systems/postgres/clone/members.js';
import { realCluster } from './fixture.js';

it('R-PLAN-2: the history file of a promoted copy in the WAL archive blocks until it is removed', async () => {
  const real = await realCluster({ artifacts: [] });
  onTestFinished(() => real.dispose());
  const check = async () =>
    real.system.rehearse?.(omitNodes(real.cluster, 'pg-3'), { nodes: ['pg-2'], versions: [] }, real.ctx);
  const restoreWith = async (command: string): Promise<void> => {
    await real.sql('pg-2', `ALTER SYSTEM SET restore_command = '${command}'`);
    await real.sql('pg-2', 'SELECT pg_reload_conf()');
  };
  const archive = join(real.sample.directory, 'archive');
  const history = join(archive, '00000002.history');
  await mkdir(archive, { mode: 0o755 });
  await real.sql('pg-3', 'SELECT pg_promote()');
  await copyFile(join(dataOf(real.sample, 'pg-3'), 'pg_wal/00000002.history'), history);
  await chmod(history, 0o644);

  await restoreWith(`cp ${archive}/%f "%p"`);
  await expect.poll(check).toMatchObject([{ code: 'PG_FOREIGN_TIMELINE', node: 'pg-2' }]);
  expect((await readdir(join(dataOf(real.sample, 'pg-2'), 'pg_wal'))).join()).not.toMatch(/rollgate|history/);
  await rm(history);
  expect(await check()).toEqual([]);

  await restoreWith('no-such-tool %f %p');
  await expect.poll(check).toMatchObject([{ code: 'PG_START_UNTRIED', node: 'pg-2' }]);
});
