import { execFile } from 'node:child_process';
import { cp, mkdir, rm, symlink, writeFile } from 'node:fs/promises';
import { connect, createServer, type Server } from 'node:net';
import { pipeline, Transform } from 'node:stream';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { stringify } from 'yaml';
import { ClusterSpec, nodeSpec } from '../../../core/index.js';
import { newReachableDirectory } from '../../../lab/artifact-cache.js';
import { prepareEtcd } from '../../../lab/etcd/binaries.js';
import { isHealthy, statusOf, post as postTo, putAt } from '../../../lab/etcd/inspect.js';
import { freePort } from '../../../lab/free-port.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import type { Application, CreateSubject, Subject } from './subject.js';
import { z } from 'zod';
import { createEtcdSampleCluster } from '../../../lab/etcd/cluster.js';
import { settingsOf } from '../../../adapters/systems/etcd/client.js';

const run = promisify(execFile);
const serviceScript = `#!/bin/sh
cd "$1"
pid() { read -r p 2>/dev/null <pid && [ -e "/proc/$p/exe" ] && echo "$p"; }
case $2 in
  status) pid || true ;;
  start) [ -n "$(pid)" ] || { setsid "$1/release/etcd" --config-file "$1/etcd.yaml" </dev/null >>log 2>&1 & echo $! >pid; } ;;
  stop | kill) p=$(pid) || exit 0; kill "-$([ "$2" = kill ] && echo KILL || echo TERM)" "$p"; while [ -n "$(pid)" ]; do sleep 0.02; done ;;
esac
`;

const appKeys = { key: btoa('app/'), range_end: btoa('app0') };
const probeKeys = { key: btoa('rollgate/ledger/'), range_end: btoa('rollgate/ledger0') };

/** An etcd upgrade has no point of no return. A rebuild has one, but needs systemd or members that rollgate starts. */
export async function rebuildableEtcd(standalone = false): Promise<Application> {
  const sample = await createEtcdSampleCluster({ standalone });
  const address = (node: string) => nodeSpec(sample.cluster, node).address;
  const Keys = z.object({ kvs: z.array(z.object({ key: z.string() })) });
  const primary = standalone ? 'etcd-1' : await sample.leader();
  return {
    ...sample,
    primary,
    write: (node, key) => putAt(address(node), `app/${key}`, '1'),
    readKeys: async (node) =>
      (await postTo(address(node), '/v3/kv/range', appKeys, Keys)).kvs.map(({ key }) => atob(key).slice(4)),
    loseProbeWrites: () => postTo(address(primary), '/v3/kv/deleterange', probeKeys, z.unknown()),
  };
}

/** The cluster file has a flag that the running node lacks. */
export async function standaloneEtcd() {
  const subject = await rebuildableEtcd(true);
  const { cluster } = subject;
  const { address } = nodeSpec(cluster, subject.primary);
  return {
    ...subject,
    cluster: {
      ...cluster,
      settings: { ...cluster.settings, args: [...settingsOf(cluster).args, '--max-txn-ops=200'] },
    },
    damage: await addPatroniKeys((path, body) => postTo(address, `/v3/${path}`, body, z.unknown())),
  };
}

async function addPatroniKeys(
  post: (path: string, body: object) => Promise<unknown>,
): Promise<Subject['damage']> {
  const { ID } = (await post('lease/grant', { TTL: 3000 })) as { ID: string };
  const member = JSON.stringify({ version: '9.0.0', conn_url: 'postgres://db-1' });
  const leader = { key: btoa('/service/orders/leader'), value: btoa('db-1') };
  await post('kv/put', { key: btoa('/service/orders/members/db-1'), value: btoa(member), lease: ID });
  await post('kv/put', leader);
  return {
    code: 'DAMAGE_DETECTED',
    async cause() {
      await post('kv/deleterange', { key: leader.key });
      return () => post('kv/put', leader);
    },
  };
}

/** Each member runs as a service with its own configuration file, which the sample clusters do not. */
export const etcd: CreateSubject = async () => {
  const directory = await newReachableDirectory('rollgate-etcd-');
  const ids = ['etcd-1', 'etcd-2', 'etcd-3'];
  const at = (...path: string[]): string => join(directory, ...path);
  const service = (id: string, verb: string) => run(at('service'), [at(id), verb]);
  const versions = ['3.5.35', '3.6.16'] as const;
  for (const version of versions)
    await cp((await prepareEtcd(version)).directory, at(`etcd-v${version}`), { recursive: true });
  await writeFile(at('service'), serviceScript, { mode: 0o755 });
  await writeFile(at('password'), 'root-secret', { mode: 0o600 });
  const peers: Record<string, string> = {};
  for (const id of ids) peers[id] = `127.0.0.1:${await freePort()}`;
  const proxies: Server[] = [];
  const transfers = { count: 0, fail: false };
  /** Crashes the candidate just before the leader receives a transfer request, and starts it after the transfer has failed. */
  async function beforeRequest(text: string): Promise<void> {
    const target = /"targetID":"(\d+)"/.exec(text)?.[1];
    if (target === undefined || !transfers.fail) return;
    transfers.count++;
    const { members } = await post<{ members: { ID: string; name: string }[] }>(
      primary,
      'cluster/member/list',
      {},
      'root',
    );
    const name = members.find((m) => m.ID === target)?.name ?? '';
    await service(name, 'kill');
    setTimeout(() => void service(name, 'start'), 3000);
  }
  const nodes = [];
  for (const id of ids) {
    const [port, ownPort] = [await freePort(), await freePort()];
    const address = `127.0.0.1:${port}`;
    const proxy = createServer({ noDelay: true }, (client) => {
      const inspect = new Transform({
        transform: (chunk: Buffer, _, next) =>
          void beforeRequest(chunk.toString()).then(() => next(null, chunk)),
      });
      // A stopped member closes its connections.
      pipeline(client, inspect, connect({ port: ownPort, host: '127.0.0.1', noDelay: true }), client, () =>
        client.destroy(),
      );
    });
    proxies.push(proxy.listen(port, '127.0.0.1'));
    await mkdir(at(id));
    await symlink(at('etcd-v3.5.35'), at(id, 'release'));
    await writeFile(
      at(id, 'etcd.yaml'),
      stringify({
        name: id,
        'data-dir': at(id, 'data'),
        'listen-client-urls': `http://127.0.0.1:${ownPort}`,
        'advertise-client-urls': `http://${address}`,
        'listen-peer-urls': `http://${peers[id] ?? ''}`,
        'initial-advertise-peer-urls': `http://${peers[id] ?? ''}`,
        'initial-cluster': Object.entries(peers)
          .map((peer) => peer.join('=http://'))
          .join(),
        'initial-cluster-token': directory,
        'bcrypt-cost': 4,
      }),
    );
    await service(id, 'start');
    const verbs = ['start', 'stop', 'status'].map((verb) => [verb, [at('service'), at(id), verb]] as const);
    const host = {
      kind: 'installed',
      machine: { kind: 'local' },
      user: userInfo().username,
      service: { kind: 'command', ...Object.fromEntries(verbs) },
      package: { kind: 'directory', link: at(id, 'release') },
      dataDir: at(id, 'data'),
    };
    nodes.push({ id, address, host });
  }
  const cluster = ClusterSpec.parse({
    name: 'sample',
    system: 'etcd',
    settings: { peers, user: 'root', password: `file:${at('password')}` },
    artifacts: Object.fromEntries(versions.map((version) => [version, { path: at(`etcd-v${version}`) }])),
    nodes,
  });
  const awaitHealthy = (id: string) =>
    until(`${id} is healthy`, () => isHealthy(nodeSpec(cluster, id).address));
  async function post<T>(id: string, path: string, body: object, name?: string): Promise<T> {
    const login =
      name && (await post<{ token: string }>(id, 'auth/authenticate', { name, password: `${name}-secret` }));
    const response = await fetch(`http://${nodeSpec(cluster, id).address}/v3/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
      headers: login ? { authorization: login.token } : {},
    });
    if (!response.ok) throw new Error(await response.text());
    return (await response.json()) as T;
  }
  let primary = '';
  for (const { id, address } of nodes)
    if ((await awaitHealthy(id).then(() => statusOf(address))).isLeader) primary = id;
  for (const name of ['root', 'app']) {
    await post(primary, 'auth/user/add', { name, password: `${name}-secret` });
    await post(primary, 'auth/role/add', { name });
    await post(primary, 'auth/user/grant', { user: name, role: name });
  }
  await post(primary, 'auth/role/grant', { name: 'app', perm: { permType: 'READWRITE', ...appKeys } });
  await post(primary, 'auth/enable', {});
  return {
    directory,
    cluster,
    primary,
    async destroy() {
      for (const proxy of proxies) proxy.close();
      for (const id of ids) await service(id, 'kill');
      await rm(directory, { recursive: true });
    },
    upgrade: { to: '3.6.16' },
    drift: { risk: 'setting/max-request-bytes', line: 'max-request-bytes: 100000' },
    configFile: (node) => at(node, 'etcd.yaml'),
    async applyFile(node) {
      for (const verb of ['stop', 'start']) await service(node, verb);
      await awaitHealthy(node);
    },
    write: (node, key) => post(node, 'kv/put', { key: btoa(`app/${key}`) }, 'app'),
    readKeys: async (node) =>
      (await post<{ kvs: { key: string }[] }>(node, 'kv/range', appKeys, 'app')).kvs.map(({ key }) =>
        atob(key).slice(4),
      ),
    loseProbeWrites: () => post(primary, 'kv/deleterange', probeKeys, 'root'),
    damage: await addPatroniKeys((path, body) => post(primary, path, body, 'root')),
    failure: {
      cause() {
        transfers.fail = true;
        return Promise.resolve(() => Promise.resolve((transfers.fail = false)));
      },
      count: () => Promise.resolve(transfers.count),
    },
    async changes() {
      const { stdout, stderr } = await run(at('etcd-v3.5.35', 'etcd'), ['--help']);
      return [...(stdout + stderr).matchAll(/^ {2}--([a-z][\w-]+) /gm)]
        .map(([, name = '']) => ({
          risk: `setting/${name.replace('experimental-', '')}`,
          line: `${name}: 7`,
        }))
        .filter(
          ({ line }) =>
            !/^(name|data-dir|listen-(client|peer)-urls|advertise-|initial-(cl|ad)|bcrypt)/.test(line),
        );
    },
  };
};
