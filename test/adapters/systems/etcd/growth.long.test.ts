import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ClusterSpec, nodeSpec } from '../../../../core/index.js';
import type { GrowthRequest } from '../../../../core/ports/growth.js';
import { prepareEtcd } from '../../../../lab/etcd/binaries.js';
import { getAt, isHealthy, membersAt, putAt } from '../../../../lab/etcd/inspect.js';
import { freePort } from '../../../../lab/free-port.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { createEtcdClient } from '../../../../adapters/systems/etcd/client.js';
import { createGrowth } from '../../../../adapters/systems/etcd/growth/growth.js';
import { launch } from '../../../../adapters/systems/etcd/launch.js';
import { makeCertificates, type Tls } from '../../../support/etcd/tls.js';
import { createStubHost } from '../../../support/machines/stub-host.js';
import { installedNode } from '../../../support/machines/installed-node.js';
import { codeOf, ctx, noSecrets } from './fixture.js';

// These tests run real members with configuration files and peer TLS under a fake `systemctl`.
const sandbox = createStubHost();
const host = createInstalledHost();
const client = createEtcdClient(noSecrets);
const growth = createGrowth({ client, host });
const ids = ['e1', 'e2', 'e3'];
const peers: Record<string, string> = {};
let cluster: ClusterSpec;
let etcd: string;
let tls: Tls;

const at = (path: string): string => join(sandbox.directory, path);
const addressOf = (id: string): string => nodeSpec(cluster, id).address;
const peerOf = (id: string): string => `https://${peers[id] ?? ''}`;
const joining = (node: string) => ({ node, before: {} });
const stop = (id: string) =>
  host(nodeSpec(cluster, id)).lifecycle.stop(launch(cluster, id), { timeoutMs: 60_000, pollMs: 50 }, ctx);
const retire = (node: string, forGood: boolean) =>
  growth.retire(cluster, joining(node), { suffix: 'old', forGood, stopMs: 60_000 }, ctx);
const isRefusedByEtcd = (id: string): boolean => {
  const { status, stderr } = spawnSync(etcd, [`--config-file=${at(`${id}.yaml`)}`], { timeout: 20_000 });
  return (status ?? 0) > 0 && stderr.includes('proxy');
};

/** Writes a configuration with which the node would bootstrap its own cluster. */
const configure = (id: string, more: Record<string, unknown> = {}): string =>
  sandbox.write(
    `${id}.yaml`,
    JSON.stringify({
      name: id,
      'data-dir': at(id),
      'initial-cluster': `${id}=${peerOf(id)}`,
      'initial-cluster-state': 'new',
      'listen-peer-urls': peerOf(id),
      'initial-advertise-peer-urls': peerOf(id),
      'enable-grpc-gateway': true,
      'listen-client-urls': `http://${addressOf(id)}`,
      'advertise-client-urls': `http://${addressOf(id)}`,
      // These low limits make the leader send a snapshot to each new member.
      'snapshot-count': 5,
      'snapshot-catchup-entries': 2,
      'peer-transport-security': { 'auto-tls': true },
      ...more,
    }),
  );

async function refusals(more: Partial<GrowthRequest> = {}, of = cluster): Promise<string> {
  const wanted = { members: ['e1'], rebuild: [], add: ['e2', 'e3'], begun: [], version: '3.6.16', ...more };
  const { obstacles } = await growth.inspect(of, wanted, ctx);
  return obstacles.map((o) => `${o.code}: ${o.message}. ${o.remedy}`).join('\n');
}

async function add(node: string): Promise<void> {
  await growth.fill(cluster, joining(node), ctx);
  await growth.fill(cluster, joining(node), ctx);
  expect(isRefusedByEtcd(node)).toBe(true);
  await growth.start(cluster, joining(node), ctx);
  await until(`${node} has the data`, async () => (await getAt(addressOf(node), 'k0', true)) === 'v');
  await growth.admit(cluster, joining(node), ctx);
}

beforeAll(async () => {
  etcd = join((await prepareEtcd('3.6.16')).directory, 'etcd');
  tls = (await makeCertificates(at('certificates'))).server;
  sandbox.login(userInfo().username, 0);
  sandbox.stand(
    'systemctl',
    `for unit; do :; done; run="${etcd} --config-file $desk/$unit.yaml"
    case "$*" in
      start*) setsid $run </dev/null >"$desk/$unit.log" 2>&1 & echo $! >"$desk/$unit.pid" ;;
      *ExecStart*) echo "ExecStart={ path=etcd ; argv[]=$run ; ignore_errors=no }" ;;
      *MainPID*) cat "$desk/$unit.pid" 2>/dev/null || echo 0 ;;
    esac`,
  );
  const nodes = [];
  for (const id of ids) {
    peers[id] = `127.0.0.1:${await freePort()}`;
    nodes.push({ ...installedNode(sandbox, id, id), id, address: `127.0.0.1:${await freePort()}` });
  }
  cluster = ClusterSpec.parse({
    name: 'g',
    system: 'etcd',
    nodes,
    artifacts: {},
    settings: { peers, peerTls: true },
  });
  for (const id of ids) configure(id);
  await host(nodeSpec(cluster, 'e1')).lifecycle.start(launch(cluster, 'e1'), ctx);
  await until('e1 serves', () => isHealthy(addressOf('e1')));
  for (let i = 0; i < 20; i++) await putAt(addressOf('e1'), `k${i}`, 'v');
});
afterAll(async () => {
  await Promise.all(ids.map(stop));
  await client.close();
  sandbox.remove();
});

test('R-FORM-5: preflight reports everything that would prevent a node from joining', async () => {
  expect(await refusals()).toBe('');
  configure('e2', { 'peer-transport-security': { 'cert-file': tls.cert, 'key-file': tls.key } });
  expect(await refusals()).toBe('');
  configure('e2', {
    name: 'e1',
    'data-dir': at('other'),
    'wal-dir': at('wal'),
    'force-new-cluster': true,
    'initial-advertise-peer-urls': peerOf('e1'),
    'listen-peer-urls': peerOf('e1'),
    'advertise-client-urls': `http://${addressOf('e1')}`,
    'election-timeout': 1,
    'peer-transport-security': { 'cert-file': tls.cert, 'key-file': at('gone') },
  });
  const said = await refusals();
  configure('e2');
  for (const name of [
    'name',
    'data-dir',
    'wal-dir',
    'initial-advertise-peer-urls',
    'listen-peer-urls',
    'advertise-client-urls',
    'peer-key-file',
  ])
    expect(said).toMatch(new RegExp(`JOINER_SETTINGS: .* ${name} on e2 `));
  expect(said).toMatch(/JOINER_SETTINGS: .* e2: .*election-timeout/);
  expect(said).toContain('FORCES_NEW_CLUSTER');
  expect(said).toContain('systemctl daemon-reload');
  const dataDir = at('no/e2');
  configure('e2', { 'data-dir': dataDir });
  const nodes = cluster.nodes.map((n) => (n.id === 'e2' ? { ...n, host: { ...n.host, dataDir } } : n));
  const absent = await refusals({}, { ...cluster, nodes });
  configure('e2');
  expect(absent).toContain(`install -d -o ${userInfo().username} -m 700 ${dataDir}`);
  expect(await refusals({ add: ['e2'] }, { ...cluster, nodes: cluster.nodes.slice(0, 2) })).toContain(
    'TOO_FEW_MEMBERS',
  );
  await host(nodeSpec(cluster, 'e3')).data.create(ctx);
  sandbox.stand('df', 'echo Avail; echo 1000');
  expect(await refusals()).toContain('DISK_TOO_SMALL');
  sandbox.stand('df', 'exec /bin/df "$@"');
});

test('R-FORM-5: grows from one member to three, rebuilds one, and shrinks back to one', async () => {
  configure('e2', { 'listen-peer-urls': peerOf('e1') });
  await expect(growth.fill(cluster, joining('e2'), ctx)).rejects.toThrow(
    /e2 .*exited.*address already in use/s,
  );
  configure('e2');
  expect(isRefusedByEtcd('e2')).toBe(true);
  expect(await codeOf(growth.start(cluster, joining('e2'), ctx))).toBe('SYSTEM_REFUSED');
  expect(await refusals()).toContain('FOREIGN_MEMBER');
  await add('e2');
  await add('e3');
  expect(await refusals({ add: [], rebuild: ['e2', 'e3'] })).toContain('SECOND_REBUILD');

  await stop('e3');
  expect(await codeOf(retire('e1', false))).toBe('PRIMARY_MOVED');
  expect(await codeOf(retire('e2', false))).toBe('GATE_HELD');
  expect([await retire('e3', false), await retire('e3', false)]).toEqual([
    { kept: at('e3.old') },
    { kept: at('e3.old') },
  ]);
  expect(isRefusedByEtcd('e3')).toBe(true);
  await add('e3');

  expect(await retire('e3', true)).toEqual({ kept: at('e3.2.old') });
  await retire('e2', true);
  expect(readdirSync(at('e2'))).toEqual([]);
  expect(await membersAt(addressOf('e1'))).toHaveLength(1);
  await putAt(addressOf('e1'), 'after', 'v');
});
