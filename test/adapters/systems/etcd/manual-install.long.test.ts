import { execFileSync } from 'node:child_process';
import { copyFile, mkdir, rm, writeFile } from 'node:fs/promises';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ArtifactSpec, LaunchSpec, NodeSpec } from '../../../../core/index.js';
import { prepareEtcd } from '../../../../lab/etcd/binaries.js';
import { freePort } from '../../../../lab/free-port.js';
import { newReachableDirectory } from '../../../../lab/artifact-cache.js';
import { until } from '../../../../lab/postgres/sample-cluster.js';
import { discoverHost } from '../../../../adapters/hosts/installed/discover.js';
import { createInstalledHost } from '../../../../adapters/hosts/installed/host.js';
import { ctx } from './fixture.js';

const host = createInstalledHost();
const launch: LaunchSpec = {
  executable: 'etcd',
  args: [],
  env: {},
  versionArgs: ['--version'],
  stopSignal: 'SIGTERM',
};
const [running, next] = ['3.5.19', '3.5.35'] as const;
let directory: string;
let node: NodeSpec;
let client: string;

const versionThere = async (): Promise<string> => {
  const answer = (await (await fetch(`${client}/version`)).json()) as { etcdserver: string };
  return answer.etcdserver;
};
const serves = (): Promise<void> => until('etcd serves', async () => (await fetch(`${client}/health`)).ok);

/** Installs etcd as most guides do, by copying the release binaries into a `bin` directory. */
beforeAll(async () => {
  const { directory: release } = await prepareEtcd(running);
  directory = await newReachableDirectory('rollgate-copied-by-hand-');
  const bin = join(directory, 'bin');
  await mkdir(bin);
  for (const name of ['etcd', 'etcdutl']) await copyFile(join(release, name), join(bin, name));
  const [at, peer] = [await freePort(), await freePort()].map((port) => `http://127.0.0.1:${port}`) as [
    string,
    string,
  ];
  client = at;
  const flags = {
    name: 'e1',
    'data-dir': join(directory, 'data'),
    'initial-cluster': `e1=${peer}`,
    'listen-client-urls': client,
    'advertise-client-urls': client,
    'listen-peer-urls': peer,
    'initial-advertise-peer-urls': peer,
  };
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const pid = join(directory, 'pid');
  const start = join(directory, 'start.sh');
  await writeFile(
    start,
    `setsid ${bin}/etcd ${words.join(' ')} >${directory}/log 2>&1 </dev/null & echo $! >${pid}\n`,
  );
  node = {
    id: 'e1',
    group: 'default',
    address: client.replace('http://', ''),
    host: {
      kind: 'installed',
      machine: { kind: 'local' },
      dataDir: join(directory, 'data'),
      user: userInfo().username,
      package: { kind: 'file', path: join(bin, 'etcd') },
      service: {
        kind: 'command',
        start: ['sh', start],
        stop: ['sh', '-c', `kill $(cat ${pid})`],
        status: ['sh', '-c', `p=$(cat ${pid} 2>/dev/null) && kill -0 $p 2>/dev/null && echo $p || true`],
      },
    },
  };
  await host(node).lifecycle.start(launch, ctx);
  await serves();
}, 900_000);
afterAll(async () => {
  await host(node).lifecycle.stop(launch, { timeoutMs: 60_000, pollMs: 20 }, ctx);
  await rm(directory, { recursive: true });
});

test('R-HOST-2, R-HOST-3: discovers, upgrades and downgrades a manually installed etcd', async () => {
  const status = await host(node).lifecycle.status(launch, ctx);
  if (status.kind !== 'running') throw new Error(`it is ${status.kind}`);
  const process = { pid: status.pid, program: 'etcd', file: 'member/snap/db' };
  const found = await discoverHost({ kind: 'local' }, { id: 'e1', version: running, process }, ctx);
  expect(found.host).toMatchObject({ package: node.host['package'], dataDir: node.host['dataDir'] });
  const { [running]: kept } = found.artifacts;
  expect(kept?.path).toBe(`/var/cache/rollgate/etcd-${running}`);

  const artifacts: Record<string, ArtifactSpec> = {
    [running]: {
      path: join(directory, 'former'),
      ...(kept?.sha256 !== undefined && { sha256: kept.sha256 }),
    },
    [next]: { path: (await prepareEtcd(next)).directory },
  };
  for (const version of [running, next]) {
    expect(await host(node).software.verify(version, artifacts[version], ctx, launch)).toMatchObject({
      state: { kind: 'ok' },
    });
    await host(node).software.fetch?.(version, artifacts[version], ctx);
  }
  const python = (call: string) =>
    execFileSync('python3', ['-c', `import os; print(os.${call})`], { cwd: directory, encoding: 'utf8' });
  python("setxattr('bin/etcd', 'user.label', b'kept')");
  for (const version of [next, running]) {
    await host(node).lifecycle.stop(launch, { timeoutMs: 60_000, pollMs: 20 }, ctx);
    await host(node).software.install(version, artifacts[version], launch, ctx);
    await host(node).lifecycle.start(launch, ctx);
    await serves();
    expect(await versionThere()).toBe(version);
    expect(await host(node).software.installedVersion(ctx)).toBe(version);
    expect(python("getxattr('bin/etcd', 'user.label')")).toContain('kept');
  }
});
