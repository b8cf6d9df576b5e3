import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join, relative } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readState, writeState } from '../../../worker/embedded/state.js';
import { inCheckout } from '../../../lab/checkout.js';
import { createSampleCluster } from '../../../lab/postgres/cluster.js';
import { connectLoopback } from '../../../adapters/temporal/connection.js';
import { expectGone, newUser, pidsOf } from './fixture.js';

it('replaces crashed processes, leaves none behind, and avoids a port or PID that was reused', async () => {
  const { home, env, directory, succeed, status } = await newUser();
  await writeFile(join(home, 'busctl'), '#!/bin/sh\necho b true\n', { mode: 0o755 });
  const { stderr } = await succeed('list --embedded', {
    XDG_SESSION_ID: '1',
    PATH: `${home}:${env.PATH ?? ''}`,
  });
  expect(stderr).toContain('KillUserProcesses');
  const { pids, address } = await status();
  const { connection, namespace } = connectLoopback(address);
  const { config } = await connection.workflowService.describeNamespace({ namespace });
  await connection.close();
  expect(Number(config?.workflowExecutionRetentionTtl?.seconds)).toBe(90 * 86_400);
  // This header byte is 2 in WAL mode, which shows that the server applies the pragmas.
  expect((await readFile(join(directory, 'temporal.db')))[18]).toBe(2);

  for (const pid of [Number(pids.workers[0]), Number(pids.server)]) {
    process.kill(pid, 'SIGKILL');
    await expect.poll(async () => pidsOf(await status()).filter((other) => other !== pid)).toHaveLength(4);
  }
  const restarted = await status();
  expect(restarted.address).toBe(address);
  process.kill(pids.supervisor, 'SIGKILL');
  await expectGone(pidsOf(restarted));

  const state = await readState(directory);
  expect(state.databaseVersion).toMatch(/^\d+\.\d+\.\d+$/);
  await writeState(directory, { ...state, server: { pid: process.pid, token: 'before the reboot' } });
  let connections = 0;
  const other = createServer(() => connections++).listen(state.port, '127.0.0.1');
  onTestFinished(() => void other.close());
  await once(other, 'listening');
  await succeed('list --embedded');
  expect((await status()).address).not.toBe(address);
  expect(connections).toBe(0);
});

it('keeps running for a waiting run, and keeps its password and codec', async () => {
  const sample = await createSampleCluster();
  onTestFinished(() => sample.destroy());
  const { home, rollgate, succeed, status } = await newUser();
  await writeFile(join(home, 'cluster.yaml'), sample.yaml.replace(/file:\S+password/, 'env:PGPASSWORD'));
  const spec = { cluster: 'sample', to: '17.10', approvals: { before: ['start'] } };
  const apiVersion = /apiVersion: (\S+)/.exec(sample.yaml)?.[1];
  await writeFile(
    join(home, 'upgrade.yaml'),
    JSON.stringify({ apiVersion, kind: 'RollingUpgrade', metadata: { name: 'minor' }, spec }),
  );
  await succeed('start -f cluster.yaml -f upgrade.yaml --embedded', {
    PGPASSWORD: (await readFile(join(sample.directory, 'password'), 'utf8')).trim(),
    ROLLGATE_CODEC: relative(home, inCheckout('test/support/codec.mjs')),
    ROLLGATE_EMBEDDED_IDLE: '1ms',
  });
  const before = await status();
  const other = { PGPASSWORD: 'for another cluster' };
  expect((await rollgate('watch sample --exit-on-approval', other)).code).toBe(5);
  expect((await rollgate('doctor -f cluster.yaml', other)).stdout).toMatch(/PGPASSWORD[^]*--task-queue/);
  expect((await rollgate('list --task-queue other --plugin missing.mjs')).stderr).toContain('PLUGIN_REFUSED');
  await succeed('doctor -f cluster.yaml');
  expect((await status()).pids).toEqual(before.pids);
  await succeed('abort sample');
  await expectGone(pidsOf(before));
});
