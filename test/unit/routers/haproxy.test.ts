import { expect, test } from 'vitest';
import { ClusterSpec } from '../../../core/spec.js';
import { haproxyObstacles, checkProcessSockets } from '../../../adapters/routers/haproxy/obstacles.js';
import { type NodeServer, matchServers } from '../../../adapters/routers/haproxy/match-servers.js';
import { createHaproxy } from '../../../adapters/routers/haproxy/router.js';
import { parseServers } from '../../../adapters/routers/haproxy/servers.js';
import { HaproxySettings } from '../../../adapters/routers/haproxy/settings.js';

/**
 * Output of HAProxy 2.6: n1 is ready, n2 is drained, n3 is in maintenance, and `plain` has no health check.
 */
const answer = `1
# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight srv_iweight srv_time_since_last_change srv_check_status srv_check_result srv_check_health srv_check_state srv_agent_state bk_f_forced_id srv_f_forced_id srv_fqdn srv_port srvrecord srv_use_ssl srv_check_port srv_check_addr srv_agent_addr srv_agent_port
3 read 1 n1 127.0.0.1 2 0 1 1 2 6 3 4 6 0 0 0 - 5432 - 0 0 - - 0
3 read 2 n2 127.0.0.1 2 8 1 1 2 6 3 4 6 0 0 0 - 5432 - 0 0 - - 0
3 read 3 n3 127.0.0.1 0 1 1 1 2 6 3 4 14 0 0 0 - 5432 - 0 0 - - 0
4 plain 1 n1 127.0.0.1 2 0 1 1 2 1 0 0 0 0 0 0 - 5432 - 0 0 - - 0
`;

const clusterOf = (...addresses: readonly string[]): ClusterSpec =>
  ClusterSpec.parse({
    name: 'c',
    system: 's',
    nodes: addresses.map((address, i) => ({ id: `n${i + 1}`, address, host: { kind: 'local' } })),
  });

test("R-ROUTE-1: parses HAProxy's server states", () => {
  expect(parseServers(answer)).toMatchObject([
    { backend: 'read', name: 'n1', admin: 'ready', up: true, checked: true },
    { backend: 'read', name: 'n2', admin: 'drained', up: true, checked: true },
    { backend: 'read', name: 'n3', admin: 'drained', up: false, checked: true },
    { backend: 'plain', name: 'n1', admin: 'ready', up: true, checked: false, healthSource: 'plain/n1' },
  ]);
  // A server in slow start also receives connections.
  expect(parseServers(answer.replace('n1 127.0.0.1 2 ', 'n1 127.0.0.1 1 '))).toMatchObject([
    { up: true },
    {},
    {},
    {},
  ]);
  expect(() => parseServers('Permission denied\n')).toThrow('Permission denied');
});

test.each([
  [0, 'ready'],
  [4, 'ready'],
  [64, 'ready'],
  [68, 'ready'],
  [5, 'drained'],
  [2, 'drained'],
  [16, 'drained'],
  [32, 'drained'],
  [72, 'drained'],
])('R-ROUTE-1: a server whose admin state is %i is %s', (state, admin) => {
  const [server] = parseServers(answer.replace('n1 127.0.0.1 2 0 ', `n1 127.0.0.1 2 ${state} `));
  expect(server?.admin).toBe(admin);
});

test("R-ROUTE-1: a tracking server inherits the tracked server's health check", () => {
  const tracks = `${answer}
# pxname,svname,tracked,type
read,n1,,2
plain,n1,read/n1,2
`;
  expect(parseServers(tracks)).toMatchObject([
    {},
    {},
    {},
    { name: 'n1', checked: true, healthSource: 'read/n1' },
  ]);
});

test('R-ROUTE-1: matches servers to nodes by address if no name matches', async () => {
  const line = (backend: string, name: string, address: string): string =>
    `3 ${backend} 1 ${name} ${address} 2 0 1 1 2 6 3 4 6 0 0 0 db 5432 - 0 0 - - 0`;
  const servers = parseServers(
    [
      ...answer.split('\n').slice(0, 2),
      line('all', 'pg1', '10.0.0.2'),
      line('all', 'pg2', '10.0.0.1'),
      line('all', 'pg3', '-'),
      // This server tracks the primary through DNS, so draining it would also block the next primary.
      line('primary', 'pg1', '10.0.0.1'),
    ].join('\n'),
  );
  const { nodes } = clusterOf('db-1:5432', '[fd00::2]:5432');
  const asked: string[] = [];
  const found = await matchServers(servers, nodes, {}, (hosts) => {
    asked.push(...hosts);
    return Promise.resolve(new Set(['db-1 10.0.0.1', 'fd00::2 10.0.0.2']));
  });
  expect(asked).toEqual(['db-1', 'fd00::2']);
  expect(found.map((s) => s.node)).toEqual(['n2', 'n1', undefined, undefined]);
  const [, strict] = await matchServers(servers, nodes, { n1: 'db1' }, () =>
    Promise.resolve(new Set(['db-1 10.0.0.1'])),
  );
  expect(strict?.node).toBeUndefined();
});

test('R-ROUTE-1: reports unknown names and missing socket permissions', () => {
  const cluster = clusterOf('localhost:1', 'localhost:2', 'x:3');
  const found = (settings: object, servers: readonly NodeServer[], denied: readonly string[] = []) =>
    haproxyObstacles(
      'HAProxy',
      HaproxySettings.parse({ kind: 'haproxy', ...settings }),
      cluster,
      servers,
      denied,
    );
  const servers = parseServers(answer).map((s) => ({ ...s, node: s.name }));
  expect(found({}, servers, ['Permission denied'])).toMatchObject([
    { code: 'ROUTER_RIGHTS', message: /Permission denied$/ },
  ]);
  expect(found({}, servers.slice(0, 2))).toMatchObject([
    { code: 'ROUTER_LACKS_NAME', message: /^HAProxy: no server \w+ n3 / },
  ]);
  expect(found({ writes: ['plain', 'write'] }, servers)).toMatchObject([
    { code: 'ROUTER_LACKS_NAME', message: /no backend \w+ write / },
    {
      code: 'ROUTER_LACKS_NAME',
      message: /plain has no server for n2, n3, /,
    },
    { code: 'ROUTER_UNCHECKED', message: /no health check .* plain\/n1, / },
  ]);
});

test('R-ROUTE-1: rejects a write backend whose health check also passes on a replica', () => {
  const cluster = clusterOf('localhost:1', 'localhost:2');
  const since = (seconds: number) =>
    parseServers(answer.replaceAll(/(n[12] 127.0.0.1 2) [08] 1 1 2/g, `$1 0 1 1 ${seconds}`))
      .slice(0, 2)
      .map((s) => ({ ...s, node: s.name }));
  const settings = HaproxySettings.parse({ kind: 'haproxy', writes: ['read'] });
  expect(haproxyObstacles('HAProxy', settings, cluster, since(61), [])).toMatchObject([
    {
      code: 'ROUTER_UNCHECKED',
      message: /passes .*\(read\/n1, read\/n2\)/,
    },
  ]);
  // Both servers can be up briefly after a failover.
  expect(haproxyObstacles('HAProxy', settings, cluster, since(2), [])).toEqual([]);
});

test('R-ROUTE-1: requires one socket per HAProxy process', () => {
  const socket = (path: string) => ({ kind: 'haproxy', socket: path });
  const found = (processes: number, ...routing: readonly object[]) =>
    checkProcessSockets(
      'HAProxy',
      HaproxySettings.parse(socket('/run/1')),
      ClusterSpec.parse({ ...clusterOf('x:1'), routing }),
      `Name: HAProxy\nNbproc: ${processes}\n`,
    ).map((o) => o.message);
  expect(found(1, socket('/run/1'))).toEqual([]);
  expect(found(2, socket('/run/1'), { kind: 'none' })).toEqual([
    'HAProxy: 2 processes are running, but the routing section lists a socket for only 1 of them',
  ]);
  expect(found(2, socket('/run/1'), socket('/run/2'))).toEqual([]);
});

test('after an outage, marks only the returning nodes that served reads before as up', async () => {
  const sent: string[] = [];
  const run = (_: string, [, commands = '']: readonly string[]) => {
    sent.push(commands);
    return Promise.resolve({
      code: 0,
      stdout: Buffer.from(commands.startsWith('show') ? answer : ''),
      stderr: '',
    });
  };
  const router = createHaproxy(HaproxySettings.parse({ kind: 'haproxy' }), () => ({
    as: () => run,
    asLogin: () => run,
  }));
  const ctx = { runId: 'r', signal: new AbortController().signal, heartbeat: () => undefined };
  const restore = await router.prepareReads?.(clusterOf('a:1', 'b:1', 'c:1'), ['n1', 'n3'], ctx);
  await restore?.();
  expect(sent.at(-1)).toBe('set server read/n1 health up;set server read/n2 health down');
});
