import { existsSync, readdirSync, symlinkSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { EffectContext, HostLookup, NextStart } from '../../../../core/index.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { initialSyncOn } from '../../../../adapters/systems/etcd/growth/first-start.js';
import { settingOf, readUnitConfig } from '../../../../adapters/systems/etcd/growth/unit-settings.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';
import { installedNode } from '../../../support/machines/installed-node.js';
import { overrideHost } from '../../../support/hosts/overrides.js';

const ctx = (token: number): EffectContext => ({
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
  token,
});
const unit = {
  program: 'etcd',
  args: ['--name=e2', '--initial-cluster=all'],
  env: { ETCD_INITIAL_CLUSTER_STATE: 'new', ETCD_DISCOVERY_SRV: 'example.org', ETCD_SNAPSHOT_COUNT: '5' },
};

let stub: StubHost;
let host: HostLookup;
const first = (token = 5) => initialSyncOn(host(installedNode(stub, 'data', 'etcd')), ctx(token));
const at = (path: string): string => join(stub.directory, 'data', path);
const begun = async (): Promise<void> => {
  await first().start('7', unit, 'e1=a,e2=b');
  await expect.poll(() => existsSync(at('rollgate-joining-7/data/member')), { timeout: 30_000 }).toBe(true);
};

beforeEach(() => {
  stub = createStubHost();
  host = createInstalledHost();
  stub.write('data/proxy', '');
  stub.stand('etcd', 'env | grep ^ETCD_; mkdir -p "${2#*=}/member"; exec sleep 120');
});
afterEach(async () => {
  await first().discardAll();
  stub.remove();
});

test("R-FORM-5: starts with the unit's settings and current members, and commits idempotently", async () => {
  await begun();
  expect(stub.calls('etcd')[0]).toMatch(
    /^--name=e2 --data-dir=\S+ --initial-cluster=e1=a,e2=b --initial-cluster-state=existing /,
  );
  expect(await first().status('7')).toEqual({ state: 'syncing', logTail: 'ETCD_SNAPSHOT_COUNT=5' });
  await first().commit('7');
  await first().commit('7');
  expect(readdirSync(at('')).sort()).toEqual(['member', 'proxy']);
  await expect(first().start('8', unit, '')).rejects.toThrow('not prepared');
});

test('R-FORM-5: detects and discards a stalled start, but not with a stale fencing token', async () => {
  await begun();
  for (const name of ['config', 'lock', 'pid']) utimesSync(at(`rollgate-joining-7/${name}`), 1, 1);
  await expect(first(1).discardAll()).rejects.toMatchObject({ code: 'EFFECT_OVERTAKEN' });
  expect(await first().status('7')).toMatchObject({ state: 'stalled' });
  await first().discardAll();
  expect(readdirSync(at(''))).toEqual(['proxy']);
  await expect(first().commit('7')).rejects.toMatchObject({ code: 'HOST_UNKNOWN' });
});

test("R-FORM-5: parses a unit's settings as etcd does, or fails if they are unknown", async () => {
  symlinkSync('/bin/true', at('etcd'));
  const of = (command: string, unread: NextStart['unread'] = []) => {
    const nextStart = () => Promise.resolve({ command: command.split(' '), env: { ETCD_NAME: 'v' }, unread });
    return readUnitConfig(
      overrideHost(host, () => ({ lifecycle: { nextStart } }))(installedNode(stub, 'data', 'etcd')),
      ctx(5),
    );
  };
  expect((await of(`${at('etcd')} -name a --auto-tls --data-dir /a b`)).args).toEqual([
    '--name=a',
    '--auto-tls',
    '--data-dir=/a b',
  ]);
  expect(settingOf(await of(`/bin/bash -c GOMAXPROCS=$(nproc) ${at('etcd')}`), 'name')).toBe('v');
  await expect(of('etcd')).rejects.toThrow('etcd is a script');
  await expect(of('/usr/bin/docker run etcd')).rejects.toThrow('starts /usr/bin/docker');
  await expect(of('/usr/bin/etcd', [{ path: '/etc/etcd.env' }])).rejects.toThrow('read /etc/etcd.env');
});
