import { writeFileSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { ModeRecord } from '../../../../core/index.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { serverFixture, type ServerFixture } from './server-fixture.js';

let f: ServerFixture;
beforeEach(async () => {
  f = await serverFixture();
  await f.install();
});
afterEach(() => f.dispose());

const status = () => f.host(f.node).lifecycle.status(f.launch(), f.ctx);
const start = () => f.host(f.node).lifecycle.start(f.launch(), f.ctx);
const stop = () => f.host(f.node).lifecycle.stop(f.launch(), { timeoutMs: 5000, pollMs: 10 }, f.ctx);
const write = (record: ModeRecord | undefined) => f.host(f.node).data.writeMode(record, f.ctx);
const file = () => `${f.dataDir}.rollgate-mode.json`;
const preparing: ModeRecord = {
  mode: 'preparing',
  checkpoint: 'snapshot-saved',
  runId: 'run-7',
  at: '2024-01-02T03:04:05.000Z',
  resumeHint: 'rollgate form init -f cluster.yaml',
};

test('R-FORM-2: idempotently writes and removes the mode file next to the data directory', async () => {
  expect(await f.host(f.node).data.readMode(f.ctx)).toBeUndefined();
  for (const at of [preparing.at, '2024-01-02T09:00:00.000Z']) await write({ ...preparing, at });
  expect(await f.host(f.node).data.readMode(f.ctx)).toEqual(preparing);
  expect(JSON.parse(await readFile(file(), 'utf8'))).toEqual(preparing);
  expect(await readdir(f.dataDir)).toEqual([]);

  await write({ ...preparing, mode: 'seeded', checkpoint: 'seeded-finalized' });
  for (let i = 0; i < 2; i++) await write(undefined);
  expect(await f.host(f.node).data.readMode(f.ctx)).toBeUndefined();
  expect((await f.journal()).slice(1)).toMatchObject([
    { action: 'mode', detail: { mode: 'preparing', checkpoint: 'snapshot-saved' } },
    { action: 'mode', detail: { mode: 'seeded', checkpoint: 'seeded-finalized' } },
    { action: 'mode', detail: { mode: 'standalone', checkpoint: null } },
  ]);
});

test('R-FORM-2: finds the mode file if the data path has a trailing slash', async () => {
  const node = { ...f.node, host: { ...f.node.host, dataDir: `${f.dataDir}/` } };
  await write(preparing);
  expect(await f.host(node).data.readMode(f.ctx)).toEqual(preparing);
});

test('R-FORM-2: ignores and replaces a partial temporary file from a crash', async () => {
  const temporary = join(f.directory, 'node', '.data.rollgate-mode.json.rollgate-tmp');
  await write(preparing);
  await writeFile(temporary, '{ "mode": "clus');
  expect(await f.host(f.node).data.readMode(f.ctx)).toEqual(preparing);
  const cluster: ModeRecord = { ...preparing, mode: 'cluster', checkpoint: 'served' };
  await write(cluster);
  expect(await f.host(f.node).data.readMode(f.ctx)).toEqual(cluster);
  expect(await readdir(join(f.directory, 'node'))).not.toContain('.data.rollgate-mode.json.rollgate-tmp');
});

test('R-FORM-2: does not start a node in preparing mode, and reports the resume command', async () => {
  await write(preparing);
  await expect(start()).rejects.toMatchObject({ code: 'HOST_PREPARING', remedy: preparing.resumeHint });
  await expect(start()).rejects.toThrow(/run-7.*preparing.*snapshot-saved/);
  expect(await status()).toMatchObject({ kind: 'stopped' });
  expect(await f.actions()).toEqual(['install', 'mode']);
});

test.each(['seeded', 'cluster'] as const)('R-FORM-2: starts a node in %s mode', async (mode) => {
  await write({ ...preparing, mode });
  await start();
  expect(await status()).toMatchObject({ kind: 'running' });
});

const strange: [string, () => Promise<void>][] = [
  ['empty', () => writeFile(file(), '')],
  ['truncated', () => writeFile(file(), JSON.stringify(preparing).slice(0, 40))],
  ['set to an unknown mode', () => writeFile(file(), JSON.stringify({ ...preparing, mode: 'x' }))],
  ['extended with an unknown key', () => writeFile(file(), JSON.stringify({ ...preparing, more: 1 }))],
  [
    'missing its checkpoint',
    () => writeFile(file(), JSON.stringify({ ...preparing, checkpoint: undefined })),
  ],
  ['a directory', () => mkdir(file())],
  ['a link', () => symlink('elsewhere', file())],
];
test.each(strange)('R-FORM-2: does not start a node whose mode file is %s', async (_what, make) => {
  await make();
  const named = { code: 'FORMAT_UNKNOWN', message: expect.stringContaining(file()) as unknown };
  await expect(f.host(f.node).data.readMode(f.ctx)).rejects.toMatchObject(named);
  await expect(start()).rejects.toMatchObject(named);
  await expect(write(undefined)).rejects.toMatchObject(named);
  await expect(write(preparing)).rejects.toMatchObject(named);
  expect(await status()).toMatchObject({ kind: 'stopped' });
  expect(await f.actions()).toEqual(['install']);
});

test('R-FORM-2: does not assume standalone mode if the parent directory is missing', async () => {
  const node = { ...f.node, host: { ...f.node.host, dataDir: join(f.directory, 'not-mounted', 'data') } };
  await expect(f.host(node).data.readMode(f.ctx)).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
});

test('R-FORM-2: a start that races with a mode change either fails or is visible to the writer', async () => {
  let refused = 0;
  for (let delay = 0; delay < 24; delay += 2) {
    const starting = start().then(
      () => 'started',
      (error: unknown) => error,
    );
    await sleep(delay);
    await write(preparing);
    const seen = await status();
    const result = await starting;
    if (result === 'started') {
      // The start passed its last mode check first, so the writer of the mode must see the process.
      expect(seen.kind).toBe('running');
      await stop();
    } else {
      refused++;
      expect(result).toMatchObject({ code: 'HOST_PREPARING' });
      await until('it is withdrawn', async () => (await status()).kind === 'stopped');
    }
    await sleep(50);
    expect((await status()).kind).toBe('stopped');
    await write(undefined);
  }
  expect(refused).toBeGreaterThan(0);
});

test('R-FORM-2: terminates a launched process if preparing mode is set during the start', async () => {
  // The journal reads the clock after the process is spawned and before the mode is checked again.
  let launched = false;
  const host = createLocalHost({
    now: () => {
      launched = true;
      writeFileSync(file(), JSON.stringify(preparing));
      return new Date();
    },
  });
  await expect(host(f.node).lifecycle.start(f.launch(), f.ctx)).rejects.toMatchObject({
    code: 'HOST_PREPARING',
  });
  expect(launched).toBe(true);
  await until('it is withdrawn', async () => (await status()).kind === 'stopped');
  await rm(file());
  expect(await f.actions()).toEqual(['install', 'start']);
});
