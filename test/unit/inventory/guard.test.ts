import { describe, expect, it, vi } from 'vitest';
import type { TrainPorts } from '../../../core/ports/train.js';
import { ClusterSpec } from '../../../core/spec.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { ReleaseTrainSpec } from '../../../core/train/spec.js';
import { withOnly } from '../../../core/with-only.js';
import { type Definitions, directoryEntry } from '../../../activities/inventory/definitions.js';
import { withTrustedMetrics } from '../../../activities/inventory/rules/trains.js';
import { packTrain, trainStartOf } from '../../../adapters/temporal/train-payload.js';
import { guardOver } from './guarded.js';

const node = (id: string, address = `${id}.invalid:5432`) => ({
  id,
  group: 'default',
  address,
  host: { kind: 'local' },
});
const ownCheck = { name: 'own', command: ['/opt/own'] };
const sharedCheck = { name: 'shared', command: ['/opt/shared'] };
const foreignCheck = { name: 'own', command: ['/opt/foreign'] };
const cluster = ClusterSpec.parse({
  name: 'orders',
  system: 'postgres',
  settings: { password: 'env:ORDERS' },
  nodes: [node('a'), node('b')],
  artifacts: { '17.5': { path: '/opt/17.5' } },
  freezes: [{ from: '2020-01-01', to: '2020-01-02' }],
  checks: [ownCheck],
  notify: [{ slack: 'env:SLACK' }],
});
const other = { ...cluster, name: 'other', checks: [] };
const strict = { ...cluster, name: 'strict', policy: { allowedRisks: [] } };
const foreign = { ...cluster, nodes: [node('a'), node('b', 'foreign.invalid:5432')] };
const upgrade = RollingUpgradeSpec.parse({ name: 'u', cluster: 'orders', to: '17.10' });
const downgrade = { ...upgrade, downgrade: true };
const inventory: Definitions = {
  clusters: [cluster, other, strict],
  entries: [{ kind: 'check', value: sharedCheck }, directoryEntry('orders', '/data/new')],
};
const found = { ...cluster.artifacts, '17.10': { packages: { postgresql: '17.10-1' } } };
const rejection = (path: string) => ({
  type: 'NOT_IN_INVENTORY',
  nonRetryable: true,
  message: expect.stringContaining(path) as string,
});

it.each<[string, object]>([
  ['spec.nodes[1].address', foreign],
  ['spec.nodes[1]', withOnly(cluster, ['a'])],
  ['spec.settings.password', { settings: { password: 'env:foreign' } }],
  ['spec.settings.pgDump', { settings: { ...cluster.settings, pgDump: ['foreign'] } }],
  ['spec.routing.kind', { routing: { kind: 'command', state: ['foreign'] } }],
  ['spec.artifacts.17.5.path', { artifacts: { '17.5': { path: '/foreign' } } }],
  ['spec.artifacts.17.10', { artifacts: found }],
  ['spec.checks', { checks: undefined }],
  ['spec.notify', { notify: [] }],
  ['spec.freezes', { freezes: undefined }],
  ['spec.policy', { name: 'strict' }],
  ['unlisted', { name: 'unlisted' }],
])('a plan is rejected for %s, without showing the value', async (path, change) => {
  const { call, executed } = guardOver(() => inventory);
  const plan = call('makePlan', { cluster: { ...cluster, ...change }, upgrade });
  await expect(plan).rejects.toMatchObject(rejection(path));
  await expect(plan).rejects.not.toThrow(/foreign|ORDERS/);
  expect(executed).toEqual([]);
});

it.each<[string, string, object]>([
  ['newActivity', 'input.command', { command: 'x' }],
  ['newActivity', 'address', { cluster: foreign }],
  ['stopNode', 'input.command', { command: 'x' }],
  ['stopNode', 'input.cluster', { cluster: null }],
  ['standBy', 'address', { cluster: foreign }],
  ['startProbe', 'address', { also: foreign }],
  ['fenceSide', 'address', { pair: { source: other, destination: foreign } }],
  ['makePipelinePlan', 'address', { stages: [{ cluster, destination: foreign }] }],
  ['compareCopies', 'input.without[1]', { without: foreign.nodes }],
  ['makePlan', 'upgrade.checks[0]', { upgrade: { ...upgrade, checks: [foreignCheck] } }],
  ['makePlan', 'upgrade.to', { upgrade: { ...upgrade, to: '../x' } }],
  ['makePlan', 'spec.freezes', { cluster: { ...strict, freezes: undefined }, upgrade: downgrade }],
  ['runCheck', 'input.check', { check: foreignCheck }],
  ['runCheck', 'input.check', { cluster: other, check: ownCheck }],
  ['sendNotification', 'input.to', { to: { slack: 'env:ORDERS' } }],
  ['dropStorage', 'to.directory', { of: { node: 'a', to: { directory: '/home' } } }],
  [
    'observeStorage',
    'to.directory',
    { cluster: other, also: cluster, nodes: [{ to: { directory: '/data/new' } }] },
  ],
  ['releaseData', 'input.runId', { runId: 'run-2' }],
  ['saveBackup', 'input.runId', { runId: 'run-1./../x' }],
  ['saveBackup', 'input.name', { name: '../x' }],
  ['installArtifact', 'input.version', { version: '--option' }],
  ['locateMismatches', 'input.limit', { limit: '1; SELECT 1' }],
  ['writeReport', 'state.run.id', { state: { run: { id: 'run-2' } } }],
  ['writeReport', 'input.notAfter', { cluster: foreign, notAfter: 0 }],
  ['stopProbe', 'input.place', { place: { directory: '/x' } }],
  ['restoreSeed', 'input.snapshot', { snapshot: { path: '/x' } }],
])('%s is rejected for %s', async (activity, path, input) => {
  const { call, executed } = guardOver(() => inventory);
  await expect(call(activity, { cluster, runId: 'run-1', ...input })).rejects.toMatchObject(rejection(path));
  expect(executed).toEqual([]);
});

it.each<[string, object]>([
  ['stopNode', { cluster: withOnly(cluster, ['b']), runId: 'run-1.2.back' }],
  ['makePlan', { cluster: { ...cluster, labels: { env: 'test' } }, upgrade }],
  ['runCheck', { cluster, check: ownCheck }],
  ['runCheck', { cluster, check: sharedCheck }],
  ['makeStorage', { cluster, of: { node: 'a', to: { directory: '/data/new' } } }],
  ['writeReport', { cluster: foreign, state: { run: { id: 'run-1' } } }],
])('%s is executed with an allowed input', async (activity, input) => {
  const { call, executed } = guardOver(() => inventory);
  await call(activity, input);
  expect(executed).toEqual([input]);
});

it('accepts only the probe directory that a worker chose', async () => {
  const { call } = guardOver(() => inventory);
  const place = await call('startProbe', { cluster }, { result: { directory: '/artifacts' } });
  await call('stopProbe', { cluster, place });
  const moved = { ...place, directory: '/x' };
  await expect(call('stopProbe', { cluster, place: moved })).rejects.toMatchObject(rejection('input.place'));
  await expect(
    call('startProbe', { cluster, runId: 'run-1' }, { heartbeatDetails: { place: moved } }),
  ).rejects.toMatchObject(rejection('heartbeat'));
});

it('plans the rollback of a finished run without the artifacts that the caller supplies', async () => {
  const { call, executed } = guardOver(() => inventory);
  const finished = { ...cluster, artifacts: found, freezes: undefined };
  const { pin } = await call('makePlan', { cluster: finished, upgrade: downgrade });
  expect(executed).toEqual([{ cluster: { ...finished, artifacts: cluster.artifacts }, upgrade: downgrade }]);
  await expect(call('installArtifact', { cluster: finished, pin })).rejects.toMatchObject(
    rejection('artifacts'),
  );
});

describe('a pin', () => {
  const { call: plan } = guardOver(() => inventory);
  const { call: withoutFiles } = guardOver(() => expect.unreachable('the inventory was read'));
  async function planned() {
    const input = { cluster, upgrade: { ...upgrade, checks: [sharedCheck] } };
    const { pin } = await plan('makePlan', input, { result: { artifacts: found } });
    return { cluster: { ...cluster, artifacts: found }, pin: pin as string };
  }

  it('replaces the files for the cluster, artifacts and checks of its run', async () => {
    const input = await planned();
    await withoutFiles('runCheck', { ...input, check: sharedCheck });
    await expect(withoutFiles('stopNode', { ...input, cluster: foreign })).rejects.toMatchObject(
      rejection('address'),
    );
  });

  it('is rejected in another run, and after a modification', async () => {
    const input = await planned();
    await expect(withoutFiles('stopNode', input, { firstRunId: 'run-2' })).rejects.toMatchObject(
      rejection('pin'),
    );
    await expect(
      withoutFiles('stopNode', { ...input, pin: input.pin.replace('.', '.A') }),
    ).rejects.toMatchObject(rejection('pin'));
  });

  it('causes a retryable error on a worker with another key', async () => {
    await expect(withoutFiles('stopNode', await planned(), { key: 'b' })).rejects.toMatchObject({
      type: 'INVENTORY_KEY_MISMATCH',
      nonRetryable: false,
    });
  });

  it('covers the later stages of a pipeline', async () => {
    const start = (destination: object) =>
      plan(
        'makePlan',
        { cluster, upgrade },
        { workflowType: 'pipeline', workflowInput: { cluster, stages: [{ cluster, destination }] } },
      );
    await expect(start(foreign)).rejects.toMatchObject(rejection('address'));
    const { pin } = await start(other);
    await withoutFiles('observeSides', { pair: { source: cluster, destination: other }, pin });
  });
});

describe('a release train', () => {
  const { call } = guardOver(() => inventory);
  const train = (fields = {}) =>
    ReleaseTrainSpec.parse({ name: 't', to: '17.10', waves: [{ clusters: 'others' }], ...fields });
  const metric = { name: 'm', prometheus: 'http://prometheus.invalid', query: 'up', below: 1 };

  it.each([
    ['address', {}, foreign],
    ['spec.notify[0]', { notify: [{ slack: 'env:ORDERS' }] }, cluster],
    ['spec.halt.metrics[0]', { halt: { metrics: [metric] } }, cluster],
    ['spec.maintenance.checks[0]', { to: undefined, maintenance: { checks: [foreignCheck] } }, cluster],
    ['spec.upgrade.checks[0]', { upgrade: { checks: [foreignCheck] } }, cluster],
  ])('is not started with a foreign %s', async (path, fields, member) => {
    const result = trainStartOf(packTrain(train(fields), [member]));
    await expect(call('resolveRequest', {}, { result })).rejects.toMatchObject(rejection(path));
  });

  it('cannot start an outdated cluster, but can pause its run and start other clusters', async () => {
    const { spec, packs } = packTrain(train(), [foreign, other]);
    const act = (action: object) => call('actForTrain', { spec, pack: packs[0], action });
    await expect(act({ kind: 'start', cluster: 'orders' })).rejects.toMatchObject(rejection('address'));
    await expect(act({ kind: 'notify', to: { slack: 'env:ORDERS' } })).rejects.toMatchObject(
      rejection('notify'),
    );
    await act({ kind: 'hold', cluster: 'orders' });
    await act({ kind: 'start', cluster: 'other' });
  });

  it('queries only the metrics in the inventory', async () => {
    const [query, value, { signal }] = [vi.fn(), { ...metric, for: 0 }, new AbortController()];
    const ports = withTrustedMetrics({ metric: query } as unknown as TrainPorts, () =>
      Promise.resolve({ clusters: [], entries: [{ kind: 'metric check', value }] }),
    );
    expect(await ports.metric({ ...value, token: 'env:ORDERS' }, signal)).toMatchObject({
      verdict: 'unknown',
    });
    await ports.metric(value, signal);
    expect(query.mock.calls).toEqual([[value, signal]]);
  });
});
