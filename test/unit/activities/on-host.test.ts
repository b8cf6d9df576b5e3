import { expect, it } from 'vitest';
import { checkHost } from '../../../activities/preflight.js';
import type { DataSystem, EffectContext, NodeHost } from '../../../core/index.js';
import { ClusterSpec } from '../../../core/spec.js';
import { fakeHost } from '../../support/hosts/overrides.js';

const cluster = ClusterSpec.parse({
  name: 'c',
  system: 's',
  nodes: [{ id: 'n-1', address: 'localhost:1', host: { kind: 'local' } }],
});
const ctx: EffectContext = {
  signal: new AbortController().signal,
  heartbeat: () => undefined,
  runId: 'r',
};
const preflight = (lifecycle: Partial<NodeHost['lifecycle']>) => {
  const [node] = cluster.nodes;
  if (!node) throw new Error('the cluster has no node');
  const system = { launch: () => ({}) } as unknown as DataSystem;
  return checkHost({ host: fakeHost(() => ({ lifecycle })), system: () => system }, cluster, node, ctx);
};

it("R-PLAN-2: reports a blocker if a host's preflight check cannot run", async () => {
  expect(await preflight({})).toEqual([]);
  expect(await preflight({ preflight: () => Promise.resolve([]) })).toEqual([]);
  const silent = await preflight({ preflight: () => Promise.reject(new Error('no route to it')) });
  expect(silent).toMatchObject([{ code: 'HOST_UNKNOWN', node: 'n-1', message: /no route to it/ }]);
});
