import { expect, test } from 'vitest';
import type { EffectContext, Router, RoutingState } from '../../../core/index.js';
import { ClusterSpec } from '../../../core/spec.js';
import { chainRouters } from '../../../adapters/routers/chain.js';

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

function chain(states: readonly RoutingState[], holds: readonly boolean[], refuses?: number) {
  const calls: string[] = [];
  const note = (text: string) => () => {
    calls.push(text);
    return Promise.resolve();
  };
  const routers = states.map((state, i): Router => ({
    drain: note(`drain ${i}`),
    restore: note(`restore ${i}`),
    state: () => Promise.resolve(state),
    release: note(`release ${i}`),
    ...(holds[i] === true && {
      hold: i === refuses ? () => Promise.reject(new Error('no')) : note(`hold ${i}`),
    }),
  }));
  const [node] = cluster.nodes;
  if (!node) throw new Error('no node');
  return { calls, node, router: chainRouters(routers) };
}

test('R-ROUTE-1: drains the router closest to the node first', async () => {
  const { calls, node, router } = chain(['routed', 'routed'], []);
  await router.drain(cluster, node, ctx);
  expect(calls).toEqual(['drain 1', 'drain 0']);
  expect(router.hold).toBeUndefined();
});

test('R-ROUTE-1: drains routers that do not manage the node last', async () => {
  const { calls, node, router } = chain(['routed', 'not-managed', 'routed'], []);
  await router.drain(cluster, node, ctx);
  expect(calls).toEqual(['drain 2', 'drain 0', 'drain 1']);
});

test.each<[RoutingState, ...RoutingState[]]>([
  ['routed', 'not-managed', 'routed'],
  ['drained', 'drained', 'not-managed'],
  ['not-managed', 'not-managed', 'not-managed'],
  ['unknown', 'routed', 'drained'],
  ['unknown', 'routed', 'unknown'],
])('R-ROUTE-1: a node is %s if its routers report %s and %s', async (said, ...states) => {
  const { node, router } = chain(states, []);
  expect(await router.state(cluster, node, ctx)).toBe(said);
});

test('R-ROUTE-2: resumes clients only after the downstream routers are updated', async () => {
  const { calls, node, router } = chain(['routed', 'routed', 'routed'], [true]);
  await router.release?.(cluster, node, ctx);
  expect(calls).toEqual(['release 2', 'release 1', 'release 0']);
});

test('R-ROUTE-2: releases all routers if one cannot pause its clients', async () => {
  const { calls, node, router } = chain(['routed', 'routed'], [true, true], 1);
  await expect(router.hold?.(cluster, node, ctx)).rejects.toThrow('no');
  expect(calls).toEqual(['hold 0', 'release 0', 'release 1']);
});
