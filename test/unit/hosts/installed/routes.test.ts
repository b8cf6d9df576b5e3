import { readdirSync, readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { EffectContext } from '../../../../core/index.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { createInstalledHost } from '../../../../hosts/installed/host.js';
import { createDesk, type Desk } from '../../../support/machines/desk.js';
import { installedNode } from '../../../support/machines/installed-node.js';

const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r-1',
};
const usual = '10.0.0.0/24 dev eth0 proto kernel scope link src 10.0.0.1';
const running = readFileSync('/proc/self/comm', 'utf8').trim();

let desk: Desk;
beforeEach(() => {
  desk = createDesk();
  desk.login('rollgate', 1000);
  desk.write('route', `${usual} \n`);
  // A machine with one route. As the kernel does, it does not show a setting that is 0.
  desk.stand(
    'ip',
    `if [ "$3" = get ]; then cat "$desk/route"; exit; fi
     shift 2; echo "$*" | sed 's/ quickack 0//' >"$desk/route"`,
  );
});
afterEach(async () => {
  // An errand writes there until it has ended.
  await until('no errand is left', () => Promise.resolve(readdirSync(`${desk.directory}/home`).length === 0));
  desk.remove();
});

const quicken = (program = running) =>
  createInstalledHost()(installedNode(desk, 'data', 'etcd')).network.enableQuickack(
    { program, peers: ['10.0.0.2', '10.0.0.3'], forMs: 2000 },
    ctx,
  );
const changes = (): string[] => desk.calls('ip').filter((call) => call.startsWith('route change'));

test('a route is borrowed once for all who are behind it, and the machine gives it back by itself', async () => {
  expect(await quicken()).toBe('borrowed');
  await until('it is given back', () => Promise.resolve(changes().length === 2));
  expect(changes()).toEqual([`route change ${usual} quickack 1`, `route change ${usual} quickack 0`]);
});

test('what others have changed of it meanwhile stays', async () => {
  await quicken();
  desk.write('route', `${usual} metric 50 quickack 1\n`);
  await until('it is given back', () => Promise.resolve(desk.read('route') === `${usual} metric 50\n`));
});

test('a route that cannot be given back is tried again, and then stands in the log of the machine', async () => {
  desk.stand('logger', ':');
  await quicken();
  desk.stand('ip', `[ "$3" = get ] || { echo 'busy' >&2; exit 2; }; cat "$desk/route"`);
  await until('it is logged', () => Promise.resolve(desk.calls('logger').length > 0));
  expect(desk.calls('logger').join()).toContain(`${usual} quickack 1: busy`);
  expect(changes()).toHaveLength(4);
});

test.each([
  ['has it already', `${usual} quickack 1`],
  ['has several hops', 'default proto bgp\n\tnexthop via 10.0.0.9 dev eth0\n\tnexthop via 10.0.1.9 dev eth1'],
  ['is an object of others', 'default nhid 10 via 10.0.0.9 dev eth0'],
  ['has settings that we do not know', `${usual} mtu lock 1400`],
])('a route that %s is left alone', async (_, route) => {
  desk.write('route', `${route}\n`);
  expect(await quicken()).toBe('not-needed');
  expect(changes()).toEqual([]);
});

test('nothing is changed where the program does not run, or the right is not given', async () => {
  expect(await quicken('no-such-program')).toBe('not-needed');
  desk.stand('sudo', 'exit 1');
  expect(await quicken()).toBe('not-permitted');
  expect(desk.calls('sudo')).toEqual([`-n -l ip route change ${usual} quickack 1`]);
  expect(changes()).toEqual([]);
});
