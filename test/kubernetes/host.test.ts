import { beforeAll, expect, test } from 'vitest';
import { type EffectContext, NodeSpec } from '../../core/index.js';
import { discoverCluster } from '../../adapters/discovery/index.js';
import { createKubernetesHost } from '../../adapters/hosts/kubernetes/host.js';
import { apply, imageName, kubectl, namespace } from '../../lab/kubernetes/commands.js';
import { awaitReady, createStatefulSet, hostOf, setImage } from '../../lab/kubernetes/statefulset.js';
import { etcdProcess } from '../../adapters/systems/etcd/launch.js';
import { expectRevocation } from '../support/hosts/lock-contract.js';

const name = 'idle';
const { signal } = new AbortController();
const context = (runId: string, token?: number): EffectContext => ({
  signal,
  runId,
  token,
  heartbeat: () => undefined,
});
const hostAt = (address = hostOf(name, 'idle-0'), id = 'idle-0') =>
  createKubernetesHost()(
    NodeSpec.parse({
      id,
      address: `${address}:80`,
      host: { kind: 'kubernetes', namespace, statefulSet: name },
    }),
  );
const blockersOf = async (host = hostAt()) =>
  (await host.lifecycle.preflight?.(etcdProcess, {}, context('plan')))?.map(({ code }) => code);

beforeAll(async () => {
  await createStatefulSet(name, 80, { image: imageName('pause:1') });
  await awaitReady(name);
  await kubectl('wait', `pdb/${name}`, '--for=jsonpath={.status.disruptionsAllowed}=1');
});

test('one of several runs gets the Lease, and neither a loser nor a superseded worker can evict', async () => {
  const { lock, lifecycle } = hostAt();
  const acquire = (runId: string) =>
    lock.acquire({ cluster: name, temporal: 't', runId, workflowId: runId, since: '' }, context(runId, 10));
  const results = await Promise.allSettled(['a', 'b', 'c'].map(acquire));
  expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
  const winner = (await lock.holder(context('plan')))?.runId ?? '';
  const stop = (ctx: EffectContext) => lifecycle.stop(etcdProcess, { timeoutMs: 0, pollMs: 0 }, ctx);
  await expect(stop(context(winner, 9))).rejects.toMatchObject({ code: 'EFFECT_OVERTAKEN' });
  await expect(stop(context('loser', 20))).rejects.toMatchObject({ code: 'DATA_HELD' });
  expect((await lifecycle.status(etcdProcess, context('plan'))).kind).toBe('running');
  await lock.release('loser', context('loser', 20));
  await lock.release(winner, context(winner, 11));
  expect(await lock.holder(context('plan'))).toBeUndefined();
});

test("an address must be a name of the node's own pod", async () => {
  await expect.poll(() => blockersOf()).toEqual([]);
  await expect.poll(() => blockersOf(hostAt(hostOf(name, 'idle-1')))).toEqual(['OTHER_SERVER']);
  expect(await blockersOf(hostAt(undefined, 'idle-3'))).toEqual(['OTHER_SERVER']);
  const ip = await kubectl('get', 'pod', 'idle-0', '-o', 'jsonpath={.status.podIP}');
  for (const address of [ip, `idle-client.${namespace}.svc`])
    expect(await blockersOf(hostAt(address))).toEqual(['ADDRESS_UNVERIFIED']);
});

test("a quota without room for the image check's pod is a blocker", async ({ onTestFinished }) => {
  onTestFinished(async () => {
    await kubectl('delete', 'quota', name);
  });
  await kubectl('create', 'quota', name, '--hard=pods=3');
  await expect.poll(() => blockersOf()).toEqual(['KUBERNETES_REFUSED']);
});

test('a pod that cannot start is a blocker', async () => {
  await setImage(name, 'missing:1');
  await kubectl('delete', 'pod', 'idle-0', '--grace-period=1');
  await expect.poll(() => blockersOf(), { interval: 500 }).toEqual(['HOST_START_FAILED']);
});

/** Discovers a StatefulSet whose pods are never scheduled. */
async function discover(app: string, ...containers: object[]) {
  const template = { metadata: { labels: { app } }, spec: { schedulerName: 'none', containers } };
  const spec = {
    serviceName: 'peers',
    replicas: 2,
    ordinals: { start: 1 },
    selector: { matchLabels: { app } },
    template,
  };
  await apply({ apiVersion: 'apps/v1', kind: 'StatefulSet', metadata: { name: app }, spec });
  const result = await discoverCluster({ url: `k8s://${namespace}/${app}`, tls: {}, signal });
  return { ...result.spec, codes: result.decide.flat().flatMap((todo) => /^[A-Z_]+(?=:)/.exec(todo) ?? []) };
}

const preStop = (script: string) => ({ preStop: { exec: { command: ['/bin/sh', '-c', script] } } });

test('discovery finds etcd behind a sidecar and a shell script, and lists the blockers', async () => {
  const script = 'exec etcd \\\n --initial-advertise-peer-urls "https://${HOSTNAME}.$SERVICE:2480"';
  const env = [
    { name: 'SERVICE', value: 'peers' },
    { name: 'ETCD_ADVERTISE_CLIENT_URLS', value: 'https://$(POD_IP):2479,https://other:1' },
  ];
  const etcd = {
    name: 'db',
    image: imageName('etcd:v3.6.16'),
    command: ['sh', '-c', script],
    env,
    lifecycle: preStop('sleep 1; etcdctl member remove'),
  };
  expect(await discover('e', { name: 'proxy', image: imageName('etcd-proxy:1') }, etcd)).toMatchObject({
    system: 'etcd',
    settings: { peers: { 'e-1': 'e-1.peers:2480', 'e-2': 'e-2.peers:2480' }, peerTls: true, tls: {} },
    nodes: [{ address: 'e-1.peers.data.svc:2479', host: { container: 'db' } }, { id: 'e-2' }],
    codes: ['UPDATE_STRATEGY', 'EPHEMERAL_DATA', 'PRESTOP_HOOK'],
  });
});

test("discovery accepts Vault's usual hook, ignores Vault Agent, and rejects PostgreSQL", async () => {
  const vault = {
    name: 'vault',
    image: imageName('vault:2.0.1'),
    lifecycle: preStop('sleep 5 && kill -SIGTERM $(pidof vault)'),
  };
  expect(await discover('v', vault)).toMatchObject({
    system: 'vault',
    codes: ['UPDATE_STRATEGY', 'EPHEMERAL_DATA'],
  });
  expect(
    (await discover('a', { name: 'app', image: imageName('app:1') }, { ...vault, args: ['agent'] })).system,
  ).toBe('program');
  await expect(discover('p', { name: 'db', image: imageName('postgres:17') })).rejects.toMatchObject({
    code: 'USAGE',
  });
});

// This test comes last, because it advances the fencing token.
test('R-SAGA-8: rejects a revoked run', () => expectRevocation(hostAt(), context('recovery')));
