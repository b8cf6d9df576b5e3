import { z } from 'zod';
import { createRollgateClient, type RollgateClient } from '../../client/index.js';
import { RollingUpgradeSpec } from '../../core/kinds/rolling-upgrade/spec.js';
import { sleep } from '../../adapters/util/poll.js';
import { post } from '../etcd/inspect.js';
import { kubectl } from '../kubernetes/commands.js';
import { type ClientResult, createEtcdSet, readMembers, withEtcdClient } from '../kubernetes/etcd.js';
import { deleteStatefulSet, hostOf, setImage } from '../kubernetes/statefulset.js';
import { discover, installWorkers } from '../kubernetes/worker.js';
import { median } from './figures.js';
import { requireCompleted, withTemporal } from './stage.js';

const rounds = Number(process.env['ROLLGATE_BENCH_ROUNDS'] ?? 10);
const [name, to] = ['etcd', '3.6.16'];

type Result = ClientResult & { readonly seconds: number };

/** Compares rollgate with a RollingUpdate after `kubectl set image`, in turns, on new etcd StatefulSets. */
export const benchKubernetes = (): Promise<void> =>
  withTemporal(async () => {
    await createEtcdSet(name);
    await installWorkers([await discover(name)]);
    const client = createRollgateClient();
    const methods = { kubectl: rollingUpdate, rollgate: () => upgrade(client) };
    const results = { kubectl: new Array<Result>(), rollgate: new Array<Result>() };
    for (let round = 0; round < rounds; round++) {
      for (const method of ['kubectl', 'rollgate'] as const) {
        await recreate(round % 3);
        // kube-proxy needs time to add all new pods to the Service.
        await sleep(4000);
        const startedAt = performance.now();
        const result = await withEtcdClient(name, methods[method]);
        results[method].push({ ...result, seconds: Math.round((performance.now() - startedAt) / 1000) });
        console.error(`round ${round + 1}, ${method}: ${JSON.stringify(results[method].at(-1))}`);
      }
    }
    await client.close();
    console.log('Median (minimum to maximum), and total');
    console.table({ kubectl: summarize(results.kubectl), rollgate: summarize(results.rollgate) });
  });

/** The result of a RollingUpdate depends on the leader's ordinal, so the rounds rotate it. */
async function recreate(leaderOrdinal: number): Promise<void> {
  await deleteStatefulSet(name);
  await kubectl('delete', 'pvc', '--all');
  await createEtcdSet(name);
  const members = await readMembers(name);
  const leader = hostOf(name, members.find(({ isLeader }) => isLeader)?.pod ?? '');
  await post(
    `${leader}:2379`,
    '/v3/maintenance/transfer-leadership',
    { targetID: members[leaderOrdinal]?.memberId },
    z.unknown(),
  );
}

async function rollingUpdate(): Promise<void> {
  await kubectl('patch', 'statefulset', name, '-p', '{"spec":{"updateStrategy":{"type":"RollingUpdate"}}}');
  await setImage(name, `etcd:v${to}`);
  await kubectl('rollout', 'status', `statefulset/${name}`, '--timeout=5m');
}

async function upgrade(client: RollgateClient): Promise<void> {
  await setImage(name, `etcd:v${to}`);
  const spec = {
    name,
    cluster: name,
    to,
    accept: ['v2-unchecked'],
    onFailure: 'rollback',
    soak: '0s',
    switch: { approval: false, burnIn: '0s' },
  };
  const handle = await client.start({
    cluster: await discover(name),
    upgrade: RollingUpgradeSpec.parse(spec),
  });
  requireCompleted({ state: await handle.result() });
}

const summarize = (results: readonly Result[]): Record<string, string> =>
  Object.fromEntries(
    (['leaderChanges', 'failed', 'lost', 'longestGapMs', 'seconds'] as const).map((key) => {
      const values = results.map((result) => result[key]);
      return [
        key,
        `${median(values)} (${Math.min(...values)} to ${Math.max(...values)}), ${values.reduce((a, b) => a + b)}`,
      ];
    }),
  );
