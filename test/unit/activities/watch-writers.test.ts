import { afterEach, expect, test, vi } from 'vitest';
import { createClientControl } from '../../../activities/clients.js';
import { watchWriters } from '../../../activities/watch-writers.js';
import type { EffectContext, Router } from '../../../core/index.js';
import { notTried } from '../../../core/view.js';
import { createSecretResolver } from '../../../adapters/registry/secrets.js';
import type { Sessions } from '../../../adapters/systems/postgres/server/sessions.js';
import { findBlockedWriters } from '../../../adapters/systems/postgres/upgrade/blocked-writers.js';
import { Model } from '../../fakes/model.js';
import { modelSystem } from '../../fakes/model-system.js';

const ctx: EffectContext = { signal: new AbortController().signal, heartbeat: () => undefined, runId: 'r' };
const what = 'clients are held';

/** Returns the causes reported for a stall at a router that has a bad entry and cannot log in to any node. */
async function causesIn(model: Model, heartbeat = ctx.heartbeat): Promise<readonly string[]> {
  const router: Router = {
    drain: () => Promise.resolve(),
    restore: () => Promise.resolve(),
    state: () => Promise.resolve('routed'),
    waiting: () => Promise.resolve([{ key: 'router', what }]),
    obstacles: ({ nodes }) =>
      Promise.resolve([
        notTried('b', 'the node is stopped'),
        { code: 'ROUTER_ENTRY', message: 'entry', remedy: '' },
        ...nodes.map(({ id }) => ({ code: 'ROUTER_NO_LOGIN', message: `login on ${id}`, remedy: '' })),
      ]),
  };
  const deps = { system: () => modelSystem(model), router: () => router, secrets: createSecretResolver() };
  const known = { since: new Date(0).toISOString(), what, causes: [] };
  const seen = await watchWriters(
    deps,
    { cluster: model.cluster('c'), runId: 'r', known },
    { ...ctx, heartbeat },
  );
  return seen.kind === 'stalled' ? seen.stall.causes.map((c) => c.message) : [];
}

test('R-SAGA-7: attributes a write stall to a router login failure only on the primary', async () => {
  expect(await causesIn(new Model())).toEqual(['entry', 'login on a']);
});

test('R-SAGA-7: does not attribute a stall to the router while there is no primary', async () => {
  const model = new Model();
  model.node('a').running = false;
  const stop = (): never => {
    throw new Error('it looks on');
  };
  await expect(causesIn(model, stop)).rejects.toThrow('it looks on');
});

test('R-SAGA-7: a stall continues when the connection of a silent standby times out', async () => {
  const model = new Model();
  const cluster = { ...model.cluster('silent'), settings: { user: 'postgres' } };
  const status = { rule: 'b', waiting: ['731'], streaming: ['b'] };
  const sessions = {
    withClient: (_: unknown, node: string) => Promise.resolve({ ...status, primary: node === 'a' }),
  } as unknown as Sessions;
  const system = { ...modelSystem(model), waiting: () => findBlockedWriters(sessions, cluster) };
  const known = {
    since: new Date(0).toISOString(),
    what: (await system.waiting())[0]?.what ?? '',
    causes: [],
  };
  const deps = { system: () => system, router: () => ({}) as Router, secrets: createSecretResolver() };
  const heartbeat = () => void (status.streaming = []);
  expect(await watchWriters(deps, { cluster, runId: 'r', known }, { ...ctx, heartbeat })).toMatchObject({
    kind: 'stalled',
    stall: { since: known.since },
  });
});

afterEach(() => void vi.restoreAllMocks());

test.each(['this', 'another'])(
  'R-SAGA-7: reports within three seconds that %s worker paused the clients, although every poll found a primary',
  async (worker) => {
    const model = new Model();
    const cluster = { ...model.cluster(`paused-by-${worker}`), settings: { user: 'postgres' } };
    let [elapsedMs, primary] = [0, 'a'];
    for (const clock of [performance, Date]) vi.spyOn(clock, 'now').mockImplementation(() => elapsedMs);
    const router = {
      hold: () => Promise.resolve(),
      waiting: () => Promise.resolve(elapsedMs > 0 ? [{ key: 'router', what }] : []),
    } as unknown as Router;
    const sessions = {
      withClient: (_: unknown, node: string) => Promise.resolve({ primary: node === primary, rule: '' }),
    } as unknown as Sessions;
    const system = { ...modelSystem(model), waiting: () => findBlockedWriters(sessions, cluster) };
    const clients = createClientControl(router, cluster, ctx);
    const heartbeat = () => {
      if (worker === 'another') primary = 'b';
      else if (elapsedMs === 0) void clients.hold('a');
      elapsedMs += 400;
    };
    const deps = { system: () => system, router: () => router, secrets: createSecretResolver() };
    const seen = await watchWriters(deps, { cluster, runId: 'r' }, { ...ctx, heartbeat });
    clients.stopRenewing();
    expect(seen).toMatchObject({ kind: 'stalled', stall: { what } });
    expect(elapsedMs).toBeLessThanOrEqual(3000);
  },
);

test('R-SAGA-7: a stall does not end while the router cannot be queried', async () => {
  const model = new Model();
  const waiting = vi.fn().mockResolvedValue([]);
  for (let i = 0; i < 2; i++)
    waiting.mockRejectedValueOnce(new Error('no response')).mockResolvedValueOnce([{ key: 'router', what }]);
  const router = { waiting } as unknown as Router;
  const deps = { system: () => modelSystem(model), router: () => router, secrets: createSecretResolver() };
  const known = { since: new Date(0).toISOString(), what, causes: [] };
  expect(await watchWriters(deps, { cluster: model.cluster('c'), runId: 'r', known }, ctx)).toEqual({
    kind: 'pass',
  });
  expect(waiting).toHaveBeenCalledTimes(5);
});
