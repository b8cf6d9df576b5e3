import { mkdirSync, readdirSync, renameSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { EffectContext, HostLookup, LaunchSpec, ModeRecord, NodeSpec } from '../../../../core/index.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';
import { installedNode } from '../../../support/machines/installed-node.js';

const ctx = (token = 5): EffectContext => ({
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
  token,
});
const launch: LaunchSpec = { executable: 'sleep', args: [], env: {}, stopSignal: 'SIGTERM', pidFile: 'pid' };
const preparing: ModeRecord = {
  mode: 'preparing',
  checkpoint: 'cleared',
  runId: 'r-1',
  at: '2026-01-01T00:00:00Z',
  resumeHint: 'go on',
};

let stub: StubHost;
let host: HostLookup;
let node: NodeSpec;
const at = (path: string): string => join(stub.directory, path);
const fill = (path: string): void => {
  mkdirSync(at(`${path}/base`), { recursive: true });
  writeFileSync(at(`${path}/VERSION`), 'x'.repeat(10_000));
};
const aside = (token?: number) => host(node).data.moveAside('old', launch, ctx(token));

beforeEach(() => {
  stub = createStubHost();
  stub.stand('systemctl', 'echo 0');
  host = createInstalledHost();
  node = installedNode(stub, 'data', 'db');
});
afterEach(() => stub.remove());

test('R-FORM-5: stores the mode file next to the data and does not start in preparing mode', async () => {
  expect(await host(node).data.readMode(ctx())).toBeUndefined();
  await host(node).data.writeMode(preparing, ctx());
  await host(node).data.writeMode({ ...preparing, at: '2026-02-02T00:00:00Z' }, ctx());
  await expect(host(node).data.writeMode(undefined, ctx(1))).rejects.toMatchObject({
    code: 'EFFECT_OVERTAKEN',
  });
  expect(await host(node).data.readMode(ctx())).toEqual(preparing);
  await expect(host(node).lifecycle.start(launch, ctx())).rejects.toMatchObject({ code: 'HOST_PREPARING' });
  await host(node).data.writeMode(undefined, ctx());
  expect(await host(node).data.readMode(ctx())).toBeUndefined();
  writeFileSync(at('data.rollgate-mode.json'), '{');
  await expect(host(node).lifecycle.start(launch, ctx())).rejects.toMatchObject({ code: 'FORMAT_UNKNOWN' });
});

test('R-FORM-5: a node without data is stopped, unless its service runs or its disk is missing', async () => {
  const kind = async (of = node) => (await host(of).lifecycle.status(launch, ctx())).kind;
  expect(await kind()).toBe('stopped');
  const tool = { artifact: '', executable: 'true', args: [], timeoutMs: 5000 };
  expect(await host(node).exec.run(tool, ctx())).toMatchObject({ code: 0 });
  expect(await kind(installedNode(stub, 'disk/data', 'db'))).toBe('unknown');
  symlinkSync(at('disk/data'), at('data'));
  expect(await kind()).toBe('unknown');
  await expect(host(node).data.inspect(ctx())).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
  rmSync(at('data'));
  stub.stand('systemctl', `echo ${process.pid}`);
  expect(await kind()).toBe('unknown');
});

test('R-FORM-5: creates a data directory and moves it aside idempotently', async () => {
  await host(node).data.create(ctx());
  expect(statSync(at('data')).mode & 0o777).toBe(0o700);
  fill('data');
  await expect(aside(1)).rejects.toMatchObject({ code: 'EFFECT_OVERTAKEN' });
  expect([await aside(), await aside()]).toEqual([at('data.old'), at('data.old')]);
  expect(await host(node).data.inspect(ctx())).toBeUndefined();
  fill('data');
  await expect(aside()).rejects.toMatchObject({ code: 'HOST_PATH_REFUSED' });
});

test('R-FORM-5: preserves a symlink and keeps the data on the same disk', async () => {
  fill('disk/real');
  symlinkSync(at('disk/real'), at('data'));
  expect((await host(node).data.inspect(ctx()))?.bytes).toBeGreaterThanOrEqual(10_000);
  expect(await aside()).toBe(at('disk/real.old'));
  expect(readdirSync(at('disk/real.old')).sort()).toEqual(['VERSION', 'base']);
  expect(await host(node).data.inspect(ctx())).toMatchObject({ empty: true });
});

test('R-FORM-5: keeps the records in a mount point and resumes an interrupted move', async () => {
  stub.stand('mountpoint', 'true');
  node = { ...node, host: { ...node.host, record: at('data/.rollgate') } };
  fill('data');
  mkdirSync(at('data/lost+found'));
  await host(node).data.writeMode(preparing, ctx());
  mkdirSync(at('data/.rollgate/data.old.part'));
  renameSync(at('data/VERSION'), at('data/.rollgate/data.old.part/VERSION'));
  await host(node).files.write('bar', '', ctx());
  const to = await host(node).data.moveAside('old', launch, ctx(), 'bar');
  expect(readdirSync(to).sort()).toEqual(['VERSION', 'base']);
  expect(readdirSync(at('data')).sort()).toEqual(['.rollgate', 'bar', 'lost+found']);
  await host(node).files.remove('bar', ctx());
  expect(await aside()).toBe(to);
  expect(await host(node).data.inspect(ctx())).toMatchObject({ empty: true });
  expect(await host(node).data.readMode(ctx())).toEqual(preparing);
});

test('R-FORM-5: stops a unit that is waiting to restart', async () => {
  stub.login(String(node.host['user']), 0);
  const bare: LaunchSpec = { executable: 'sleep', args: [], env: {}, stopSignal: 'SIGTERM' };
  const stop = () => host(node).lifecycle.stop(bare, { timeoutMs: 5000, pollMs: 10 }, ctx());
  await stop();
  expect(stub.calls('systemctl').join()).not.toContain('stop');
  stub.stand('systemctl', 'case "$*" in *ActiveState*) echo activating ;; *) echo 0 ;; esac');
  await stop();
  expect(stub.calls('systemctl').join()).toContain('stop --no-block db');
});
