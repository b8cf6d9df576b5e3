import { copyFile, mkdir, readFile, rm, utimes, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ClusterSpec, type NextStart, nodeSpec } from '../../../../core/index.js';
import { installCondaBinary } from '../../../../lab/conda-forge.js';
import { prepareEtcd } from '../../../../lab/etcd/binaries.js';
import { freePort } from '../../../../lab/free-port.js';
import { cacheArtifact, newReachableDirectory } from '../../../../lab/artifact-cache.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';
import { discoverEtcd } from '../../../../adapters/systems/etcd/discover.js';
import { launch } from '../../../../adapters/systems/etcd/launch.js';
import { createEtcdSystem } from '../../../../adapters/systems/etcd/system.js';
import { pathWithout } from '../../../support/machines/stub-host.js';
import { ctx, noSecrets } from './fixture.js';
import { overrideHost } from '../../../support/hosts/overrides.js';

const host = createInstalledHost();
const copies = createLocalHost();
const system = createEtcdSystem({
  host: (node) => (node.host.kind === 'local' ? copies : host)(node),
  secrets: noSecrets,
});
const [running, next] = ['3.5.35', '3.6.16'] as const;
const started: ClusterSpec[] = [];
let directory: string;

beforeAll(async () => {
  await Promise.all([prepareEtcd(running), prepareEtcd(next)]);
  directory = await newReachableDirectory('rollgate-as-it-runs-');
}, 900_000);
afterAll(async () => {
  const limits = { timeoutMs: 60_000, pollMs: 20 };
  for (const cluster of started)
    await host(nodeSpec(cluster, 'e1')).lifecycle.stop(launch(cluster, 'e1'), limits, ctx);
  await rm(directory, { recursive: true });
});

interface MemberOptions {
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** The content of the configuration file. If one is given, etcd ignores flags. */
  readonly file?: object;
  /** The HTTP port, if it differs from the gRPC port. */
  readonly http?: number;
  /** The etcd binary. Defaults to the artifact of the `running` version. */
  readonly program?: string;
}

/** Starts a single-member cluster with a custom service command. */
async function startMember(
  name: string,
  { args = [], env = {}, file, http, program }: MemberOptions,
): Promise<ClusterSpec> {
  const [client, peer] = [await freePort(), await freePort()];
  const artifacts = await Promise.all([running, next].map((version) => prepareEtcd(version)));
  const own = join(directory, name);
  const settings = {
    name,
    'data-dir': `${own}-data`,
    'initial-cluster': `${name}=http://127.0.0.1:${peer}`,
    'listen-client-urls': `http://127.0.0.1:${client}`,
    'advertise-client-urls': `http://127.0.0.1:${client}`,
    'listen-peer-urls': `http://127.0.0.1:${peer}`,
    'initial-advertise-peer-urls': `http://127.0.0.1:${peer}`,
  };
  await writeFile(`${own}.json`, JSON.stringify({ ...settings, ...file }));
  const flags = file
    ? [`--config-file=${own}.json`]
    : Object.entries(settings).map(([k, v]) => `--${k}=${v}`);
  const words = [
    ...Object.entries(env).map(([k, v]) => `${k}=${v}`),
    program ?? `${artifacts[0]?.directory ?? ''}/etcd`,
    ...flags,
    ...args,
  ];
  await writeFile(
    `${own}.sh`,
    `setsid env ${words.join(' ')} >${own}.log 2>&1 </dev/null & echo $! >${own}.pid\n`,
  );
  const sh = (script: string): string[] => ['sh', '-c', script];
  const service = {
    start: ['sh', `${own}.sh`],
    stop: sh(`kill $(cat ${own}.pid)`),
    status: sh(`p=$(cat ${own}.pid 2>/dev/null) && kill -0 $p 2>/dev/null && echo $p || true`),
  };
  const cluster = ClusterSpec.parse({
    name,
    system: 'etcd',
    settings: { peers: { e1: `127.0.0.1:${peer}` } },
    routing: { kind: 'none' },
    nodes: [
      {
        id: 'e1',
        address: `127.0.0.1:${http ?? client}`,
        host: {
          kind: 'installed',
          machine: { kind: 'local' },
          dataDir: `${own}-data`,
          user: userInfo().username,
          service: { kind: 'command', ...service },
          package: { kind: 'directory', link: `${own}-link` },
        },
      },
    ],
    artifacts: Object.fromEntries([running, next].map((v, i) => [v, { path: artifacts[i]?.directory }])),
  });
  started.push(cluster);
  await host(nodeSpec(cluster, 'e1')).lifecycle.start(launch(cluster, 'e1'), ctx);
  await until(`${name} serves`, async () => (await fetch(`http://127.0.0.1:${http ?? client}/health`)).ok);
  return cluster;
}

const refusals = async (cluster: ClusterSpec, target: string, by = system): Promise<string[]> => {
  const of = { nodes: ['e1'], versions: [target] };
  return ((await by.rehearse?.(cluster, of, ctx)) ?? []).map((o) => `${o.code} ${o.message}`);
};

test('R-PLAN-2: finds a separate WAL directory, and names a variable that the target version rejects', async () => {
  const http = await freePort();
  const env = { ETCD_WAL_DIR: join(directory, 'log'), ETCD_V2_DEPRECATION: 'not-yet' };
  const cluster = await startMember('variables', {
    env,
    http,
    args: [`--listen-client-http-urls=http://127.0.0.1:${http}`],
  });
  expect((await system.observe(cluster, ctx)).obstacles).toEqual([]);
  expect(await refusals(cluster, running)).toEqual([]);
  expect(await refusals(cluster, next)).toEqual([
    expect.stringMatching(
      /^SETTINGS_REFUSED etcd 3\.6\.16 .* of e1: invalid value "not-yet" for ETCD_V2_DEPRECATION/,
    ),
  ]);

  // The member advertises its gRPC address to clients.
  const found = await discoverEtcd(new URL(`http://127.0.0.1:${http}`), {}, noSecrets);
  expect(found.nodes).toMatchObject([{ address: `127.0.0.1:${http}`, version: running }]);
  const grpc = (await (
    await fetch(`http://127.0.0.1:${http}/v3/cluster/member/list`, { method: 'POST', body: '{}' })
  ).json()) as { members: { clientURLs: string[] }[] };
  await expect(
    discoverEtcd(new URL(grpc.members[0]?.clientURLs[0] ?? ''), {}, noSecrets),
  ).rejects.toMatchObject({
    code: 'SYSTEM_REFUSED',
    message: expect.stringContaining('only gRPC') as string,
    remedy: expect.stringContaining('--listen-client-http-urls') as string,
  });
});

test('R-PLAN-2: reports a flag unknown to the target version, and a disabled gateway', async () => {
  const cluster = await startMember('flags', { args: ['--enable-v2=false', '--enable-grpc-gateway=false'] });
  const { obstacles } = await system.observe(cluster, ctx);
  expect(obstacles[0]).toMatchObject({
    code: 'NO_GATEWAY',
    node: 'e1',
    remedy: expect.stringContaining('--enable-grpc-gateway') as string,
  });
  expect(await refusals(cluster, next)).toEqual([expect.stringContaining('not defined: -enable-v2')]);
  const undeclared = await system.dependents?.({ ...cluster, artifacts: {} }, [next], ctx);
  expect(undeclared?.notes).toContainEqual(
    expect.stringMatching(/could not check .* e1: .* artifacts\."3\.6\.16"\.path/),
  );
});

test('R-PLAN-2: reports configuration file settings that the target version rejects', async () => {
  const file = { 'compaction-batch-limit': 100, 'experimental-compaction-batch-limit': 100 };
  const cluster = await startMember('file', { file });
  expect(await refusals(cluster, running)).toEqual([]);
  expect(await refusals(cluster, next)).toEqual([
    expect.stringContaining('cannot set --experimental-compaction-batch-limit and --compaction-batch-limit'),
  ]);
});

test.each([
  ['flag', { args: ['--force-new-cluster'] }],
  ['variable', { env: { ETCD_FORCE_NEW_CLUSTER: 'true' } }],
  ['key', { file: { 'force-new-cluster': true } }],
])('R-PLAN-2: rejects force-new-cluster set by a %s, for any target version', async (how, given) => {
  const cluster = await startMember(`founds-by-${how}`, given);
  const refused = [expect.stringMatching(/^FORCES_NEW_CLUSTER e1 .* force-new-cluster/)];
  expect(await refusals(cluster, next)).toEqual(refused);
  expect(await refusals(cluster, running)).toEqual(refused);
});

test('R-PLAN-2: checks for v2 data with the etcdutl next to the running binary', async () => {
  const beside = await startMember('beside', {});
  expect(await refusals({ ...beside, artifacts: {} }, next)).toEqual([]);
  const [{ directory: there }, alone] = [await prepareEtcd(running), join(directory, 'alone')];
  await mkdir(alone);
  await copyFile(join(there, 'etcd'), join(alone, 'etcd'));
  const without = await startMember('without', { program: join(alone, 'etcd') });
  expect(await refusals(without, next)).toEqual([]);
  const env = { PATH: pathWithout(['etcdutl'], join(directory, 'path')) };
  const lacking = createEtcdSystem({
    host: overrideHost(host, ({ exec }) => ({ exec: { run: (tool, by) => exec.run({ env, ...tool }, by) } })),
    secrets: noSecrets,
  });
  expect(await refusals({ ...without, artifacts: {} }, next, lacking)).toEqual([
    expect.stringMatching(/^V2_UNCHECKED .* etcdutl .* PATH/),
  ]);
});

test('R-PLAN-2: preflight detects a worker that lacks the binaries to restore a backup', async () => {
  const cluster = { ...(await startMember('unrestorable', {})), artifacts: {} };
  const missing = async (...versions: string[]) =>
    ((await system.backup?.rehearse?.(cluster, versions, ctx)) ?? []).map((o) => `${o.code} ${o.remedy}`);
  const lacks = (version: string) =>
    expect.stringMatching(new RegExp(`^ARTIFACT_ABSENT .* ${version} .* PATH`)) as string;
  const path = process.env['PATH'];
  try {
    process.env['PATH'] = pathWithout(['etcd', 'etcdutl'], join(directory, 'no-etcd'));
    expect(await missing()).toEqual([lacks(running)]);
    expect(await missing('3.5.34')).toEqual([lacks(running)]);
    expect(await missing(next)).toEqual([lacks(running), lacks(next)]);
    await expect(system.backup?.save(cluster, join(directory, 'saved.db'), ctx)).rejects.toMatchObject({
      code: 'BACKUP_UNVERIFIED',
      remedy: expect.stringContaining('PATH') as string,
    });
    process.env['PATH'] += `:${(await prepareEtcd(running)).directory}`;
    expect(await missing(next)).toEqual([lacks(next)]);
  } finally {
    process.env['PATH'] = path;
  }
});

test('R-PLAN-2: checks the settings that the service will pass at the next start', async () => {
  const cluster = await startMember('changed', { env: { ETCD_FORCE_NEW_CLUSTER: 'true' } });
  const path = '/etc/default/etcd';
  const withNextStart = (start: Partial<NextStart>) =>
    createEtcdSystem({
      host: overrideHost(host, () => ({
        lifecycle: {
          nextStart: () => Promise.resolve({ command: ['/usr/bin/etcd'], env: {}, unread: [], ...start }),
        },
      })),
      secrets: noSecrets,
    });
  expect(await refusals(cluster, next, withNextStart({}))).toEqual([]);
  // The running version also rejects this value.
  expect(await refusals(cluster, next, withNextStart({ env: { ETCD_QUOTA_BACKEND_BYTES: '8GB' } }))).toEqual([
    expect.stringMatching(/^SETTINGS_REFUSED .* invalid value "8GB" for ETCD_QUOTA_BACKEND_BYTES/),
  ]);
  expect(await refusals(cluster, next, withNextStart({ command: ['/usr/bin/etcd', '--nonsense'] }))).toEqual([
    expect.stringContaining('not defined: -nonsense'),
  ]);
  const wrapped = withNextStart({
    command: ['/bin/sh', '-c', 'exec etcd'],
    env: { ETCD_QUOTA_BACKEND_BYTES: '1' },
  });
  expect(await refusals(cluster, next, wrapped)).toEqual([expect.stringMatching(/^FORCES_NEW_CLUSTER/)]);

  const notes = async (changedAt: string) =>
    (await withNextStart({ unread: [{ path, changedAt }] }).dependents?.(cluster, [next], ctx))?.notes;
  expect(await notes('2001-01-01T00:00:00.000Z')).toEqual([]);
  expect(await notes('2999-01-01T00:00:00.000Z')).toEqual([
    expect.stringMatching(new RegExp(`e1 .*running process.*: ${path} `)),
  ]);
});

test('R-PLAN-2: checks the current content of the configuration file', async () => {
  const cluster = await startMember('rewritten', { file: {} });
  expect(await refusals(cluster, next)).toEqual([]);
  const path = join(directory, 'rewritten.json');
  const file = JSON.parse(await readFile(path, 'utf8')) as object;
  await writeFile(path, JSON.stringify({ ...file, 'quota-backend-bytes': '8GB' }));
  // Modification times are read in whole seconds.
  const later = new Date(Date.now() + 2000);
  await utimes(path, later, later);
  expect(await refusals(cluster, next)).toEqual([expect.stringMatching(/^SETTINGS_REFUSED .*quota/)]);
});

test('R-PLAN-2: rejects a member that is too old to upgrade, and links the upstream guide', async () => {
  const { directory: old } = await cacheArtifact('etcd-3.4', (to) =>
    installCondaBinary('etcd=3.4.16', 'etcd', join(to, 'etcd'), (line) => console.error(line)),
  );
  const cluster = await startMember('older', { program: join(old, 'etcd') });
  const { obstacles } = await system.observe(cluster, ctx);
  expect(obstacles).toMatchObject([
    {
      code: 'VERSION_TOO_OLD',
      node: 'e1',
      message: /etcd 3\.4\.16/,
      remedy: /upgrade_3_5/,
    },
  ]);
});
