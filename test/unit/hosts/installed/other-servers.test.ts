import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { LaunchSpec } from '../../../../core/index.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { installedNode } from '../../../support/machines/installed-node.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';

const launch: LaunchSpec = { executable: 'redis-server', args: [], env: {}, stopSignal: 'SIGTERM' };

let stub: StubHost;
beforeEach(() => {
  stub = createStubHost();
  stub.stand(
    'systemctl',
    'case "$*" in *"-p Id"*) echo redis-server@a.service ;; *MainPID*) echo 0 ;; *) exit 1 ;; esac',
  );
  stub.stand(
    'dpkg-query',
    'case "$*" in -L*) echo /usr/bin/redis-server ;; *) [ "$2" = "*/systemd/system/redis-server.service" ] ;; esac',
  );
  for (const name of ['ps', 'ss', 'rpm']) stub.stand(name);
});
afterEach(() => stub.remove());

async function preflight(host = {}, code = 'PACKAGE_SHARED', executable = launch.executable) {
  const standard = installedNode(stub, 'home', 'redis-server@a');
  const node = { ...standard, host: { ...standard.host, ...host } };
  const unverified: string[] = [];
  const ctx = {
    signal: new AbortController().signal,
    heartbeat: () => undefined,
    runId: 'r-1',
    reportUnverified: (what: string) => void unverified.push(what),
  };
  const found = await createInstalledHost()(node).lifecycle.preflight?.({ ...launch, executable }, {}, ctx, {
    members: [node],
  });
  return { obstacles: found?.filter((obstacle) => obstacle.code === code), unverified };
}

test('R-PLAN-5: the checks of a host with apt do not run rpm, which would create a database', async () => {
  expect(await preflight()).toEqual({ obstacles: [], unverified: [] });
  expect(stub.calls('rpm')).toEqual([]);
});

test.each([
  ['redis-server', /would also restart service redis-server on its host/],
  ['redis-server@b', /would also replace the binary of other servers on its host: redis-server@b/],
])('R-PLAN-5: reports the server in %s, which uses the same package', async (unit, message) => {
  stub.stand('ps', `echo ${unit}.service /usr/bin/redis-server 127.0.0.1:6380`);
  expect((await preflight()).obstacles?.map((obstacle) => obstacle.message)).toEqual([
    expect.stringMatching(message),
  ]);
});

test.each([
  ['ps', 'exit 1', 'whether other servers use the binary of n-1'],
  ['ss', 'exit 1', 'whether service redis-server@a runs the server of n-1'],
  ['ss', 'echo LISTEN 0 511 127.0.0.1:1', 'whether service redis-server@a runs the server of n-1'],
])('R-PLAN-5: a check is not verified if %s runs "%s"', async (program, script, what) => {
  stub.stand(program, script);
  expect(await preflight()).toEqual({ obstacles: [], unverified: [what] });
});

test.each([
  { kind: 'file', path: '/opt/redis/redis-server' },
  { kind: 'directory', link: '/opt/redis' },
  { kind: 'dnf', name: 'redis' },
])('R-PLAN-5: reports only the servers of the same $kind installation', async (installation) => {
  stub.stand('rpm', 'echo /opt/redis/redis-server');
  stub.stand('ps', 'echo b.service /opt/redis/redis-server; echo c.service /opt/redis-6/redis-server');
  expect((await preflight({ package: installation })).obstacles?.map(({ message }) => message)).toEqual([
    expect.stringContaining('other servers on its host: b.'),
  ]);
});

test.each([
  ['redis-server@a', []],
  ['redis-server@b', [expect.stringContaining('belongs to service redis-server@b')]],
])("R-PLAN-5: checks that the node's service has its port if %s listens there", async (unit, messages) => {
  stub.stand('ss', `echo LISTEN 0 511 127.0.0.1:1 cgroup:/system.slice/${unit}.service`);
  stub.stand(
    'systemctl',
    `case "$*" in *"-p Id"*) echo redis-server@a.service ;; *MainPID*) echo ${process.pid} ;; *) exit 1 ;; esac`,
  );
  const executable = readFileSync(`/proc/${process.pid}/comm`, 'utf8').trim();
  const { obstacles } = await preflight({}, 'HOST_SERVICE', executable);
  expect(obstacles?.map(({ message }) => message)).toEqual(messages);
});
