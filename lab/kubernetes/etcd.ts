import { join } from 'node:path';
import { z } from 'zod';
import { fromBase64, toBase64 } from '../../adapters/systems/etcd/client.js';
import { sleep } from '../../adapters/util/poll.js';
import { prepareEtcd, usualEtcdVersions } from '../etcd/binaries.js';
import { type EtcdStatus, post, statusOf } from '../etcd/inspect.js';
import { until } from '../postgres/sample-cluster.js';
import { buildImage, imageName, namespace } from './commands.js';
import { awaitReady, createStatefulSet, hostOf, podsOf } from './statefulset.js';

/** Starts etcd 3.5.35 as a StatefulSet, and builds the image of 3.6.16. */
export async function createEtcdSet(name: string): Promise<void> {
  for (const version of usualEtcdVersions) {
    const { directory } = await prepareEtcd(version);
    await buildImage(`etcd:v${version}`, [join(directory, 'etcd'), join(directory, 'etcdutl')]);
  }
  const url = (pod: string, port: number): string => `http://${hostOf(name, pod)}:${port}`;
  await createStatefulSet(name, 2379, {
    image: imageName('etcd:v3.5.35'),
    command: ['/bin/etcd'],
    args: [
      '--name=$(POD_NAME)',
      '--data-dir=/data/etcd',
      '--listen-client-urls=http://0.0.0.0:2379',
      '--listen-peer-urls=http://0.0.0.0:2380',
      `--advertise-client-urls=${url('$(POD_NAME)', 2379)}`,
      `--initial-advertise-peer-urls=${url('$(POD_NAME)', 2380)}`,
      `--initial-cluster=${podsOf(name)
        .map((pod) => `${pod}=${url(pod, 2380)}`)
        .join(',')}`,
      // A busy test host must not cause an election.
      '--election-timeout=3000',
    ],
    readinessProbe: { httpGet: { path: '/readyz', port: 2379 }, periodSeconds: 1, timeoutSeconds: 5 },
  });
  await awaitReady(name);
  await until(`${name} has a cluster version`, async () =>
    (await readMembers(name)).every(({ clusterVersion }) => clusterVersion === '3.5.0'),
  );
}

export const readMembers = (name: string): Promise<(EtcdStatus & { pod: string })[]> =>
  Promise.all(podsOf(name).map(async (pod) => ({ pod, ...(await statusOf(`${hostOf(name, pod)}:2379`)) })));

export interface ClientResult {
  readonly acknowledged: number;
  readonly failed: number;
  readonly lost: number;
  readonly longestGapMs: number;
  /** The increase of the Raft term. */
  readonly leaderChanges: number;
}

const Keys = z.object({ kvs: z.array(z.object({ key: z.string() })).default([]) });

/** Writes through the Service during `operation`, independently of rollgate and without retries, then reads back. */
export async function withEtcdClient(name: string, operation: () => Promise<unknown>): Promise<ClientResult> {
  const address = `${name}-client.${namespace}.svc.cluster.local:2379`;
  const readTerm = async (): Promise<number> =>
    Math.max(...(await readMembers(name)).map(({ term }) => term));
  const [firstTerm, prefix, stop] = [await readTerm(), `client/${Date.now()}`, new AbortController()];
  const acknowledged: string[] = [];
  let [failed, longestGapMs] = [0, 0];
  const write = async (): Promise<void> => {
    for (let i = 0, last = performance.now(); !stop.signal.aborted; i++) {
      const key = `${prefix}/${i}`;
      const [{ status }] = await Promise.allSettled([
        post(address, '/v3/kv/put', { key: toBase64(key) }, z.unknown(), 1000),
      ]);
      longestGapMs = Math.max(longestGapMs, Math.round(performance.now() - last));
      if (status === 'rejected') failed++;
      else {
        acknowledged.push(key);
        last = performance.now();
      }
      await sleep(10);
    }
  };
  await Promise.all([write(), operation().finally(() => stop.abort())]);
  const range = { key: toBase64(`${prefix}/`), range_end: toBase64(`${prefix}0`) };
  const stored = new Set(
    (await post(address, '/v3/kv/range', range, Keys)).kvs.map(({ key }) => fromBase64(key)),
  );
  const lost = acknowledged.filter((key) => !stored.has(key)).length;
  return {
    acknowledged: acknowledged.length,
    failed,
    lost,
    longestGapMs,
    leaderChanges: (await readTerm()) - firstTerm,
  };
}
