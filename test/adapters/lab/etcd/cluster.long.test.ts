import { mkdir, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeAll, expect, test } from 'vitest';
import { loadSpecs } from '../../../../adapters/spec/index.js';
import { type NodeId, NodeSpec } from '../../../../core/index.js';
import { inspectProcess } from '../../../../adapters/hosts/local/process-facts.js';
import { prepareEtcd } from '../../../../lab/etcd/binaries.js';
import { createEtcdSampleCluster, type EtcdSampleClusterOptions } from '../../../../lab/etcd/cluster.js';
import { inspectMembers } from '../../../../lab/etcd/inspect.js';
import {
  type EtcdSampleCluster,
  etcdSampleContext,
  openEtcdSampleCluster,
} from '../../../../lab/etcd/sample-cluster.js';
import { freePort } from '../../../../lab/free-port.js';
import { createLocalHost } from '../../../../adapters/hosts/local/host.js';

const made: EtcdSampleCluster[] = [];
beforeAll(async () => {
  for (const version of ['3.5.35', '3.6.16'] as const)
    await prepareEtcd(version, (line) => console.error(line));
}, 900_000);
afterEach(async () => {
  for (const sample of made.splice(0)) await sample.destroy();
});

async function sampleOf(options: EtcdSampleClusterOptions): Promise<EtcdSampleCluster> {
  const sample = await createEtcdSampleCluster(options);
  made.push(sample);
  return sample;
}

/** Returns false for a zombie, which remains until this test process reaps it. */
const isAlive = async (pid: number): Promise<boolean> => (await inspectProcess(pid)) !== undefined;

const facts = async (sample: EtcdSampleCluster, node: NodeId) =>
  (await inspectMembers(sample)).find((each) => each.node === node);

test.each(['3.5.35', '3.6.16'] as const)(
  'a sample cluster on %s has three voters that replicate and report the same version',
  async (version) => {
    const sample = await sampleOf({ version, spares: ['etcd-4'] });
    const leader = await sample.leader();
    await sample.put('etcd-1', 'rollgate/a', 'one');
    expect(await sample.get('etcd-3', 'rollgate/a')).toBe('one');

    const said = await inspectMembers(sample);
    const level = version.replace(/\.\d+$/, '.0');
    expect(said.slice(0, 3)).toEqual(
      ['etcd-1', 'etcd-2', 'etcd-3'].map((node) => ({
        kind: 'answering',
        node,
        version,
        isLeader: node === leader,
        isLearner: false,
        term: expect.any(Number) as number,
        clusterVersion: level,
        storageVersion:
          version === '3.5.35'
            ? { kind: 'unknown', reason: expect.stringContaining('no storage version') as string }
            : { kind: 'known', value: level },
        members: 3,
        learners: 0,
        unstarted: 0,
        alarms: [],
        downgrade: { kind: 'known', value: false },
        scratchKeys: 1,
      })),
    );
    expect(said[3]).toMatchObject({ kind: 'silent', node: 'etcd-4' });
    expect(await readdir(join(sample.directory, 'etcd-4'))).toEqual([]);
    expect((await sample.members('etcd-2')).map(({ name }) => name).sort()).toEqual([
      'etcd-1',
      'etcd-2',
      'etcd-3',
    ]);
  },
);

test('a paused node is unresponsive until resumed, and a killed node restarts with its data', async () => {
  const sample = await sampleOf({});
  const leader = await sample.leader();
  const [paused, killed] = sample.cluster.nodes.map(({ id }) => id).filter((id) => id !== leader);
  if (paused === undefined || killed === undefined) throw new Error('three nodes were asked for');
  await sample.put(leader, 'k', 'v');

  await sample.pause(paused);
  expect(await facts(sample, paused)).toMatchObject({ kind: 'silent' });
  await sample.resume(paused);
  expect(await sample.get(paused, 'k')).toBe('v');

  const pid = await sample.pid(killed);
  await sample.kill(killed);
  expect(await isAlive(pid)).toBe(false);
  await expect(sample.pid(killed)).rejects.toThrow(`${killed} does not run: it is stopped`);
  expect(await facts(sample, killed)).toMatchObject({ kind: 'silent' });
  await sample.start(killed);
  await expect
    .poll(() => facts(sample, killed), { timeout: 20_000 })
    .toMatchObject({
      kind: 'answering',
      members: 3,
    });
  await expect.poll(() => sample.get(killed, 'k', { local: true })).toBe('v');
});

test('R-FORM: a standalone sample has one member with data, and its other nodes are empty', async () => {
  const sample = await sampleOf({ standalone: true, version: '3.6.16' });
  await sample.put('etcd-1', 'k', 'v');
  expect(sample.cluster.nodes.map(({ id }) => id)).toEqual(['etcd-1', 'etcd-2', 'etcd-3']);
  expect((await sample.members('etcd-1')).map(({ name }) => name)).toEqual(['etcd-1']);
  for (const id of ['etcd-2', 'etcd-3']) expect(await readdir(join(sample.directory, id))).toEqual([]);

  await sample.stop(['etcd-1']);
  await sample.start('etcd-1');
  await expect.poll(() => sample.get('etcd-1', 'k').catch(() => undefined), { timeout: 10_000 }).toBe('v');
});

test('reopens a cluster from its directory and destroys all its processes and files', async () => {
  const sample = await sampleOf({ nodes: 1, name: 'found' });
  const again = await openEtcdSampleCluster(sample.directory);
  expect(again.cluster).toEqual(sample.cluster);
  const specs = await loadSpecs([join(sample.directory, 'cluster.yaml')]);
  expect([...specs.clusters.keys()]).toEqual(['found']);

  // Simulate a killed run, which leaves a running scratch node in a node's record directory.
  const scratch = NodeSpec.parse({
    id: 'scratch',
    address: `127.0.0.1:${await freePort()}`,
    host: { kind: 'local', directory: join(sample.directory, 'etcd-1', 'rollgate', 'scratch', 'seed') },
  });
  const host = createLocalHost();
  const launch = {
    executable: 'etcd',
    args: [
      `--listen-client-urls=http://${scratch.address}`,
      `--advertise-client-urls=http://${scratch.address}`,
      `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
      `--data-dir=${join(sample.directory, 'etcd-1', 'rollgate', 'scratch', 'seed', 'data')}`,
    ],
    env: {},
    stopSignal: 'SIGTERM',
  } as const;
  const artifact = sample.cluster.artifacts['3.5.35'];
  if (!artifact) throw new Error('no artifact of 3.5.35');
  await mkdir(join(sample.directory, 'etcd-1', 'rollgate', 'scratch', 'seed', 'data'), { recursive: true });
  await host(scratch).software.install('3.5.35', artifact, launch, etcdSampleContext);
  await host(scratch).lifecycle.start(launch, etcdSampleContext);
  const status = await host(scratch).lifecycle.status(launch, etcdSampleContext);
  if (status.kind !== 'running') throw new Error(`the scratch node is ${status.kind}`);

  const pids = [await again.pid('etcd-1'), status.pid];
  await again.pause('etcd-1');
  expect(await Promise.all(pids.map(isAlive))).toEqual([true, true]);
  await again.destroy();
  expect(await Promise.all(pids.map(isAlive))).toEqual([false, false]);
  await expect(stat(sample.directory)).rejects.toThrow('ENOENT');
});

test('rejects a directory that is not empty', async () => {
  const sample = await sampleOf({ nodes: 1 });
  await expect(createEtcdSampleCluster({ directory: sample.directory })).rejects.toThrow('is not empty');
  expect(await isAlive(await sample.pid('etcd-1'))).toBe(true);
});
