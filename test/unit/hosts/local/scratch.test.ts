import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, stat, symlink, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { NodeSpec } from '../../../../core/index.js';
import { LocalHostSettings } from '../../../../adapters/hosts/local/settings.js';
import { nobody, runAs, serverFixture, type ServerFixture } from './server-fixture.js';

let f: ServerFixture;
let record: string;
beforeEach(async () => {
  f = await serverFixture();
  record = join(f.directory, 'node', 'rollgate');
});
afterEach(() => f.dispose());

const scratch = (name = 'seed') => f.host(f.node).scratch.node(name);
const remove = (node: NodeSpec) => f.host(node).copies.removeScratch(f.ctx);
const refused = { code: 'HOST_PATH_REFUSED' };

test('R-FORM-1: a scratch node inherits the host and user, and is located in the record directory', () => {
  const node = { ...f.node, host: { ...f.node.host, dataDir: join(f.directory, 'elsewhere') } };
  const made = f.host(node).scratch.node('seed');
  expect(made).toEqual({
    ...f.node,
    id: 'n-1-seed',
    host: { ...f.node.host, directory: join(record, 'scratch-seed') },
  });
  expect(LocalHostSettings.parse(made.host).runAs).toBe(runAs);
  expect(NodeSpec.parse(made)).toEqual(made);
  expect(existsSync(record)).toBe(false);
});

test('scratch node IDs stay valid and unique for long node IDs', () => {
  const ids = ['x', 'y'].map(
    (last) => f.host({ ...f.node, id: `${'a.'.repeat(31)}${last}` }).scratch.node('seed').id,
  );
  expect(new Set(ids).size).toBe(2);
  for (const id of ids) expect(NodeSpec.shape.id.parse(id)).toMatch(/-seed$/);
});

test.each(['', '..', '../x', 'a/b', 'A', 'a b', '-a', 'a'.repeat(40)])(
  'R-SAFE-2: rejects the scratch name %j',
  (name) => {
    expect(() => scratch(name)).toThrow(expect.objectContaining(refused));
  },
);

test('R-FORM-1: a scratch node is initially stopped and has a normal lifecycle', async () => {
  const node = scratch();
  expect(await f.host(node).lifecycle.status(f.launch(), f.ctx)).toMatchObject({ kind: 'stopped' });
  await f.host(node).lifecycle.stop(f.launch(), { timeoutMs: 1000, pollMs: 10 }, f.ctx);
  expect(await f.host(node).data.readMode(f.ctx)).toBeUndefined();
  expect(existsSync(record)).toBe(false);

  await f.host(node).software.install('1.0', await f.artifact('1.0'), f.launch(), f.ctx);
  await f.host(node).data.create(f.ctx);
  await f.host(node).lifecycle.start(f.launch(), f.ctx);
  expect(await f.host(node).lifecycle.status(f.launch(), f.ctx)).toMatchObject({ kind: 'running' });
  expect(await f.host(f.node).lifecycle.status(f.launch(), f.ctx)).toMatchObject({ kind: 'stopped' });
  await f.host(node).lifecycle.stop(f.launch(), { timeoutMs: 5000, pollMs: 10 }, f.ctx);
  for (let i = 0; i < 2; i++) await remove(node);
  expect(await readdir(record)).toEqual(['journal.ndjson']);
  expect(await f.actions()).toEqual(['remove-scratch']);
});

test("R-SAFE-2: the node's user can create scratch files but cannot replace rollgate's records", async () => {
  const node = scratch();
  await f.host(node).data.create(f.ctx);
  const directory = join(record, 'scratch-seed');
  const asUser = (script: string) =>
    execFileSync('sh', ['-c', script], { cwd: directory, stdio: 'pipe', ...nobody });
  asUser('echo x > made');
  if (nobody) {
    expect(() => asUser('mv rollgate elsewhere')).toThrow(/not permitted/);
    expect((await stat(join(directory, 'made'))).uid).toBe(nobody.uid);
  }
  await remove(node);
  expect(existsSync(directory)).toBe(false);
});

test('R-SAGA-1: finishes an interrupted removal', async () => {
  await f.host(scratch()).data.create(f.ctx);
  await rename(join(record, 'scratch-seed'), join(record, '.removing-scratch-seed'));
  await remove(scratch());
  expect(await readdir(record)).toEqual(['journal.ndjson']);

  await f.host(scratch()).data.create(f.ctx);
  await mkdir(join(record, '.removing-scratch-seed', 'data'), { recursive: true });
  await remove(scratch());
  expect(await readdir(record)).toEqual(['journal.ndjson']);
});

test('R-SAFE-2: only scratch directories are removed', async () => {
  await writeFile(join(f.dataDir, 'x'), 'yours');
  const named = (directory: string, more = {}) => ({
    ...f.node,
    host: { kind: 'local', directory, ...more },
  });
  await mkdir(join(f.directory, 'node', 'scratch-seed'));
  await mkdir(join(record, 'other'), { recursive: true });
  await mkdir(join(record, 'scratch-seed'), { recursive: true });
  for (const node of [
    f.node,
    named(join(f.directory, 'node', 'scratch-seed')),
    named(join(record, 'other')),
    named(record),
    named(join(record, 'scratch-..')),
    named(join(record, 'scratch-seed', '..', '..')),
    named(join(record, 'scratch-seed'), { dataDir: f.dataDir }),
  ]) {
    await expect(remove(node)).rejects.toMatchObject(refused);
  }
  expect(await readdir(f.dataDir)).toEqual(['x']);
  expect((await readdir(record)).sort()).toEqual(['other', 'scratch-seed']);
});

test.each(['the scratch directory', 'the record'])(
  'R-SAFE-2: neither writes nor deletes if %s is a symlink to another location',
  async (which) => {
    const outside = join(f.directory, 'outside');
    await mkdir(join(outside, 'scratch-seed'), { recursive: true });
    await writeFile(join(outside, 'scratch-seed', 'x'), 'not yours');
    if (which === 'the record') await symlink(outside, record);
    else {
      await mkdir(record);
      await symlink(join(outside, 'scratch-seed'), join(record, 'scratch-seed'));
    }
    await expect(remove(scratch())).rejects.toMatchObject(refused);
    await expect(f.host(scratch()).data.create(f.ctx)).rejects.toMatchObject(refused);
    expect(await readdir(join(outside, 'scratch-seed'))).toEqual(['x']);
  },
);

test('R-SAFE-2: removes symlinks in a scratch directory without following them', async () => {
  await f.host(scratch()).data.create(f.ctx);
  await writeFile(join(f.dataDir, 'x'), 'yours');
  await symlink(f.dataDir, join(record, 'scratch-seed', 'data', 'link'));
  await remove(scratch());
  expect(await readdir(f.dataDir)).toEqual(['x']);
});

test("R-SAGA-1: creates no scratch directory if the node's directory is missing", async () => {
  const node = { ...f.node, host: { kind: 'local', directory: join(f.directory, 'not-mounted') } };
  const making = f.host(f.host(node).scratch.node('seed')).data.create(f.ctx);
  await expect(making).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  expect(existsSync(dirname(join(f.directory, 'not-mounted', 'x')))).toBe(false);
});
