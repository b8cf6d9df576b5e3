import { expect, test } from 'vitest';
import type { ActivityDependencies } from '../../../activities/index.js';
import { makeGrowthPlan } from '../../../activities/kinds/cluster-growth/plan.js';
import { makePlan } from '../../../activities/kinds/rolling-upgrade/plan.js';
import { ClusterGrowthSpec } from '../../../core/kinds/cluster-growth/spec.js';
import { ClusterSpec } from '../../../core/index.js';
import { RollingUpgradeSpec } from '../../../core/kinds/rolling-upgrade/spec.js';
import { createAdapters } from '../../../adapters/registry/adapters.js';
import { loadPlugins, noPlugins } from '../../../adapters/registry/plugins.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import { inCheckout } from '../../../lab/checkout.js';
import { testAdapter } from '../../../worker/conformance/index.js';

const plugins = await loadPlugins([inCheckout('docs/examples/minimal-host.mjs')]);
const { host, system } = createAdapters({ secrets: createSecretResolver(), plugins });
const deps = { host, system: (cluster) => system(cluster.system) } as ActivityDependencies;
const ctx = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
const node = {
  id: 'n-1',
  group: 'default',
  address: 'localhost:1',
  host: { kind: 'minimal', script: '/none', directory: '/none' },
};
const clusterOf = (name: string, settings = {}) =>
  ClusterSpec.parse({ name: 'c', system: name, settings, nodes: [node] });
const adapter = { adapter: ['/none'], process: 'none' };
const lacks = (ports: string) => ({
  code: 'SPEC_INVALID',
  message: expect.stringMatching(`"minimal".* n-1 .*: ${ports}$`),
});

test.each([
  ['postgres', 'files, data, exec', {}],
  ['etcd', 'files, data, exec, scratch', {}],
  ['program', 'exec', { ...adapter, runs: 'node' }],
])('R-PLAN-2: planning a %s upgrade rejects a host without %s', async (name, ports, settings) => {
  const upgrade = RollingUpgradeSpec.parse({ name: 'u', cluster: 'c', to: '2.0.0' });
  await expect(makePlan(deps, { cluster: clusterOf(name, settings), upgrade }, ctx)).rejects.toMatchObject(
    lacks(ports),
  );
});

test('R-PLAN-2: cluster growth needs more ports than an upgrade of the same service', async () => {
  const growth = ClusterGrowthSpec.parse({ name: 'g', cluster: 'c', add: ['n-1'] });
  await expect(
    makeGrowthPlan(deps, { cluster: clusterOf('program', adapter), growth }, ctx),
  ).rejects.toMatchObject(lacks('data, exec'));
});

test('calling a missing port names it', () => {
  expect(() => host(node).files.read('PG_VERSION', ctx)).toThrow(expect.objectContaining(lacks('files')));
});

const { lifecycle, software, lock } = host(node);

test.each([
  ['lacks a required port', 'hostKinds', () => ({ lifecycle, software }), /: lock$/],
  [
    'lacks a method',
    'hostKinds',
    () => ({ lifecycle: { ...lifecycle, start: undefined }, software, lock, exec: {} }),
    /: lifecycle\.start, exec\.run$/,
  ],
  ['is not a function', 'hostKinds', { lifecycle, software, lock }, /"create"/],
  ['is exported under the wrong key', 'hosts', () => ({ lifecycle, software, lock }), /"hostKinds"/],
])('R-PLAN-2: planning rejects a host kind that %s', async (_title, key, created, message) => {
  const minimal = { ...plugins.hostKinds?.['minimal'], create: () => created };
  const adapters = createAdapters({
    secrets: createSecretResolver(),
    plugins: { ...noPlugins, [key]: { minimal } },
  });
  const upgrade = RollingUpgradeSpec.parse({ name: 'u', cluster: 'c', to: '2.0.0' });
  const planning = makePlan(
    { ...deps, host: adapters.host },
    { cluster: clusterOf('program', adapter), upgrade },
    ctx,
  );
  await expect(planning).rejects.toMatchObject({ code: 'PLUGIN_REFUSED', message });
});

test('an adapter test that would kill nodes does not start without the exec port', async () => {
  const options = {
    plugins: plugins.modules,
    signal: ctx.signal,
    announce: () => undefined,
    onTried: () => undefined,
  };
  await expect(
    testAdapter({ ...options, cluster: clusterOf('program', adapter), breakNodes: true }),
  ).rejects.toMatchObject(lacks('exec'));
});
