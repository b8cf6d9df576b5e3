import { expect, test } from 'vitest';
import type { EffectContext, Router, RoutingState } from '../../../core/index.js';
import { ClusterSpec } from '../../../core/spec.js';
import { inARow } from '../../../routers/in-a-row.js';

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

function row(states: readonly RoutingState[], holds: readonly boolean[], refuses?: number) {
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
  return { calls, node, router: inARow(routers) };
}

test('R-ROUTE-1: a node leaves the router next to it first', async () => {
  const { calls, node, router } = row(['routed', 'routed'], []);
  await router.drain(cluster, node, ctx);
  expect(calls).toEqual(['drain 1', 'drain 0']);
  expect(router.hold).toBeUndefined();
});

test('R-ROUTE-1: whoever takes no node out makes its clients leave when another one sends them elsewhere', async () => {
  const { calls, node, router } = row(['routed', 'not-managed', 'routed'], []);
  await router.drain(cluster, node, ctx);
  expect(calls).toEqual(['drain 2', 'drain 0', 'drain 1']);
});

test.each<[RoutingState, ...RoutingState[]]>([
  ['routed', 'not-managed', 'routed'],
  ['drained', 'drained', 'not-managed'],
  ['not-managed', 'not-managed', 'not-managed'],
  ['unknown', 'routed', 'drained'],
  ['unknown', 'routed', 'unknown'],
])('R-ROUTE-1: a node is %s where its routers say %s and %s', async (said, ...states) => {
  const { node, router } = row(states, []);
  expect(await router.state(cluster, node, ctx)).toBe(said);
});

test('R-ROUTE-2: clients go on when everything behind them is right', async () => {
  const { calls, node, router } = row(['routed', 'routed', 'routed'], [true]);
  await router.release?.(cluster, node, ctx);
  expect(calls).toEqual(['release 2', 'release 1', 'release 0']);
});

test('R-ROUTE-2: where one cannot hold its clients nobody is held', async () => {
  const { calls, node, router } = row(['routed', 'routed'], [true, true], 1);
  await expect(router.hold?.(cluster, node, ctx)).rejects.toThrow('no');
  expect(calls).toEqual(['hold 0', 'release 0', 'release 1']);
});
