import { existsSync, writeFileSync } from 'node:fs';
import {
  chmod,
  chown,
  lstat,
  mkdir,
  readdir,
  readFile,
  rename,
  stat,
  symlink,
  utimes,
  writeFile,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { NodeSpec } from '../../../../core/index.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { nobody, serverFixture, type ServerFixture } from './server-fixture.js';

let f: ServerFixture;
let copy: NodeSpec;
let target: string;
beforeEach(async () => {
  f = await serverFixture();
  await f.install();
  copy = f.host(f.node).scratch.node('copy');
  target = join(f.directory, 'node', 'rollgate', 'scratch-copy', 'data');
  await mkdir(join(f.dataDir, 'member', 'wal'), { recursive: true });
  await writeFile(join(f.dataDir, 'member', 'wal', '0.wal'), 'log');
  await writeFile(join(f.dataDir, 'db'), 'content');
  if (nobody) await chown(join(f.dataDir, 'db'), nobody.uid, nobody.gid);
});
afterEach(() => f.dispose());

const copyData = (ctx = f.ctx) => f.host(f.node).copies.copyTo(copy, f.launch(), ctx);
const everything = async (path: string) => {
  const names = (await readdir(path, { recursive: true })).sort();
  const facts = await Promise.all(
    ['', ...names].map(async (name) => {
      const s = await lstat(join(path, name));
      const time = s.isSymbolicLink() ? 0 : s.mtimeMs;
      return { name, uid: s.uid, gid: s.gid, mode: s.mode, size: s.isDirectory() ? 0 : s.size, time };
    }),
  );
  return facts;
};
const leftOvers = async () =>
  (await readdir(dirname(target))).filter((name) => name.includes('partial') || name.includes('replaced'));

test('R-FORM-1: preserves content, owners, modes and times, and leaves the original unchanged', async () => {
  await chmod(join(f.dataDir, 'member'), 0o500);
  await chmod(join(f.dataDir, 'db'), 0o640);
  await symlink('member/wal', join(f.dataDir, 'wal'));
  // Use whole seconds, because copying preserves an mtime only to about a microsecond.
  for (const [i, name] of ['', 'member', 'member/wal', 'member/wal/0.wal', 'db'].entries()) {
    await utimes(join(f.dataDir, name), 1_000_000 + i, 1_000_000 + i);
  }
  const original = await everything(f.dataDir);
  const beats: unknown[] = [];
  await copyData({ ...f.ctx, heartbeat: (details) => beats.push(details) });
  expect(await everything(target)).toEqual(original);
  expect(await everything(f.dataDir)).toEqual(original);
  expect(await readFile(join(target, 'wal', '0.wal'), 'utf8')).toBe('log');
  expect(beats).toContainEqual(expect.objectContaining({ copying: f.dataDir }));
  expect(await leftOvers()).toEqual([]);
  await chmod(join(f.dataDir, 'member'), 0o700);
  await chmod(join(target, 'member'), 0o700);
});

test('R-FORM-3: fully replaces an earlier partial or complete copy', async () => {
  await copyData();
  await writeFile(join(target, 'of-the-first-copy'), 'x');
  await mkdir(`${target}.rollgate-partial`);
  await writeFile(join(`${target}.rollgate-partial`, 'of-a-copy-cut-off'), 'x');
  await mkdir(`${target}.rollgate-replaced`);
  await copyData();
  expect((await readdir(target)).sort()).toEqual(['db', 'member']);
  expect(await leftOvers()).toEqual([]);
});

test('R-FORM-3: recovers from a crash between the two renames', async () => {
  await copyData();
  await rename(target, `${target}.rollgate-replaced`);
  expect(await f.host(copy).data.inspect(f.ctx)).toBeUndefined();
  await copyData();
  expect((await readdir(target)).sort()).toEqual(['db', 'member']);
  expect(await leftOvers()).toEqual([]);
});

test('R-SAGA-3: leaves nothing behind when canceled', async () => {
  const cancel = new AbortController();
  const seen: boolean[] = [];
  const heartbeat = () => {
    seen.push(existsSync(`${target}.rollgate-partial`));
    cancel.abort(new Error('cancelled by the operator'));
  };
  await expect(copyData({ ...f.ctx, signal: cancel.signal, heartbeat })).rejects.toThrow(
    'cancelled by the operator',
  );
  expect(seen).toContain(true);
  expect(existsSync(target)).toBe(false);
  expect(await leftOvers()).toEqual([]);
});

test('R-FORM-1: fails if the data changes during the copy', async () => {
  let changed = false;
  const heartbeat = () => {
    if (!changed) writeFileSync(join(f.dataDir, 'member', 'new'), 'x');
    changed = true;
  };
  const copying = copyData({ ...f.ctx, heartbeat });
  await expect(copying).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  await expect(copying).rejects.toThrow(`${f.dataDir} changed`);
  expect(existsSync(target)).toBe(false);
  expect(await leftOvers()).toEqual([]);
});

test('R-FORM-1: does not copy from a node that is or may be running', async () => {
  await f.host(f.node).lifecycle.start(f.launch(), f.ctx);
  await expect(copyData()).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  await f.host(f.node).lifecycle.stop(f.launch(), { timeoutMs: 5000, pollMs: 10 }, f.ctx);
  await writeFile(join(f.dataDir, 'server.pid'), 'not a pid');
  await expect(copyData()).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  expect(existsSync(target)).toBe(false);
});

test('R-FORM-1: does not replace a copy that a process is using', async () => {
  await copyData();
  await f.host(copy).software.install('1.0', await f.artifact('1.0'), f.launch(), f.ctx);
  await f.host(copy).lifecycle.start(f.launch(), f.ctx);
  try {
    await until('it writes', () => Promise.resolve(existsSync(join(target, 'server.pid'))));
    await expect(copyData()).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
    await expect(f.host(copy).copies.removeScratch(f.ctx)).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
    expect(existsSync(join(target, 'db'))).toBe(true);
  } finally {
    await f.host(copy).lifecycle.stop(f.launch(), { timeoutMs: 5000, pollMs: 10 }, f.ctx);
  }
  expect(existsSync(join(f.dataDir, 'server.pid'))).toBe(false);
});

test("R-SAFE-4: never overwrites another node's data", async () => {
  const place = join(f.directory, 'other');
  await mkdir(join(place, 'data'), { recursive: true });
  const other = { ...f.node, id: 'n-2', host: { ...f.node.host, directory: place } };
  const copying = () => f.host(f.node).copies.copyTo(other, f.launch(), f.ctx);
  await expect(copying()).rejects.toMatchObject({ code: 'HOST_PATH_REFUSED' });
  await f.host(other).data.moveAside('before', f.launch(), f.ctx);
  await copying();
  expect(await readFile(join(place, 'data', 'db'), 'utf8')).toBe('content');
});

test.each([
  ['outside', '../outside'],
  ['to an absolute path', '/etc'],
  ['outside and back in', '../data/member'],
  ['nowhere', 'none'],
])('R-FORM-1: rejects a symlink that points %s', async (_how, to) => {
  await mkdir(join(f.directory, 'node', 'outside'));
  await symlink(to, join(f.dataDir, 'link'));
  await expect(copyData()).rejects.toMatchObject({ code: 'HOST_PATH_REFUSED' });
  expect(existsSync(target)).toBe(false);
  expect(await leftOvers()).toEqual([]);
});

test('R-FORM-1: rejects a destination inside the data directory', async () => {
  const node = { ...f.node, host: { ...f.node.host, dataDir: join(f.directory, 'node') } };
  const copying = f.host(node).copies.copyTo(copy, f.launch(), f.ctx);
  await expect(copying).rejects.toMatchObject({ code: 'HOST_PATH_REFUSED' });
  expect((await stat(dirname(target))).isDirectory()).toBe(true);
  expect(existsSync(target)).toBe(false);
});
