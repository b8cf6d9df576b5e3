import { expect, type TestContext } from 'vitest';
import { createRollgateClient, type RunHandle } from '../../../client/index.js';
import { type ClusterSpec, isOver, outcomeOf, type RunState } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { execute, kubectl, namespace } from '../../../lab/kubernetes/commands.js';
import { createEtcdSet, readMembers } from '../../../lab/kubernetes/etcd.js';
import { deleteStatefulSet } from '../../../lab/kubernetes/statefulset.js';
import { discover, installWorkers } from '../../../lab/kubernetes/worker.js';
import { until } from '../../../lab/postgres/sample-cluster.js';
import { statusOrNothing } from '../../../lab/worker-process.js';
import { poll } from '../../../adapters/util/poll.js';

type WorkerOptions = Parameters<typeof installWorkers>[1];

/** Installs workers for one test. The release, namespace and task queue are named after the cluster. */
export async function manage(
  context: TestContext,
  cluster: ClusterSpec,
  options?: WorkerOptions,
  others: ClusterSpec[] = [],
) {
  const { name } = cluster;
  const client = createRollgateClient({ taskQueue: name });
  context.onTestFinished(async () => {
    await client.close();
    await kubectl('delete', 'namespace', name, '--wait=false');
    await deleteStatefulSet(name);
  });
  await installWorkers([cluster, ...others], { ...options, release: name });
  await until('a worker polls', async () => (await client.workers()).length > 0);
  const spec = (settings: object) =>
    RollingUpgradeSpec.parse({
      name,
      cluster: name,
      to: '3.6.16',
      accept: ['v2-unchecked'],
      soak: '0s',
      switch: { approval: false, burnIn: '0s' },
      ...settings,
    });
  return {
    name,
    cluster,
    client,
    plan: (settings = {}) => client.plan(cluster, spec(settings)),
    upgrade: (settings = {}) => client.start({ cluster, upgrade: spec(settings) }),
    uids: () => kubectl('get', 'pods', '-l', `app=${name}`, '-o', 'jsonpath={.items[*].metadata.uid}'),
    template: () =>
      kubectl('get', 'statefulset', name, '-o', 'jsonpath={.spec.template.spec.containers[0].image}'),
  };
}

export async function etcdSample(context: TestContext, name: string, host = {}, options?: WorkerOptions) {
  await createEtcdSet(name);
  return manage(context, await discover(name, { host }), options);
}

export const versionsOf = async (name: string) =>
  (await readMembers(name)).map(({ version }) => version).sort();

export const all = (version: string) => [version, version, version];

/** Evicts a pod as a node drain would, and waits until it has been recreated. */
export async function evictExternally(pod: string) {
  const uid = () => kubectl('get', 'pod', pod, '-o', 'jsonpath={.metadata.uid}');
  const before = await uid();
  const args = ['create', '--raw', `/api/v1/namespaces/${namespace}/pods/${pod}/eviction`, '-f', '-'];
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: pod } };
  await until(`${pod} is evicted`, async () => Boolean(await execute('kubectl', args, eviction)));
  await until(`${pod} is recreated`, async () => (await uid()) !== before);
}

const timelineOf = (state?: RunState) =>
  state?.timeline.map(({ at, text }) => `${at.slice(14, 22)} ${text}`).join('\n');

/** Waits for a state, and fails with the timeline if the run ends or blocks first. */
export async function reach(handle: RunHandle, isReached: (state: RunState) => unknown) {
  const state = await poll(
    () => statusOrNothing(handle),
    (s) => s !== undefined && (Boolean(isReached(s)) || isOver(s) || s.status.kind === 'blocked'),
    { pollMs: 300, timeoutMs: 600_000 },
  );
  if (!state || !isReached(state))
    throw new Error(`the run did not reach the expected state:\n${timelineOf(state)}`);
  return state;
}

export const isBlocked = ({ status }: RunState) => status.kind === 'blocked';

export const waitsFor = (gate: string) => (state: RunState) =>
  state.gates.some(({ name, verdict }) => name === gate && verdict === 'hold');

/** Waits for an approval request, and returns a function that grants it. */
export async function approvalOf(handle: RunHandle, step: string) {
  const { plan } = await reach(
    handle,
    ({ status }) => status.kind === 'waiting-for-approval' && status.approval.step === step,
  );
  return () => handle.approve({ step, planHash: plan?.hash });
}

export async function expectOutcome(handle: RunHandle, outcome: string) {
  const state = await reach(handle, isOver);
  expect(outcomeOf(state), timelineOf(state)).toBe(outcome);
  expect(state.writes?.acknowledged).toBeGreaterThan(0);
  expect(state).toMatchObject({ writes: { lost: 0 }, borrowed: [], leftUndone: [] });
  return handle.result();
}
