import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { EffectContext } from '../../../../core/index.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { createStubHost, type StubHost } from '../../../support/machines/stub-host.js';
import { installedNode } from '../../../support/machines/installed-node.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
};
const usual = '10.0.0.0/24 dev eth0 proto kernel scope link src 10.0.0.1';
const running = readFileSync('/proc/self/comm', 'utf8').trim();

let stub: StubHost;
beforeEach(() => {
  stub = createStubHost();
  stub.login('rollgate', 1000);
  stub.write('route', `${usual} \n`);
  // Simulate a host with one route. Like the kernel, the fake omits settings whose value is 0.
  stub.stand(
    'ip',
    `if [ "$3" = get ]; then cat "$desk/route"; exit; fi
     shift 2; echo "$*" | sed 's/ quickack 0//' >"$desk/route"`,
  );
});
afterEach(() => stub.remove());

const enableQuickack = (program = running) =>
  createInstalledHost()(installedNode(stub, 'data', 'etcd')).network.enableQuickack(
    { program, peers: ['10.0.0.2', '10.0.0.3'], forMs: 2000 },
    ctx,
  );
const changes = (): string[] => stub.calls('ip').filter((call) => call.startsWith('route change'));

test('sets quickack once per route, and the host restores the route automatically', async () => {
  expect(await enableQuickack()).toBe('borrowed');
  await until('it is given back', () => Promise.resolve(changes().length === 2));
  expect(changes()).toEqual([`route change ${usual} quickack 1`, `route change ${usual} quickack 0`]);
});

test('preserves concurrent changes to the route', async () => {
  await enableQuickack();
  stub.write('route', `${usual} metric 50 quickack 1\n`);
  await until('it is given back', () => Promise.resolve(stub.read('route') === `${usual} metric 50\n`));
});

test('retries a failed restore and then logs it to syslog', async () => {
  stub.stand('logger', ':');
  await enableQuickack();
  stub.stand('ip', `[ "$3" = get ] || { echo 'busy' >&2; exit 2; }; cat "$desk/route"`);
  await until('it is logged', () => Promise.resolve(stub.calls('logger').length > 0));
  expect(stub.calls('logger').join()).toContain(`${usual} quickack 1: busy`);
  expect(changes()).toHaveLength(4);
});

test.each([
  ['already has quickack', `${usual} quickack 1`],
  ['has several hops', 'default proto bgp\n\tnexthop via 10.0.0.9 dev eth0\n\tnexthop via 10.0.1.9 dev eth1'],
  ['uses a nexthop object', 'default nhid 10 via 10.0.0.9 dev eth0'],
  ['has unsupported settings', `${usual} mtu lock 1400`],
])('skips a route that %s', async (_, route) => {
  stub.write('route', `${route}\n`);
  expect(await enableQuickack()).toBe('not-needed');
  expect(changes()).toEqual([]);
});

test('changes nothing if the process is not running or sudo denies the command', async () => {
  expect(await enableQuickack('no-such-program')).toBe('not-needed');
  stub.stand('sudo', 'exit 1');
  expect(await enableQuickack()).toBe('not-permitted');
  expect(stub.calls('sudo')).toEqual([`-n -l ip route change ${usual} quickack 1`]);
  expect(changes()).toEqual([]);
});
