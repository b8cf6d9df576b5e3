import { afterAll, beforeAll, expect, it } from 'vitest';
import type { ActivityDependencies } from '../../../../activities/effect.js';
import { makePlan } from '../../../../activities/kinds/rolling-upgrade/plan.js';
import type { ClusterSpec, EffectContext } from '../../../../core/index.js';
import { RollingUpgradeSpec } from '../../../../core/kinds/rolling-upgrade/spec.js';
import { createShelfCluster, type ShelfCluster } from '../../../../lab/shelf/cluster.js';
import { createAdapters } from '../../../../adapters/registry/adapters.js';
import { createSecretResolver } from '../../../../adapters/registry/secrets.js';

const secrets = createSecretResolver();
const adapters = createAdapters({ secrets });
const deps = {
  ...adapters,
  secrets,
  temporal: 't',
  system: (cluster: ClusterSpec) => adapters.system(cluster.system),
} as unknown as ActivityDependencies;
const ctx: EffectContext = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
let shelf: ShelfCluster;

beforeAll(async () => {
  shelf = await createShelfCluster({ spares: 3 });
});
afterAll(() => shelf.destroy());

it('R-PLAN-2, R-TRUTH-4: rejects a new node whose host settings refer to another node', async () => {
  const upgrade = RollingUpgradeSpec.parse({
    name: 'u',
    cluster: 'shelf',
    to: '2.0.0',
    strategy: 'by-membership',
    replacements: { n1: 'n4', n2: 'n5', n3: 'n6' },
  });
  const plan = (cluster: ClusterSpec) => makePlan(deps, { cluster, upgrade }, ctx);
  expect(await plan(shelf.cluster)).toMatchObject({ kind: 'possible', refusals: [] });

  // Give n4 the host settings of n1, except for the data directory.
  const [first] = shelf.cluster.nodes;
  const nodes = shelf.cluster.nodes.map((n) =>
    n.id === 'n4' ? { ...n, host: { ...n.host, ...first?.host, dataDir: `${shelf.directory}/n4/data` } } : n,
  );
  expect(await plan({ ...shelf.cluster, nodes })).toMatchObject({
    kind: 'refused',
    refusals: [{ code: 'OTHER_SERVER', node: 'n4' }],
  });
});
